# SPDX-License-Identifier: Apache-2.0
# Test the installed package if this build produces one.
if(TARGET orbitmq)
  find_program(BASH_PROGRAM bash REQUIRED)
  set(installed_programs)
  foreach(program IN ITEMS mqadmin mqbroker mqcontroller mqnamesrv mqperf)
    if(TARGET ${program})
      list(APPEND installed_programs ${program})
    endif()
  endforeach()
  orbitmq_script_test(NAME install_package LABEL install TIMEOUT 600
    TARGETS sdk orbitmq_testing rocketmq ${installed_programs}
    COMMAND "${CMAKE_COMMAND}" -E env "CXX=${CMAKE_CXX_COMPILER}"
      "${BASH_PROGRAM}" "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" "${PROJECT_BINARY_DIR}" "${PROJECT_SOURCE_DIR}")

  orbitmq_script_test(NAME install_without_tests LABEL install PARALLEL
    COMMAND "${BASH_PROGRAM}" "${CMAKE_CURRENT_SOURCE_DIR}/without_tests.sh" "${PROJECT_BINARY_DIR}")

  orbitmq_script_test(NAME install_subproject LABEL install PARALLEL TARGETS sdk rocketmq
    COMMAND "${BASH_PROGRAM}" "${CMAKE_CURRENT_SOURCE_DIR}/subproject.sh" "${PROJECT_BINARY_DIR}"
      "$<CONFIG>" "${PROJECT_VERSION}")

  orbitmq_script_test(NAME bare_debian LABEL bare TIMEOUT 2000
    COMMAND "${BASH_PROGRAM}" "${CMAKE_CURRENT_SOURCE_DIR}/bare_debian.sh" "${PROJECT_BINARY_DIR}")
  orbitmq_script_test(NAME readme_blocks LABEL lint PARALLEL
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/readme_blocks.py")
  orbitmq_script_test(NAME quickstart_progress LABEL e2e-long PARALLEL
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/progress_test.py")
  orbitmq_script_test(NAME package_recipes LABEL lint PARALLEL
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/recipes_test.py")

  # Its first line selects Debian's Python, which has the YAML and JSON Schema modules.
  orbitmq_script_test(NAME release_artifacts LABEL install TIMEOUT 600 TARGETS server tools sdk rocketmq
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/release_test.py" "${PROJECT_BINARY_DIR}")

  orbitmq_script_test(NAME podman LABEL containers TIMEOUT 2900 TARGETS mqadmin
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/podman_test.py" "${PROJECT_BINARY_DIR}")

  find_program(CPACK_PROGRAM cpack REQUIRED)
  orbitmq_script_test(NAME debian_packages LABEL install TIMEOUT 600
    TARGETS sdk orbitmq_testing rocketmq ${installed_programs} mqstore mqadmin_texts
    COMMAND "${BASH_PROGRAM}" "${CMAKE_CURRENT_SOURCE_DIR}/packages.sh" "${CPACK_PROGRAM}"
      "${PROJECT_BINARY_DIR}")
endif()
