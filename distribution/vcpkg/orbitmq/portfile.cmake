# SPDX-License-Identifier: Apache-2.0
# Builds the SDK from the source tree that contains this port:
#   vcpkg install orbitmq --overlay-ports=ORBITMQ/distribution/vcpkg
get_filename_component(source "${CMAKE_CURRENT_LIST_DIR}/../../.." ABSOLUTE)
if(NOT EXISTS "${source}/cmake/OrbitmqSdk.cmake")
  message(FATAL_ERROR "No OrbitMQ source tree in ${source}. Leave this port inside the source tree "
    "and pass its directory to --overlay-ports.")
endif()

set(options -DORBITMQ_SDK_ONLY=ON)
if(VCPKG_TARGET_IS_WINDOWS)
  vcpkg_find_acquire_program(PKGCONFIG)
  list(APPEND options "-DPKG_CONFIG_EXECUTABLE=${PKGCONFIG}")
else()
  # With GCC and Clang, debug builds can link the release library.
  set(VCPKG_BUILD_TYPE release)
  set(VCPKG_POLICY_MISMATCHED_NUMBER_OF_BINARIES enabled)
endif()
vcpkg_cmake_configure(SOURCE_PATH "${source}" OPTIONS ${options})
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(CONFIG_PATH lib/cmake/OrbitMQ)
vcpkg_fixup_pkgconfig()

# Keep only the library that the triplet selects.
if(VCPKG_LIBRARY_LINKAGE STREQUAL "static")
  file(GLOB unwanted "${CURRENT_PACKAGES_DIR}/lib/liborbitmq.so*")
else()
  set(unwanted "${CURRENT_PACKAGES_DIR}/lib/liborbitmq.a"
    "${CURRENT_PACKAGES_DIR}/lib/pkgconfig/orbitmq-client-static.pc")
endif()
file(REMOVE ${unwanted})
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/share/doc")
file(INSTALL "${CMAKE_CURRENT_LIST_DIR}/usage" DESTINATION "${CURRENT_PACKAGES_DIR}/share/${PORT}")
file(INSTALL "${source}/LICENSE" DESTINATION "${CURRENT_PACKAGES_DIR}/share/${PORT}" RENAME copyright)
