# SPDX-License-Identifier: Apache-2.0
# Builds the programs of docs/COOKBOOK.md like applications, with an installed OrbitMQ. If its prefix is not
# /usr or /usr/local, put the prefix into CMAKE_PREFIX_PATH.
#   cmake -G Ninja -S example -B build/example && cmake --build build/example
cmake_minimum_required(VERSION 3.25)
project(OrbitmqExamples LANGUAGES CXX)

find_package(OrbitMQ CONFIG REQUIRED COMPONENTS testing)
# For unit_test, for exactly_once and payment, and for logging.
find_package(GTest REQUIRED)
find_package(SQLite3 REQUIRED)
find_package(spdlog REQUIRED)

# example(FILE [LIBRARY...])
function(example file)
  cmake_path(GET file STEM name)
  add_executable(${name} ${file})
  target_link_libraries(${name} PRIVATE OrbitMQ::client ${ARGN})
  target_compile_options(${name} PRIVATE -Wall -Wextra -Wconversion -Wno-sign-conversion)
endfunction()

example(batches.cc)
example(broadcast.cc)
example(coroutines.cc)
example(dead_letters.cc)
example(exactly_once.cc SQLite::SQLite3)
example(graceful_stop.cc)
example(lag.cc)
example(logging.cc spdlog::spdlog)
example(order_service.cc)
example(ordered_by_key.cc)
example(payment.cc SQLite::SQLite3)
example(pipeline.cc)
example(plugin_host.cc ${CMAKE_DL_LIBS})
example(poll_loop.cc)
example(prefork.cc)
example(reminder.cc)
example(share_queues.cc)
example(sql_filter.cc)
example(tags.cc)
example(thread_pool.cc)
example(tls.cc)
example(unit_test.cc OrbitMQ::testing GTest::gtest_main)
example(unknown_outcome.cc)
example(worker.cc)

add_library(plugin MODULE plugin.cc)
target_link_libraries(plugin PRIVATE OrbitMQ::client)
set_target_properties(plugin PROPERTIES PREFIX "")
