# SPDX-License-Identifier: Apache-2.0
# Finds all third-party libraries; docs/internals/dependencies.md explains each. Also add a new one to the
# package list in cmake/deps.sh, or a fresh machine cannot build.

# The pkg-config names of liborbitmq's dependencies, which applications that link it statically also need.
set(ORBITMQ_SDK_PACKAGES openssl zlib libevent liblz4 libzstd libdeflate)
# The parts of Windows that the SDK and those libraries call.
set(ORBITMQ_SYSTEM_LIBRARIES)
if(WIN32)
  set(ORBITMQ_SYSTEM_LIBRARIES advapi32 bcrypt crypt32 iphlpapi shell32 user32 ws2_32)
endif()

# No lookup is REQUIRED, so that one error can list everything that is missing.
set(_orbitmq_missing "")
macro(orbitmq_require found what debian_package)
  if(NOT ${found})
    string(APPEND _orbitmq_missing "\n  ${what} (Debian: ${debian_package})")
  endif()
endmacro()

# Before glibc 2.34, libevent adds -pthread to its users. The precompiled headers then need that flag too.
set(THREADS_PREFER_PTHREAD_FLAG ON)
find_package(Threads REQUIRED)
find_package(PkgConfig)
orbitmq_require(PKG_CONFIG_FOUND "pkg-config, without which most libraries below cannot be found" pkg-config)
find_package(OpenSSL)
orbitmq_require(OPENSSL_FOUND OpenSSL libssl-dev)
find_package(ZLIB)
orbitmq_require(ZLIB_FOUND zlib zlib1g-dev)
# These results are cached, so their names must not collide with those of a parent project.
pkg_check_modules(ORBITMQ_LIBEVENT IMPORTED_TARGET libevent)
orbitmq_require(ORBITMQ_LIBEVENT_FOUND libevent libevent-dev)
pkg_check_modules(ORBITMQ_LZ4 IMPORTED_TARGET liblz4)
orbitmq_require(ORBITMQ_LZ4_FOUND liblz4 liblz4-dev)
pkg_check_modules(ORBITMQ_ZSTD IMPORTED_TARGET libzstd)
orbitmq_require(ORBITMQ_ZSTD_FOUND libzstd libzstd-dev)
pkg_check_modules(ORBITMQ_DEFLATE IMPORTED_TARGET libdeflate)
orbitmq_require(ORBITMQ_DEFLATE_FOUND libdeflate libdeflate-dev)
find_package(RapidJSON QUIET)
orbitmq_require(RapidJSON_FOUND RapidJSON rapidjson-dev)

if(NOT ORBITMQ_SDK_ONLY)
  find_package(Python3 3.15 COMPONENTS Interpreter)
  orbitmq_require(Python3_FOUND "Python 3.15" "too old; see docs/getting-started/install.md")
  find_package(gflags QUIET)
  orbitmq_require(gflags_FOUND gflags libgflags-dev)
  find_package(spdlog QUIET)
  orbitmq_require(spdlog_FOUND spdlog libspdlog-dev)
  find_package(CURL 7.87)
  orbitmq_require(CURL_FOUND "libcurl 7.87 or newer" libcurl4-openssl-dev)
  pkg_check_modules(RAFT IMPORTED_TARGET raft)
  orbitmq_require(RAFT_FOUND raft libraft-dev)
  # The controller replaces the library's I/O, and is tested only with the versions of Debian 12 and 13.
  if(RAFT_FOUND AND NOT RAFT_VERSION MATCHES "^0\\.(15|22)(\\.|$)")
    string(APPEND _orbitmq_missing "\n  C-Raft 0.15 or 0.22; version ${RAFT_VERSION} is not supported")
    unset(__pkg_config_checked_RAFT CACHE)  # Look again at the next run.
  endif()
  pkg_check_modules(YAML_CPP IMPORTED_TARGET yaml-cpp)
  orbitmq_require(YAML_CPP_FOUND yaml-cpp libyaml-cpp-dev)
  pkg_check_modules(ORBITMQ_LIBEVENT_OPENSSL IMPORTED_TARGET libevent_openssl)
  orbitmq_require(ORBITMQ_LIBEVENT_OPENSSL_FOUND libevent_openssl libevent-dev)
  pkg_check_modules(ORBITMQ_JEMALLOC IMPORTED_TARGET jemalloc)
  orbitmq_require(ORBITMQ_JEMALLOC_FOUND jemalloc libjemalloc-dev)
  pkg_check_modules(ORBITMQ_NGHTTP2 IMPORTED_TARGET libnghttp2)
  orbitmq_require(ORBITMQ_NGHTTP2_FOUND libnghttp2 libnghttp2-dev)
  find_path(ORBITMQ_PROTOZERO_INCLUDE_DIR protozero/pbf_reader.hpp
    DOC "The directory that contains the protozero headers (libprotozero-dev)")
  orbitmq_require(ORBITMQ_PROTOZERO_INCLUDE_DIR protozero libprotozero-dev)
  # A script is the same for every architecture, so a cross build uses the host's.
  find_file(ORBITMQ_CHART_JS NAMES chart.min.js chart.umd.js PATHS /usr/share/javascript/chart.js
    NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH DOC "The UMD build of Chart.js 3 or 4, for the web console")
  orbitmq_require(ORBITMQ_CHART_JS "Chart.js 3 or 4; set ORBITMQ_CHART_JS to its UMD build" libjs-chart.js)
endif()
if(ORBITMQ_BUILD_TESTS)
  find_package(GTest)
  orbitmq_require(GTest_FOUND "GoogleTest, unless you pass -DORBITMQ_BUILD_TESTS=OFF" libgtest-dev)
endif()

if(_orbitmq_missing)
  message(FATAL_ERROR "These dependencies are missing:${_orbitmq_missing}\n"
    "Install them with their headers, or add their location to CMAKE_PREFIX_PATH. "
    "docs/internals/dependencies.md describes them.")
endif()
