# SPDX-License-Identifier: Apache-2.0
# run.py builds this project for each platform, against the SDK that it has installed in SDK_PREFIX.
cmake_minimum_required(VERSION 3.25)
project(OrbitmqPlatformPrograms LANGUAGES C CXX)
set(root "${CMAKE_CURRENT_SOURCE_DIR}/../../..")

set(OrbitMQ_DIR "${SDK_PREFIX}/lib/cmake/OrbitMQ")
find_package(OrbitMQ CONFIG REQUIRED COMPONENTS static)
add_executable(application_shared application.cc)
target_link_libraries(application_shared PRIVATE OrbitMQ::client Threads::Threads)
add_executable(application_static application.cc)
target_link_libraries(application_static PRIVATE OrbitMQ::client_static)

set(rocketmq_DIR "${SDK_PREFIX}/lib/cmake/rocketmq")
find_package(rocketmq CONFIG REQUIRED COMPONENTS static)
if(NOT WIN32)  # There, another compiler builds it with the release's zip.
  add_executable(rocketmq_shared "${root}/example/c_api.c")
  target_link_libraries(rocketmq_shared PRIVATE OrbitMQ::rocketmq Threads::Threads)
endif()
add_executable(cpp11_shared "${root}/example/cpp11_api.cpp")
target_link_libraries(cpp11_shared PRIVATE OrbitMQ::rocketmq Threads::Threads)
add_executable(cpp11_static "${root}/example/cpp11_api.cpp")
target_link_libraries(cpp11_static PRIVATE OrbitMQ::rocketmq_static)
set_target_properties(cpp11_shared cpp11_static PROPERTIES CXX_STANDARD 11)

set(googletest /usr/src/googletest/googletest)  # The system's library is built with libstdc++.
if(WIN32)
  add_subdirectory(../windows windows)
endif()

# The unit tests of the code that has a portable variant, linked with the modules in the build tree SDK_TREE.
if(SDK_TREE)
  add_executable(unit_tests
    "${googletest}/src/gtest-all.cc"
    "${googletest}/src/gtest_main.cc"
    "${root}/test/common/base/strings_test.cc"
    "${root}/test/common/filter/sql_filter_test.cc"
    "${root}/test/remoting/net_fixture.cc"
    "${root}/test/remoting/transport/event_loop_test.cc"
    "${root}/test/remoting/transport/tcp_network_test.cc")
  target_compile_features(unit_tests PRIVATE cxx_std_20)
  target_compile_definitions(unit_tests PRIVATE
    $<TARGET_PROPERTY:OrbitMQ::client,INTERFACE_COMPILE_DEFINITIONS>)
  target_include_directories(unit_tests PRIVATE "${root}" "${root}/common/include" "${SDK_PREFIX}/include"
    "${googletest}")
  target_link_libraries(unit_tests PRIVATE "${SDK_TREE}/remoting/liborbitmq_remoting.a"
    "${SDK_TREE}/remoting/protocol/liborbitmq_protocol.a" "${SDK_TREE}/common/liborbitmq_common.a"
    PkgConfig::ORBITMQ_NEEDS)
endif()
