# SPDX-License-Identifier: Apache-2.0
# An application project that run.sh builds against an installed librocketmq.
cmake_minimum_required(VERSION 3.25)
project(RocketmqConsumer LANGUAGES C CXX)

find_package(rocketmq CONFIG REQUIRED COMPONENTS static)
foreach(library IN ITEMS rocketmq rocketmq_static)
  add_executable(with_${library} ../../../../example/c_api.c)
  target_link_libraries(with_${library} PRIVATE OrbitMQ::${library} Threads::Threads)
endforeach()
add_executable(own_libraries own_libraries.cc)
target_link_libraries(own_libraries PRIVATE OrbitMQ::rocketmq_static event ssl crypto)
