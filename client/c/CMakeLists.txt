# SPDX-License-Identifier: Apache-2.0
# librocketmq (target and install component `rocketmq`): the C API and client/cpp, on top of the SDK.
orbitmq_module(NAME c_api
  SRCS
    any_producer.cc
    apache_offsets.cc
    boundary.cc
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

# The library contains the objects of liborbitmq instead of linking it, so that this one file is enough, for
# example in the directory of the Python package.
get_target_property(sdk_objects orbitmq SOURCES)
get_target_property(sdk_libraries orbitmq LINK_LIBRARIES)
set(objects $<TARGET_OBJECTS:orbitmq_c_api> $<TARGET_OBJECTS:orbitmq_cpp_api> ${sdk_objects})
add_library(rocketmq SHARED ${objects})
target_include_directories(rocketmq INTERFACE include ../cpp/include)
target_link_libraries(rocketmq PRIVATE ${sdk_libraries} ${CMAKE_DL_LIBS})
orbitmq_link_shared(rocketmq "${CMAKE_CURRENT_SOURCE_DIR}/rocketmq.symbols")
# Without VERSION, the SONAME is librocketmq.so, which existing programs ask for.
set_target_properties(rocketmq PROPERTIES
  LINKER_LANGUAGE CXX
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
if(ORBITMQ_SDK_ONLY)
  set_target_properties(orbitmq_c_api orbitmq_cpp_api rocketmq PROPERTIES EXCLUDE_FROM_ALL ON)
else()
  orbitmq_installed(rocketmq "$<TARGET_FILE:rocketmq>")
endif()

# Installed only on request, because the files would overwrite those of rocketmq-client-cpp.
set(on_request COMPONENT rocketmq EXCLUDE_FROM_ALL)
install(TARGETS rocketmq LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" ${on_request})
install(DIRECTORY include/rocketmq ../cpp/include/rocketmq DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}"
  ${on_request})
string(REGEX REPLACE "[^/]+" ".." ORBITMQ_PC_UP "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
list(JOIN ORBITMQ_SDK_PACKAGES " " ORBITMQ_PC_REQUIRES)
foreach(name IN ITEMS rocketmq rocketmq-static)
  configure_file(${name}.pc.in "${PROJECT_BINARY_DIR}/package/${name}.pc" @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/package/${name}.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig"
    ${on_request})
endforeach()

# The same target builds the static library, so that it builds everything that the component installs.
if(NOT ORBITMQ_SANITIZE)
  set(archive "${PROJECT_BINARY_DIR}/lib/librocketmq.a")
  orbitmq_archive_command(command "${archive}" "${CMAKE_CURRENT_SOURCE_DIR}/rocketmq.symbols" ${objects})
  add_custom_command(TARGET rocketmq POST_BUILD COMMAND ${command} BYPRODUCTS "${archive}" VERBATIM)
  install(FILES "${archive}" DESTINATION "${CMAKE_INSTALL_LIBDIR}" ${on_request})
endif()
