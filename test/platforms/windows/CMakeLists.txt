# SPDX-License-Identifier: Apache-2.0
# The programs that wine_cases.py runs. The parent directory has found the installed SDK.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")

foreach(linkage IN ITEMS shared static)
  set(sdk OrbitMQ::client)
  if(linkage STREQUAL "static")
    set(sdk OrbitMQ::client_static)
  endif()
  add_executable(host_${linkage} host.cc running_clients.cc)
  target_link_libraries(host_${linkage} PRIVATE ${sdk})
  add_library(plugin_${linkage} SHARED running_clients.cc)
  target_link_libraries(plugin_${linkage} PRIVATE ${sdk})
  set_target_properties(plugin_${linkage} PROPERTIES PREFIX "")
endforeach()
# It links no SDK, so that unloading the plugin releases the last reference to the SDK's DLL.
add_executable(plugin_host host.cc)
target_compile_definitions(plugin_host PRIVATE LOADS_PLUGIN)

if(EXISTS "${googletest}")
  add_executable(api_tests
    "${googletest}/src/gtest-all.cc"
    "${googletest}/src/gtest_main.cc"
    "${root}/test/client/pop/simple_consumer_test.cc"
    "${root}/test/client/public_api_test.cc"
    remote_broker.cc
    windows_test.cc)
  target_include_directories(api_tests PRIVATE "${root}" "${googletest}" "${googletest}/include")
  target_link_libraries(api_tests PRIVATE OrbitMQ::client crypt32)
endif()
