# SPDX-License-Identifier: Apache-2.0
# Debian packages, one per install component. Build them with `cpack -G DEB` in a build tree.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME orbitmq)
set(CPACK_PACKAGE_VENDOR "OrbitMQ")
set(CPACK_PACKAGE_CONTACT "OrbitMQ developers" CACHE STRING "The packages' maintainer, as NAME <ADDRESS>")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL server tools client dev rocketmq)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SECTION net)

# orbitmq_package(COMPONENT NAME DESCRIPTION): sets a component's package name and description.
function(orbitmq_package component name description)
  string(TOUPPER "${component}" key)
  set(CPACK_DEBIAN_${key}_PACKAGE_NAME "${name}" PARENT_SCOPE)
  set(CPACK_COMPONENT_${key}_DESCRIPTION "${description}" PARENT_SCOPE)
endfunction()
orbitmq_package(server orbitmq-server
  "message broker and NameServer that speak RocketMQ's remoting protocol")
orbitmq_package(tools orbitmq-tools "tools for operators of OrbitMQ and other RocketMQ brokers")
# Named after the soname, so that installing the next minor release leaves existing applications working.
orbitmq_package(client liborbitmq${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
  "client library for RocketMQ brokers")
orbitmq_package(dev liborbitmq-dev "headers of liborbitmq, and a broker for unit tests")
orbitmq_package(rocketmq liborbitmq-rocketmq "librocketmq and its headers, for C, C++ and Python clients")
# liborbitmq_testing has no dependencies beyond those of liborbitmq.
set(CPACK_DEBIAN_DEV_PACKAGE_SHLIBDEPS OFF)
set(CPACK_DEBIAN_DEV_PACKAGE_DEPENDS "${CPACK_DEBIAN_CLIENT_PACKAGE_NAME} (= ${PROJECT_VERSION})")
# Needed to run unit tests and to link liborbitmq.a.
set(CPACK_DEBIAN_DEV_PACKAGE_SUGGESTS
  "orbitmq-server, libssl-dev, zlib1g-dev, libevent-dev, liblz4-dev, libzstd-dev, libdeflate-dev")
set(CPACK_DEBIAN_DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_CLIENT_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_ROCKETMQ_PACKAGE_SECTION libs)
# CPack has no per-component form of these two.
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
set(maintainer "${PROJECT_SOURCE_DIR}/distribution/debian")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA
  "${maintainer}/postinst;${maintainer}/prerm;${maintainer}/postrm")
# For object storage.
set(CPACK_DEBIAN_TOOLS_PACKAGE_RECOMMENDS ca-certificates)
# mqadmin serves the console of a standalone broker, and the commands that mqcluster suggests use it.
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS "orbitmq-tools, ${CPACK_DEBIAN_TOOLS_PACKAGE_RECOMMENDS}")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_STRICT_PERMISSION ON)

# install(CODE) reports the files that were not built; the CPack script fails if any are missing.
get_property(_installed GLOBAL PROPERTY ORBITMQ_INSTALLED)
set(_check "set(ORBITMQ_INSTALLED \"${_installed}\")
set(ORBITMQ_BUILD \"${PROJECT_BINARY_DIR}\")
include(\"${PROJECT_SOURCE_DIR}/cmake/missing_files.cmake\")
")
install(CODE "${_check}" ALL_COMPONENTS)
set(CPACK_INSTALL_SCRIPTS "${PROJECT_BINARY_DIR}/package/before_cpack.cmake")
file(GENERATE OUTPUT "${CPACK_INSTALL_SCRIPTS}" CONTENT "set(ORBITMQ_PACKAGE TRUE)\n${_check}")
set(CPACK_PRE_BUILD_SCRIPTS "${CMAKE_CURRENT_LIST_DIR}/package_copyright.cmake")
# The servers need a newer compiler than Debian's. The SDK alone is built with the application's own.
if(NOT ORBITMQ_SDK_ONLY)
  list(APPEND CPACK_PRE_BUILD_SCRIPTS "${CMAKE_CURRENT_LIST_DIR}/package_runtime.cmake")
  set(CPACK_ORBITMQ_PYTHON "${Python3_EXECUTABLE}")
  set(CPACK_ORBITMQ_BUILD "${PROJECT_BINARY_DIR}")
  # Flags such as --sysroot and --gcc-toolchain select another runtime.
  set(_compiler "\"${CMAKE_CXX_COMPILER}\" ${CMAKE_CXX_COMPILER_ARG1} ${CMAKE_CXX_FLAGS}")
  string(STRIP "${_compiler} ${CMAKE_EXE_LINKER_FLAGS}" _compiler)
  set(ORBITMQ_COMPILER_COMMAND "${_compiler}" CACHE INTERNAL "For distribution/release/cxx_runtime.py")
endif()
include(CPack)
