# SPDX-License-Identifier: Apache-2.0
# The programs that quickstart.sh runs. They are the only examples in the main build.
add_executable(orbitmq_quickstart quickstart.cc)
target_link_libraries(orbitmq_quickstart PRIVATE OrbitMQ::client OpenSSL::Crypto Threads::Threads)
target_compile_options(orbitmq_quickstart PRIVATE -Wall -Wextra -Wconversion -Wno-sign-conversion)
set_target_properties(orbitmq_quickstart PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")

# The sample traffic of `quickstart.sh --demo`, and of the console's tests.
add_executable(orbitmq_demo demo.cc)
target_link_libraries(orbitmq_demo PRIVATE OrbitMQ::client Threads::Threads)
target_compile_options(orbitmq_demo PRIVATE -Wall -Wextra -Wconversion -Wno-sign-conversion
  ${ORBITMQ_COLD_OPTIMIZATION})
set_target_properties(orbitmq_demo PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
