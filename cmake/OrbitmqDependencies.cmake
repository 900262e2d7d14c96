# SPDX-License-Identifier: Apache-2.0
# Finds all third-party libraries; docs/internals/dependencies.md explains each. Also add a new one to the
# package list in cmake/deps.sh, or a fresh machine cannot build.

# The pkg-config names of liborbitmq's dependencies, which applications that link it statically also need.
set(ORBITMQ_SDK_PACKAGES openssl zlib libevent libevent_pthreads liblz4 libzstd libdeflate)
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
# These results are cached, so their names must not collide with those of a parent project.
pkg_check_modules(ORBITMQ_LIBEVENT REQUIRED IMPORTED_TARGET libevent libevent_pthreads)
pkg_check_modules(ORBITMQ_LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(ORBITMQ_ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(ORBITMQ_DEFLATE REQUIRED IMPORTED_TARGET libdeflate)
find_package(RapidJSON REQUIRED)
if(ORBITMQ_SDK_ONLY)
  return()
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)
find_package(gflags REQUIRED)
find_package(CURL 7.87 REQUIRED)
pkg_check_modules(RAFT REQUIRED IMPORTED_TARGET raft)
pkg_check_modules(YAML_CPP REQUIRED IMPORTED_TARGET yaml-cpp)
pkg_check_modules(ORBITMQ_LIBEVENT_OPENSSL REQUIRED IMPORTED_TARGET libevent_openssl)
pkg_check_modules(ORBITMQ_JEMALLOC REQUIRED IMPORTED_TARGET jemalloc)
pkg_check_modules(ORBITMQ_NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
find_path(ORBITMQ_PROTOZERO_INCLUDE_DIR protozero/pbf_reader.hpp REQUIRED
  DOC "The directory that contains the protozero headers (libprotozero-dev)")
# A script is the same for every architecture, so a cross build uses the host's.
find_file(ORBITMQ_CHART_JS NAMES chart.min.js chart.umd.js PATHS /usr/share/javascript/chart.js
  NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH DOC "The UMD build of Chart.js 3 or 4, for the web console")
if(NOT ORBITMQ_CHART_JS)
  message(FATAL_ERROR "The web console needs Chart.js. Install libjs-chart.js, or set ORBITMQ_CHART_JS to "
    "the path of its UMD build.")
endif()
