# SPDX-License-Identifier: Apache-2.0
# Functions for declaring libraries, executables and tests. Sources are always listed, never globbed.
include(CMakeParseArguments)
if(ORBITMQ_INSTALL)
  include(GNUInstallDirs)
endif()

if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_HOST_WIN32)
  find_program(CCACHE_PROGRAM ccache)
endif()
if(PROJECT_IS_TOP_LEVEL AND CCACHE_PROGRAM AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # CCACHE_SLOPPINESS lets ccache cache objects compiled with a precompiled header. GLIBC_TUNABLES backs the
  # compiler's heap with huge pages (decision 0068).
  set(_ccache env CCACHE_SLOPPINESS=pch_defines,time_macros GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # Unless ccache knows that "c++" is GCC, it rebuilds the precompiled headers in each new build tree, and
    # then every object that uses them.
    list(APPEND _ccache CCACHE_COMPILERTYPE=gcc)
  endif()
  list(APPEND _ccache "${CCACHE_PROGRAM}")
  set(CMAKE_C_COMPILER_LAUNCHER "${_ccache}" CACHE STRING "" FORCE)
  set(CMAKE_CXX_COMPILER_LAUNCHER "${_ccache}" CACHE STRING "" FORCE)
endif()

# A compiler needs up to 2 GiB for a unity file, so Ninja's default of two more jobs than cores would only
# waste memory.
if(PROJECT_IS_TOP_LEVEL AND ORBITMQ_UNITE AND NOT CMAKE_JOB_POOL_COMPILE)
  cmake_host_system_information(RESULT _jobs QUERY NUMBER_OF_LOGICAL_CORES)
  cmake_host_system_information(RESULT _memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
  math(EXPR _jobs_in_memory "(${_memory_mib} + 1024) / 2048")
  if(_jobs_in_memory LESS _jobs)
    set(_jobs ${_jobs_in_memory})
  endif()
  if(_jobs LESS 1)
    set(_jobs 1)
  endif()
  set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${_jobs})
  set(CMAKE_JOB_POOL_COMPILE compilers)
endif()

# Flags shared by all OrbitMQ targets.
add_library(orbitmq_flags INTERFACE)
target_include_directories(orbitmq_flags INTERFACE
  "${PROJECT_SOURCE_DIR}"
  "${PROJECT_SOURCE_DIR}/common/include"
  "${PROJECT_SOURCE_DIR}/client/include")
if(WIN32)
  # Without the macros of windows.h that the SDK does not need, such as min and ERROR.
  target_compile_definitions(orbitmq_flags INTERFACE ORBITMQ_BUILDING_LIBRARY
    WIN32_LEAN_AND_MEAN NOMINMAX NOGDI _CRT_SECURE_NO_WARNINGS)
endif()
if(MSVC)
  # C4251 and C4275 say that the application must use the same standard library, and C5030 that an attribute
  # is GCC's.
  target_compile_options(orbitmq_flags INTERFACE
    /bigobj /permissive- /utf-8 /Zc:__cplusplus /Zc:preprocessor /wd4251 /wd4275 /wd5030)
else()
  target_compile_options(orbitmq_flags INTERFACE
    -Wall -Wextra -Wconversion -Wno-sign-conversion -Wshadow=local -fno-omit-frame-pointer
    -ffunction-sections -fdata-sections)
endif()
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang" AND NOT MSVC)
  # Clang does not support -Wshadow=local.
  get_target_property(_flags orbitmq_flags INTERFACE_COMPILE_OPTIONS)
  list(REMOVE_ITEM _flags -Wshadow=local)
  set_target_properties(orbitmq_flags PROPERTIES INTERFACE_COMPILE_OPTIONS "${_flags}")
  target_compile_options(orbitmq_flags INTERFACE -Wthread-safety -Werror=thread-safety)
  # Timestamps would make each precompiled header unique and defeat ccache.
  target_compile_options(orbitmq_flags INTERFACE "SHELL:-Xclang -fno-pch-timestamp")
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
    # GCC 12 reports overlapping copies inside std::string that cannot happen (GCC bug 105651).
    target_compile_options(orbitmq_flags INTERFACE -Wno-restrict)
  endif()
  if(ORBITMQ_INLINE_MORE)
    # Unity builds exhaust GCC's inlining budget, after which even a string move is a function call. Raising
    # it adds 30% to the compile time and saves 5% CPU, so only package builds do it.
    target_compile_options(orbitmq_flags INTERFACE --param=inline-unit-growth=120)
    # With that much inlining GCC 12 reports impossible paths when a std::string or std::optional is moved,
    # and when a buffer of fmt grows.
    target_compile_options(orbitmq_flags INTERFACE
      -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread -Wno-maybe-uninitialized)
  endif()
  if(ORBITMQ_SANITIZE)
    # The GCC manual notes that sanitizer instrumentation makes this warning unreliable.
    target_compile_options(orbitmq_flags INTERFACE -Wno-maybe-uninitialized)
  endif()
endif()
if(ORBITMQ_WERROR AND NOT MSVC)
  target_compile_options(orbitmq_flags INTERFACE -Werror)
endif()
if(ORBITMQ_SANITIZE)
  target_compile_options(orbitmq_flags INTERFACE -fsanitize=${ORBITMQ_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(orbitmq_flags INTERFACE -fsanitize=${ORBITMQ_SANITIZE})
  if(ORBITMQ_SANITIZE MATCHES "undefined")
    # These checks cost 40% of the compile time, and cover errors that AddressSanitizer also catches or that
    # this code base cannot have (decision 0068).
    target_compile_options(orbitmq_flags INTERFACE -fno-sanitize=null,object-size,alignment,vptr)
  endif()
endif()
# A parent project chooses its own hardening, and sanitizers check the same more thoroughly.
if(PROJECT_IS_TOP_LEVEL AND NOT ORBITMQ_SANITIZE AND NOT ORBITMQ_COVERAGE AND NOT MSVC)
  target_compile_options(orbitmq_flags INTERFACE -fstack-protector-strong)
  if(NOT APPLE AND NOT WIN32)
    target_compile_options(orbitmq_flags INTERFACE -fstack-clash-protection)
    target_link_options(orbitmq_flags INTERFACE LINKER:-z,relro,-z,now,-z,noexecstack)
  endif()
  # It needs optimization, and a distribution's flags may already choose a level.
  string(TOUPPER "${CMAKE_BUILD_TYPE}" _type)
  set(_flags "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${_type}}")
  if(_flags MATCHES "-O[1-3s]" AND NOT _flags MATCHES "_FORTIFY_SOURCE")
    target_compile_options(orbitmq_flags INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
  endif()
endif()
if(ORBITMQ_COVERAGE)
  target_compile_options(orbitmq_flags INTERFACE -fprofile-instr-generate -fcoverage-mapping)
  target_link_options(orbitmq_flags INTERFACE -fprofile-instr-generate)
endif()
target_link_libraries(orbitmq_flags INTERFACE Threads::Threads)

# ORBITMQ_ABI_DEFINITIONS tells orbitmq/requirements.h which standard library the SDK is built with.
block(PROPAGATE ORBITMQ_ABI_DEFINITIONS)
  include(CheckCXXSymbolExists)
  # A parent project may select it with add_compile_options, which the check would not see.
  get_directory_property(options COMPILE_OPTIONS)
  string(REGEX MATCH "-stdlib=[a-z+]+" CMAKE_REQUIRED_FLAGS "${options}")
  check_cxx_symbol_exists(_LIBCPP_VERSION cstddef ORBITMQ_HAVE_LIBCXX)
  if(ORBITMQ_HAVE_LIBCXX)
    set(ORBITMQ_ABI_DEFINITIONS ORBITMQ_USES_LIBCXX)
  endif()
endblock()
target_compile_definitions(orbitmq_flags INTERFACE ${ORBITMQ_ABI_DEFINITIONS})

# Linking dominates an incremental build, so use the fastest available linker. A parent project chooses its
# own.
if(PROJECT_IS_TOP_LEVEL AND NOT APPLE AND NOT WIN32)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=lld ORBITMQ_HAVE_LLD)
  if(ORBITMQ_HAVE_LLD)
    target_link_options(orbitmq_flags INTERFACE -fuse-ld=lld)
  elseif(NOT ORBITMQ_SANITIZE)
    check_linker_flag(CXX -fuse-ld=gold ORBITMQ_HAVE_GOLD)
    if(ORBITMQ_HAVE_GOLD)
      target_link_options(orbitmq_flags INTERFACE -fuse-ld=gold)
    endif()
  endif()
endif()

# Precompile the standard headers, and GoogleTest for tests, once per build tree. Sources must still include
# everything they use; the lint rule standard-includes checks that.
set(ORBITMQ_PRECOMPILED
  <algorithm> <array> <atomic> <chrono> <condition_variable> <cstdint> <cstdio> <cstring> <deque>
  <functional> <map> <memory> <mutex> <optional> <set> <span> <string> <string_view> <thread>
  <unordered_map> <utility> <variant> <vector>)
add_library(orbitmq_precompiled OBJECT "${CMAKE_CURRENT_LIST_DIR}/precompiled.cc")
target_link_libraries(orbitmq_precompiled PRIVATE orbitmq_flags)
target_precompile_headers(orbitmq_precompiled PRIVATE ${ORBITMQ_PRECOMPILED})
# A precompiled header only fits sources with the same optimization level.
add_library(orbitmq_cold_precompiled OBJECT EXCLUDE_FROM_ALL "${CMAKE_CURRENT_LIST_DIR}/precompiled.cc")
target_link_libraries(orbitmq_cold_precompiled PRIVATE orbitmq_flags)
target_compile_options(orbitmq_cold_precompiled PRIVATE ${ORBITMQ_COLD_OPTIMIZATION})
target_precompile_headers(orbitmq_cold_precompiled PRIVATE ${ORBITMQ_PRECOMPILED})

if(ORBITMQ_BUILD_TESTS)
  include(GoogleTest)
  # Optimizing test code doubles its compile time and saves only seconds at run time.
  set(ORBITMQ_TEST_OPTIONS -O0)
  # This must be an executable: executables are compiled with -fPIE, libraries with -fPIC.
  add_executable(orbitmq_test_precompiled "${CMAKE_CURRENT_LIST_DIR}/precompiled.cc")
  target_link_libraries(orbitmq_test_precompiled PRIVATE orbitmq_flags GTest::gtest)
  target_compile_options(orbitmq_test_precompiled PRIVATE ${ORBITMQ_TEST_OPTIONS})
  target_precompile_headers(orbitmq_test_precompiled PRIVATE ${ORBITMQ_PRECOMPILED} <gtest/gtest.h>)
endif()

# Kept out of orbitmq_flags, because the precompiled headers do not depend on it.
add_library(orbitmq_injected INTERFACE)
if(ORBITMQ_INJECTED_BUGS)
  target_compile_definitions(orbitmq_injected INTERFACE ORBITMQ_INJECTED_BUGS=1)
endif()

# The labels used by ctest and test.sh. Each has a target tests_<label> that builds its executables.
set(ORBITMQ_TEST_LABELS
  lint format unit sim injected e2e e2e-long console shells install bare containers monitoring fuzz golden
  interop mixed-groups dropin bench-smoke s3 s3-servers more-faults asan races tsan platforms)
if(ORBITMQ_BUILD_TESTS)
  foreach(label IN LISTS ORBITMQ_TEST_LABELS)
    add_custom_target(tests_${label})
  endforeach()
endif()

# Gives one ctest test its labels and makes tests_<label> build the targets that the test runs.
function(orbitmq_label_test name labels targets)
  foreach(label IN LISTS labels)
    if(NOT label IN_LIST ORBITMQ_TEST_LABELS)
      message(FATAL_ERROR "test ${name}: unknown label '${label}'; known: ${ORBITMQ_TEST_LABELS}")
    endif()
    foreach(target IN LISTS targets)
      add_dependencies(tests_${label} ${target})
    endforeach()
  endforeach()
  set_property(TEST ${name} PROPERTY LABELS ${labels})
endfunction()

# orbitmq_sources(TARGET SOURCE... [COLD_SRCS SOURCE...]): adds the sources to the target. With ORBITMQ_UNITE,
# it only records them for orbitmq_add_unity_files. COLD_SRCS are not performance-sensitive (decision 0068).
function(orbitmq_sources target)
  cmake_parse_arguments(S "" "" "COLD_SRCS" ${ARGN})
  set(sources ${S_UNPARSED_ARGUMENTS})
  # The simulation runs cold sources, and would be too slow if they were both instrumented and unoptimized.
  if(S_COLD_SRCS AND ORBITMQ_UNITE AND ORBITMQ_COLD_OPTIMIZATION AND NOT ORBITMQ_SANITIZE)
    orbitmq_plan_unity_files(${target} ${target}_cold_united ${S_COLD_SRCS})
  else()
    list(APPEND sources ${S_COLD_SRCS})
  endif()
  list(LENGTH sources count)
  if(ORBITMQ_UNITE AND count GREATER 1)
    orbitmq_plan_unity_files(${target} ${target}_united ${sources})
  elseif(sources)
    target_sources(${target} PRIVATE ${sources})
  endif()
endfunction()

function(orbitmq_plan_unity_files target folder)
  set(sources)
  foreach(source IN LISTS ARGN)
    # Ninja rejects two different paths to the same file.
    cmake_path(ABSOLUTE_PATH source NORMALIZE)
    list(APPEND sources "${source}")
  endforeach()
  set_property(GLOBAL APPEND_STRING PROPERTY ORBITMQ_UNITY_PLAN
    "${target};${CMAKE_CURRENT_BINARY_DIR}/${folder};${sources}\n")
  # The grouping depends on the sources' contents.
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${sources})
endfunction()

# Combines the recorded sources into unity build files, so that shared headers are compiled once (decision
# 0068). Call it after the last target: starting Python for each one would dominate the time to configure.
function(orbitmq_add_unity_files)
  get_property(plan GLOBAL PROPERTY ORBITMQ_UNITY_PLAN)
  if(NOT plan)
    return()
  endif()
  if(ORBITMQ_SDK_ONLY)  # The SDK needs Python for nothing else.
    find_package(Python3 REQUIRED COMPONENTS Interpreter)
  endif()
  set(script "${PROJECT_SOURCE_DIR}/cmake/unite_sources.py")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${script}")
  file(WRITE "${PROJECT_BINARY_DIR}/unity_plan.txt" "${plan}")
  execute_process(COMMAND "${Python3_EXECUTABLE}" "${script}" ${ORBITMQ_UNITE}
    INPUT_FILE "${PROJECT_BINARY_DIR}/unity_plan.txt" OUTPUT_VARIABLE output COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCHALL "[^\n]+" lines "${output}")
  foreach(line IN LISTS lines)
    string(REGEX MATCH "^([^ ]+) (.+)$" _ "${line}")
    set(target ${CMAKE_MATCH_1})
    set(path "${CMAKE_MATCH_2}")
    target_sources(${target} PRIVATE "${path}")
    if(path MATCHES "_cold_united/[^/]+$")
      set_source_files_properties("${path}" TARGET_DIRECTORY ${target} PROPERTIES
        COMPILE_OPTIONS ${ORBITMQ_COLD_OPTIMIZATION} SKIP_PRECOMPILE_HEADERS ON)
    endif()
  endforeach()
endfunction()

# orbitmq_module(NAME store SRCS a.cc b.cc [COLD_SRCS c.cc] DEPS common [LIBS ZLIB::ZLIB ...] [COLD])
# Defines the internal static library orbitmq_<name>. COLD marks all of it as not performance-sensitive, also
# in sanitizer builds.
function(orbitmq_module)
  cmake_parse_arguments(M "COLD" "NAME" "SRCS;COLD_SRCS;DEPS;LIBS" ${ARGN})
  add_library(orbitmq_${M_NAME} STATIC)
  orbitmq_sources(orbitmq_${M_NAME} ${M_SRCS} COLD_SRCS ${M_COLD_SRCS})
  target_link_libraries(orbitmq_${M_NAME} PUBLIC orbitmq_flags orbitmq_injected)
  if(M_COLD)
    target_compile_options(orbitmq_${M_NAME} PRIVATE ${ORBITMQ_COLD_OPTIMIZATION})
    target_precompile_headers(orbitmq_${M_NAME} REUSE_FROM orbitmq_cold_precompiled)
  else()
    target_precompile_headers(orbitmq_${M_NAME} REUSE_FROM orbitmq_precompiled)
  endif()
  foreach(dep IN LISTS M_DEPS)
    target_link_libraries(orbitmq_${M_NAME} PUBLIC orbitmq_${dep})
  endforeach()
  target_link_libraries(orbitmq_${M_NAME} PRIVATE ${M_LIBS})
endfunction()

# orbitmq_installed(COMPONENT FILE...): declares build outputs that get installed. Their install() rules are
# OPTIONAL: `cmake --install` installs whatever was built and lists the rest (missing_files.cmake).
function(orbitmq_installed component)
  list(TRANSFORM ARGN PREPEND "${component}:")
  set_property(GLOBAL APPEND PROPERTY ORBITMQ_INSTALLED ${ARGN})
endfunction()

# Each install component has a target of the same name that builds only it (`sdk` is in OrbitmqSdk.cmake).
if(NOT ORBITMQ_SDK_ONLY)
  add_custom_target(server)
  add_custom_target(tools)
endif()

# orbitmq_program(NAME mqbroker SRCS main.cc DEPS broker namesrv [LIBS gflags] [INSTALL] [COMPONENT server])
# Defines <build>/bin/<name>. INSTALL also adds it to an install component, by default `tools`.
function(orbitmq_program)
  cmake_parse_arguments(P "INSTALL" "NAME;COMPONENT" "SRCS;COLD_SRCS;DEPS;LIBS" ${ARGN})
  add_executable(${P_NAME})
  orbitmq_sources(${P_NAME} ${P_SRCS} COLD_SRCS ${P_COLD_SRCS})
  target_link_libraries(${P_NAME} PRIVATE orbitmq_flags)
  # Use -fPIC instead of -fPIE so that the libraries' precompiled headers can be reused.
  set_target_properties(${P_NAME} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
  target_compile_options(${P_NAME} PRIVATE -fPIC)
  target_precompile_headers(${P_NAME} REUSE_FROM orbitmq_precompiled)
  foreach(dep IN LISTS P_DEPS)
    target_link_libraries(${P_NAME} PRIVATE orbitmq_${dep})
  endforeach()
  target_link_libraries(${P_NAME} PRIVATE ${P_LIBS})
  target_link_options(${P_NAME} PRIVATE -Wl,--gc-sections)
  set_target_properties(${P_NAME} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
  if(P_INSTALL)
    if(NOT P_COMPONENT)
      set(P_COMPONENT tools)
    endif()
    install(TARGETS ${P_NAME} RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT ${P_COMPONENT} OPTIONAL)
    orbitmq_installed(${P_COMPONENT} "$<TARGET_FILE:${P_NAME}>")
    add_dependencies(${P_COMPONENT} ${P_NAME})
  endif()
endfunction()

# Like orbitmq_program, for executables that only tests use: <build>/test-bin/<name>.
function(orbitmq_test_program)
  cmake_parse_arguments(P "" "NAME" "" ${ARGN})
  orbitmq_program(${ARGN})
  set_target_properties(${P_NAME} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/test-bin")
endfunction()

# Links the servers' allocator (decision 0177). Sanitizers provide their own.
function(orbitmq_server_allocator target)
  if(NOT ORBITMQ_SANITIZE)
    # jemalloc only overrides malloc; no code references its symbols.
    target_link_options(${target} PRIVATE -Wl,--no-as-needed)
    target_link_libraries(${target} PRIVATE PkgConfig::ORBITMQ_JEMALLOC)
  endif()
endfunction()

# orbitmq_test(NAME store_test SRCS a_test.cc b_test.cc DEPS store [LABEL unit ...] [LIBS ...] [TIMEOUT 300])
# Builds one executable from several *_test.cc files. ctest runs it as a single test with these labels; add
# tsan to run it under ThreadSanitizer, and asan to run it under AddressSanitizer in CI and not only nightly.
function(orbitmq_test)
  cmake_parse_arguments(T "" "NAME;TIMEOUT" "SRCS;DEPS;LIBS;LABEL" ${ARGN})
  if(NOT T_LABEL)
    set(T_LABEL unit)
  endif()
  if(NOT T_TIMEOUT)
    set(T_TIMEOUT 300)
  endif()
  if(ORBITMQ_SANITIZE OR ORBITMQ_COVERAGE)
    # Instrumented tests are several times slower, and the timeout should catch only hangs.
    math(EXPR T_TIMEOUT "${T_TIMEOUT} * 4")
  endif()
  add_executable(${T_NAME})
  orbitmq_sources(${T_NAME} ${T_SRCS})
  target_link_libraries(${T_NAME} PRIVATE orbitmq_flags GTest::gtest GTest::gtest_main)
  target_compile_options(${T_NAME} PRIVATE ${ORBITMQ_TEST_OPTIONS})
  target_precompile_headers(${T_NAME} REUSE_FROM orbitmq_test_precompiled)
  foreach(dep IN LISTS T_DEPS)
    target_link_libraries(${T_NAME} PRIVATE orbitmq_${dep})
  endforeach()
  target_link_libraries(${T_NAME} PRIVATE ${T_LIBS})
  set_target_properties(${T_NAME} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/test-bin")
  add_test(NAME ${T_NAME} COMMAND ${T_NAME})
  set_tests_properties(${T_NAME} PROPERTIES TIMEOUT ${T_TIMEOUT})
  orbitmq_label_test(${T_NAME} "${T_LABEL}" "${T_NAME}")
  # For `ctest -R Suite.Case`. test.sh runs entire executables, which is faster.
  gtest_discover_tests(${T_NAME} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 120 NO_PRETTY_VALUES
    PROPERTIES LABELS case)
endfunction()

# orbitmq_script_test(NAME tidy LABEL lint COMMAND python3 x.py ... [TARGETS mqbroker ...] [TIMEOUT 300])
# Defines a test that is not a GoogleTest executable. Its last output line must be `N passed, N failed`, which
# test.sh counts. TARGETS are the executables it starts. It runs serially unless PARALLEL or OWN_NETWORK is
# given. OWN_NETWORK is for mostly idle server tests: they run concurrently, each with a private loopback
# network.
function(orbitmq_script_test)
  cmake_parse_arguments(S "PARALLEL;OWN_NETWORK" "NAME;TIMEOUT" "COMMAND;LABEL;TARGETS" ${ARGN})
  if(NOT S_TIMEOUT)
    set(S_TIMEOUT 300)
  endif()
  if(S_OWN_NETWORK)
    # CMake resolves a target name only in the first word of a command.
    list(TRANSFORM S_COMMAND REPLACE "^Python3::Interpreter$" "${Python3_EXECUTABLE}")
    list(PREPEND S_COMMAND "${PROJECT_SOURCE_DIR}/test/own_network.sh")
  endif()
  add_test(NAME ${S_NAME} COMMAND ${S_COMMAND})
  set_tests_properties(${S_NAME} PROPERTIES TIMEOUT ${S_TIMEOUT})
  if(NOT S_PARALLEL AND NOT S_OWN_NETWORK)
    set_tests_properties(${S_NAME} PROPERTIES RUN_SERIAL TRUE)
  endif()
  orbitmq_label_test(${S_NAME} "${S_LABEL}" "${S_TARGETS}")
endfunction()
