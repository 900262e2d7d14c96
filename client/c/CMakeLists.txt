# SPDX-License-Identifier: Apache-2.0
# librocketmq.so (target and install component `rocketmq`): the C API, on top of the SDK.
orbitmq_module(NAME c_api
  SRCS
    boundary.cc
    c_message.cc
    c_producer.cc
    c_pull_consumer.cc
    c_push_consumer.cc
    client_settings.cc
    log_file.cc
    python_exit.cc
    queue_puller.cc
  DEPS client)
target_include_directories(orbitmq_c_api PRIVATE include)

# The library contains the objects of liborbitmq instead of linking it, so that this one file is enough, for
# example in the directory of the Python package.
get_target_property(sdk_objects orbitmq SOURCES)
get_target_property(sdk_libraries orbitmq LINK_LIBRARIES)
add_library(rocketmq SHARED $<TARGET_OBJECTS:orbitmq_c_api> ${sdk_objects})
target_include_directories(rocketmq INTERFACE include)
target_link_libraries(rocketmq PRIVATE ${sdk_libraries} ${CMAKE_DL_LIBS})
orbitmq_link_shared(rocketmq "${CMAKE_CURRENT_SOURCE_DIR}/rocketmq.symbols")
# Without VERSION, the SONAME is librocketmq.so, which existing programs ask for.
set_target_properties(rocketmq PROPERTIES
  LINKER_LANGUAGE CXX
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
if(ORBITMQ_SDK_ONLY)
  set_target_properties(orbitmq_c_api rocketmq PROPERTIES EXCLUDE_FROM_ALL ON)
else()
  orbitmq_installed(rocketmq "$<TARGET_FILE:rocketmq>")
endif()

# Installed only on request, because the files would overwrite those of rocketmq-client-cpp.
set(on_request COMPONENT rocketmq EXCLUDE_FROM_ALL)
install(TARGETS rocketmq LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" ${on_request})
install(DIRECTORY include/rocketmq DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" ${on_request})
string(REGEX REPLACE "[^/]+" ".." ORBITMQ_PC_UP "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
configure_file(rocketmq.pc.in "${PROJECT_BINARY_DIR}/package/rocketmq.pc" @ONLY)
install(FILES "${PROJECT_BINARY_DIR}/package/rocketmq.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig"
  ${on_request})
