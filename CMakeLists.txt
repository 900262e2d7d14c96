# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 3.25)
set(_parent_version "${CMAKE_PROJECT_VERSION}")
project(OrbitMQ VERSION 0.3.0 LANGUAGES CXX
  DESCRIPTION "A message queue that speaks RocketMQ's remoting protocol")

# As a subproject (add_subdirectory or FetchContent), OrbitMQ builds only the SDK and leaves the parent's
# settings alone. test/install/subproject.sh checks this.
if(PROJECT_IS_TOP_LEVEL)
  enable_language(C)
  set(_subproject OFF)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo)
  endif()
else()
  set(_subproject ON)
  # project() gives its version to a parent that has none, and CPack would use it.
  if(_parent_version STREQUAL "")
    foreach(_part IN ITEMS "" _MAJOR _MINOR _PATCH _TWEAK)
      unset(CMAKE_PROJECT_VERSION${_part} CACHE)
    endforeach()
  endif()
endif()

option(ORBITMQ_WERROR "Treat warnings as errors" OFF)
# Off by default, since building the servers or the SDK needs no test dependencies. ./test.sh turns it on.
option(ORBITMQ_BUILD_TESTS "Configure and build the tests (./test.sh installs what they need)" OFF)
option(ORBITMQ_SDK_ONLY "Build only the SDK, without the servers' dependencies (for package managers)"
  ${_subproject})
option(ORBITMQ_INSTALL "Install the SDK with the parent project (ignored at the top level)" OFF)
option(ORBITMQ_INJECTED_BUGS "Compile the injected bugs that the simulation must catch (tests only)" OFF)
option(ORBITMQ_INLINE_MORE "Raise GCC's inlining limit in unity builds; compiles slower (for packages)" OFF)
option(ORBITMQ_FUZZERS "Build the libFuzzer targets; needs Clang and the tests" OFF)
option(ORBITMQ_COVERAGE "Instrument for line coverage; needs Clang" OFF)
set(ORBITMQ_UNITE 0 CACHE STRING "Maximum number of sources per unity build file; 0 disables unity builds")
set(ORBITMQ_COLD_OPTIMIZATION "" CACHE STRING "Optimization flag for cold code, such as -O1")
set(ORBITMQ_SANITIZE "" CACHE STRING "Comma-separated sanitizers: address,undefined or thread")

if(PROJECT_IS_TOP_LEVEL)
  set(ORBITMQ_INSTALL ON)
elseif(NOT ORBITMQ_SDK_ONLY OR ORBITMQ_BUILD_TESTS)
  message(FATAL_ERROR "As a subproject, OrbitMQ builds only the SDK. Leave ORBITMQ_SDK_ONLY on and "
    "ORBITMQ_BUILD_TESTS off, and build the servers and tests separately.")
endif()

if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux" AND NOT ORBITMQ_SDK_ONLY)
  message(FATAL_ERROR "The servers and tools need Linux. To build the SDK, pass -DORBITMQ_SDK_ONLY=ON.")
endif()

# Applications build the SDK with their own toolchains, so it keeps to C++20 and CMake 3.25 (decision 0196).
if(ORBITMQ_SDK_ONLY)
  set(CMAKE_CXX_STANDARD 20)
else()
  cmake_minimum_required(VERSION 4.4)
  set(CMAKE_CXX_STANDARD 23)
  set(_oldest_GNU 16)
  set(_oldest_Clang 22)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${_oldest_${CMAKE_CXX_COMPILER_ID}}")
    message(FATAL_ERROR "The servers and tools need GCC 16 or Clang 22, but ${CMAKE_CXX_COMPILER} is version "
      "${CMAKE_CXX_COMPILER_VERSION}. See docs/getting-started/install.md, and delete ${PROJECT_BINARY_DIR} "
      "after changing the compiler. To build only the SDK, pass -DORBITMQ_SDK_ONLY=ON.")
  endif()
endif()
# No source uses modules, and scanning for them would preprocess each one twice.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
# liborbitmq exports only the symbols marked with ORBITMQ_EXPORT.
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
# CMake's own unity builds would combine sources whose file-local names collide; use ORBITMQ_UNITE.
set(CMAKE_UNITY_BUILD OFF)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")
include(OrbitmqDependencies)
include(OrbitmqModule)
include(OrbitmqSdk)

# In dependency order; a module may only depend on those above it (test/lint checks the includes).
add_subdirectory(common)
add_subdirectory(remoting)
if(NOT ORBITMQ_SDK_ONLY)
  add_subdirectory(common/process)
  add_subdirectory(store)
  add_subdirectory(namesrv)
  add_subdirectory(broker)
endif()
add_subdirectory(client)
if(NOT ORBITMQ_SDK_ONLY)
  add_subdirectory(tools)
  add_subdirectory(bench)
  add_subdirectory(example/quickstart)
  add_subdirectory(distribution)
  if(ORBITMQ_BUILD_TESTS)
    enable_testing()
    add_subdirectory(test)
  endif()
endif()
orbitmq_add_unity_files()
if(PROJECT_IS_TOP_LEVEL)
  include(OrbitmqPackages)
endif()
