# SPDX-License-Identifier: Apache-2.0
# A CPack script that gives each Debian package its copyright file, with the notices of the libraries that are
# compiled into it.
set(compiled_into_server libprotozero-dev)
set(compiled_into_tools libjs-chart.js)
set(compiled_into_rocketmq libssl-dev libevent-dev liblz4-dev libzstd-dev libdeflate-dev)
foreach(component IN LISTS CPACK_COMPONENTS_ALL)
  string(TOUPPER "${component}" key)
  set(text "OrbitMQ is licensed under the Apache License 2.0; see /usr/share/common-licenses/Apache-2.0.\n")
  foreach(library IN ITEMS rapidjson-dev ${compiled_into_${component}})
    set(notice "/usr/share/doc/${library}/copyright")
    if(NOT EXISTS "${notice}")
      message(FATAL_ERROR "${notice} is missing; install or reinstall the package ${library}")
    endif()
    file(READ "${notice}" contents)
    string(APPEND text "\nThis package contains code from ${library}:\n\n${contents}")
  endforeach()
  set(documents "${CPACK_TEMPORARY_DIRECTORY}/${component}/usr/share/doc")
  file(WRITE "${documents}/${CPACK_DEBIAN_${key}_PACKAGE_NAME}/copyright" "${text}")
endforeach()
# The library packages of two releases would conflict on the licence in this directory.
file(REMOVE_RECURSE "${CPACK_TEMPORARY_DIRECTORY}/client/usr/share/doc/OrbitMQ")
