# SPDX-License-Identifier: Apache-2.0
# librocketmq (target and install component `rocketmq`): the C API and client/cpp, on top of the SDK.
orbitmq_module(NAME c_api
  SRCS
    any_producer.cc
    apache_offsets.cc
    boundary.cc
    bundled_stderr.cc
    burst_limiter.cc
    c_message.cc
    c_producer.cc
    c_pull_consumer.cc
    c_push_consumer.cc
    client_settings.cc
    log_file.cc
    push_setup.cc
    python_exit.cc
    queue_puller.cc
  DEPS client)
target_include_directories(orbitmq_c_api PRIVATE include)

# In a parent project, the short name may be taken.
set(target orbitmq_rocketmq)
if(PROJECT_IS_TOP_LEVEL)
  set(target rocketmq)
endif()
set(symbols "${CMAKE_CURRENT_SOURCE_DIR}/rocketmq.symbols")
set(headers c/include c/include/rocketmq cpp/include cpp/include/rocketmq)
list(TRANSFORM headers PREPEND "${PROJECT_SOURCE_DIR}/client/")

# The library contains the objects of liborbitmq instead of linking it, so that this one file is enough, for
# example in the directory of the Python package.
get_target_property(sdk_objects orbitmq SOURCES)
get_target_property(sdk_libraries orbitmq LINK_LIBRARIES)
add_library(${target} SHARED
  $<TARGET_OBJECTS:orbitmq_c_api> $<TARGET_OBJECTS:orbitmq_cpp_api> ${sdk_objects})
target_include_directories(${target} INTERFACE ${headers})
target_link_libraries(${target} PRIVATE ${sdk_libraries} ${CMAKE_DL_LIBS})
orbitmq_link_shared(${target} "${symbols}")
# Without VERSION, the SONAME is librocketmq.so, which existing programs ask for.
set_target_properties(${target} PROPERTIES
  OUTPUT_NAME rocketmq
  LINKER_LANGUAGE CXX
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
if(ORBITMQ_SDK_ONLY)
  set_target_properties(orbitmq_c_api orbitmq_cpp_api ${target} PROPERTIES EXCLUDE_FROM_ALL ON)
else()
  orbitmq_installed(rocketmq "$<TARGET_FILE:${target}>")
endif()

include(OrbitmqBundle)
orbitmq_find_bundled_libraries(bundled)
if(bundled AND ORBITMQ_BUNDLE_ZLIB)
  set(ORBITMQ_PC_REQUIRES "")
  set(static_needs)
elseif(bundled)
  set(ORBITMQ_PC_REQUIRES zlib)
  set(static_needs ZLIB::ZLIB)
else()
  list(JOIN ORBITMQ_SDK_PACKAGES " " ORBITMQ_PC_REQUIRES)
  set(static_needs ${sdk_libraries})
  list(FILTER static_needs EXCLUDE REGEX orbitmq_flags)
endif()
set(archive "${PROJECT_BINARY_DIR}/lib/librocketmq${CMAKE_STATIC_LIBRARY_SUFFIX}")
orbitmq_static_library(orbitmq_rocketmq_static "${archive}" "${symbols}"
  MODULES c_api cpp_api ${sdk_modules} BUNDLED ${bundled})

if(ORBITMQ_LINK_STATICALLY)
  orbitmq_import_static_library(OrbitMQ::rocketmq orbitmq_rocketmq_static "${archive}"
    ${static_needs} Threads::Threads ${CMAKE_DL_LIBS})
  target_include_directories(OrbitMQ::rocketmq INTERFACE ${headers})
  target_compile_definitions(OrbitMQ::rocketmq INTERFACE ROCKETMQ_STATIC)
else()
  add_library(OrbitMQ::rocketmq ALIAS ${target})
endif()
if(NOT ORBITMQ_INSTALL)
  return()
endif()

# Installed only on request, because the files would overwrite those of rocketmq-client-cpp.
set(on_request COMPONENT rocketmq EXCLUDE_FROM_ALL)
install(TARGETS ${target}
  LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" ${on_request}
  RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" ${on_request}
  ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}" ${on_request})
install(DIRECTORY include/rocketmq ../cpp/include/rocketmq DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}"
  ${on_request})
string(REGEX REPLACE "[^/]+" ".." ORBITMQ_PC_UP "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
foreach(name IN ITEMS rocketmq rocketmq-static)
  configure_file(${name}.pc.in "${PROJECT_BINARY_DIR}/package/${name}.pc" @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/package/${name}.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig"
    ${on_request})
endforeach()
set(package "${PROJECT_BINARY_DIR}/package/rocketmqConfig")
set(package_folder "${CMAKE_INSTALL_LIBDIR}/cmake/rocketmq")
configure_package_config_file(rocketmqConfig.cmake.in "${package}.cmake"
  INSTALL_DESTINATION "${package_folder}"
  PATH_VARS CMAKE_INSTALL_BINDIR CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
write_basic_package_version_file("${package}Version.cmake" COMPATIBILITY SameMinorVersion)
install(FILES "${package}.cmake" "${package}Version.cmake" DESTINATION "${package_folder}" ${on_request})

# The same target builds the static library, so that it builds everything that the component installs.
if(NOT ORBITMQ_SANITIZE)
  add_dependencies(${target} orbitmq_rocketmq_static)
  install(FILES "${archive}" DESTINATION "${CMAKE_INSTALL_LIBDIR}" ${on_request})
endif()
