# SPDX-License-Identifier: Apache-2.0
# A CPack script that gives each Debian package the compiler's C++ runtime, in /usr/lib/PACKAGE (decision
# 0132). It runs after package_copyright.cmake, because it extends the copyright files.
foreach(component IN LISTS CPACK_COMPONENTS_ALL)
  string(TOUPPER "${component}" key)
  execute_process(COMMAND "${CPACK_ORBITMQ_PYTHON}" -B
    "${CMAKE_CURRENT_LIST_DIR}/../distribution/release/cxx_runtime.py" "${CPACK_ORBITMQ_BUILD}"
    "${CPACK_TEMPORARY_DIRECTORY}/${component}/usr" "${CPACK_DEBIAN_${key}_PACKAGE_NAME}"
    COMMAND_ERROR_IS_FATAL ANY)
endforeach()
