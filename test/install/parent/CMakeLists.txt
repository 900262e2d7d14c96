# SPDX-License-Identifier: Apache-2.0
# A project that embeds OrbitMQ's source tree SOURCE with MECHANISM, and fails to configure if OrbitMQ changes
# anything that belongs to the parent. subproject.sh runs it.
cmake_minimum_required(VERSION 3.25)
project(Parent LANGUAGES CXX)  # No version, so that CMake would adopt that of a subproject.
include(FetchContent)

# Names that a parent may well use.
foreach(name IN ITEMS sdk server tools client common rocketmq)
  add_custom_target(${name})
endforeach()
set(LZ4_LIBRARIES parents_own CACHE STRING "")

# Sets `result` to NAME=VALUE for each variable, except those of the subproject, of the packages that it finds
# and of CMake's own bookkeeping.
function(list_variables result)
  get_cmake_property(names VARIABLES)
  list(FILTER names EXCLUDE REGEX "^(ARG[CNV]|result$|before$|_|FETCHCONTENT_|FIND_PACKAGE_MESSAGE_)")
  list(FILTER names EXCLUDE REGEX "ORBITMQ_|^OrbitMQ_|^orbitmq_")
  list(FILTER names EXCLUDE REGEX "^(OPENSSL_|ZLIB_|RapidJSON_|PKG_CONFIG_|pkgcfg_lib__OPENSSL_)")
  list(REMOVE_ITEM names CMAKE_HAVE_LIBC_PTHREAD prefix_result)
  list(REMOVE_ITEM names CMAKE_ERROR_DEPRECATED CMAKE_WARN_DEPRECATED)  # CMake 4.4 warns if they are read.
  if(ORBITMQ_INSTALL)
    list(FILTER names EXCLUDE REGEX "^CMAKE_INSTALL_[A-Z]+DIR$")
  endif()
  set(entries)
  foreach(name IN LISTS names)
    list(APPEND entries "${name}=${${name}}")
  endforeach()
  set(${result} "${entries}" PARENT_SCOPE)
endfunction()

function(check_targets directory)
  get_directory_property(targets DIRECTORY "${directory}" BUILDSYSTEM_TARGETS)
  list(FILTER targets EXCLUDE REGEX "^orbitmq(_|$)")
  if(targets)
    message(SEND_ERROR "targets without the prefix orbitmq: ${targets}")
  endif()
  get_directory_property(children DIRECTORY "${directory}" SUBDIRECTORIES)
  foreach(child IN LISTS children)
    check_targets("${child}")
  endforeach()
endfunction()

list_variables(before)
if(MECHANISM STREQUAL "FetchContent")
  FetchContent_Declare(orbitmq SOURCE_DIR "${SOURCE}")
  FetchContent_MakeAvailable(orbitmq)
else()
  add_subdirectory("${SOURCE}" orbitmq)
endif()
list_variables(changed)
list(REMOVE_ITEM changed ${before})
if(changed)
  message(SEND_ERROR "OrbitMQ set the parent's variables: ${changed}")
endif()
check_targets("${SOURCE}")

add_executable(app app.cc)
target_link_libraries(app PRIVATE OrbitMQ::client)
add_executable(legacy_app EXCLUDE_FROM_ALL legacy_app.cc)
target_link_libraries(legacy_app PRIVATE OrbitMQ::rocketmq)
install(FILES app.cc DESTINATION share)
