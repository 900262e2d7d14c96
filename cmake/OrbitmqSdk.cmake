# SPDX-License-Identifier: Apache-2.0
# The installed SDK: shared and static libraries, headers, and the find_package and pkg-config files.
include(CMakePackageConfigHelpers)

# The `sdk` target and install component cover both Debian packages, `client` and `dev`. In a parent project,
# that name may be taken.
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(sdk)
  install(CODE "
    foreach(component IN ITEMS client dev)
      execute_process(COMMAND \"\${CMAKE_COMMAND}\" --install \"${PROJECT_BINARY_DIR}\"
        --prefix \"\${CMAKE_INSTALL_PREFIX}\" --component \${component} COMMAND_ERROR_IS_FATAL ANY)
    endforeach()" COMPONENT sdk EXCLUDE_FROM_ALL)
endif()

# The public header spells out the version, so that it needs no generation step.
function(orbitmq_check_version_header)
  set(header "${PROJECT_SOURCE_DIR}/client/include/orbitmq/version.h")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${header}")
  file(STRINGS "${header}" lines REGEX "^#define ORBITMQ_VERSION_(MAJOR|MINOR|PATCH|STRING) ")
  foreach(definition IN ITEMS "MAJOR ${PROJECT_VERSION_MAJOR}" "MINOR ${PROJECT_VERSION_MINOR}"
      "PATCH ${PROJECT_VERSION_PATCH}" "STRING \"${PROJECT_VERSION}\"")
    if(NOT "#define ORBITMQ_VERSION_${definition}" IN_LIST lines)
      message(FATAL_ERROR "${header} differs from project(): define ORBITMQ_VERSION_${definition}")
    endif()
  endforeach()
endfunction()
orbitmq_check_version_header()

# A plugin that uses the SDK may be unloaded at any time, even while an SDK thread is still exiting after the
# last handle was destroyed. macOS needs no flag: it never unloads code that has thread-local variables.
if(NOT APPLE)
  set(ORBITMQ_NO_UNLOAD -Wl,-z,nodelete)
endif()
list(TRANSFORM ORBITMQ_ABI_DEFINITIONS PREPEND -D OUTPUT_VARIABLE ORBITMQ_PC_DEFINITIONS)
# Precedes the file name of a static library in a pkg-config file. Apple's linker has no -l: option.
if(APPLE)
  set(ORBITMQ_PC_ARCHIVE "\${libdir}/")
else()
  set(ORBITMQ_PC_ARCHIVE "-l:")
endif()

# Sets the link options of a shared library that contains the SDK. `symbols` is its version script. macOS has
# none, and instead binds each import to the library that it was linked against.
function(orbitmq_link_shared target symbols)
  if(APPLE)
    target_link_options(${target} PRIVATE -Wl,-dead_strip)
  else()
    target_link_options(${target} PRIVATE -Wl,--gc-sections ${ORBITMQ_NO_UNLOAD}
      "-Wl,--version-script=${symbols}")
    set_target_properties(${target} PROPERTIES LINK_DEPENDS "${symbols}")
  endif()
endfunction()

# orbitmq_sdk(MODULES common remoting client)
# Builds the shared library liborbitmq (target orbitmq, alias OrbitMQ::client) from the objects of these
# modules, which must already be declared. Third-party libraries are linked privately, so SDK users never need
# their headers.
function(orbitmq_sdk)
  cmake_parse_arguments(S "" "" "MODULES" ${ARGN})
  set(objects)
  set(libraries)
  foreach(module IN LISTS S_MODULES)
    list(APPEND objects "$<TARGET_OBJECTS:orbitmq_${module}>")
    get_target_property(linked orbitmq_${module} LINK_LIBRARIES)
    list(APPEND libraries ${linked})
  endforeach()
  # The modules' objects are already in the library; linking their archives would duplicate them.
  list(FILTER libraries EXCLUDE REGEX "^orbitmq_")
  list(REMOVE_DUPLICATES libraries)

  add_library(orbitmq SHARED ${objects})
  add_library(OrbitMQ::client ALIAS orbitmq)
  target_compile_features(orbitmq PUBLIC cxx_std_20)
  target_compile_definitions(orbitmq INTERFACE ${ORBITMQ_ABI_DEFINITIONS})
  target_include_directories(orbitmq PUBLIC
    "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/common/include>"
    "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/client/include>"
    "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
  target_link_libraries(orbitmq PRIVATE $<BUILD_INTERFACE:orbitmq_flags> ${libraries})
  orbitmq_link_shared(orbitmq "${PROJECT_SOURCE_DIR}/cmake/orbitmq.symbols")
  set_target_properties(orbitmq PROPERTIES
    LINKER_LANGUAGE CXX
    VERSION "${PROJECT_VERSION}"
    SOVERSION "${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}"
    EXPORT_NAME client
    LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
  if(PROJECT_IS_TOP_LEVEL)
    add_dependencies(sdk orbitmq)
  endif()
  if(ORBITMQ_INSTALL)
    orbitmq_install_sdk(${objects})
  endif()
endfunction()

# orbitmq_install_sdk(OBJECT...): adds the static library (orbitmq_static) and the SDK's install rules.
function(orbitmq_install_sdk)
  if(NOT PROJECT_IS_TOP_LEVEL)
    # The parent's directory may hold its own LICENSE.
    set(CMAKE_INSTALL_DOCDIR "${CMAKE_INSTALL_DATAROOTDIR}/doc/OrbitMQ")
  endif()
  install(FILES "${PROJECT_SOURCE_DIR}/LICENSE" DESTINATION "${CMAKE_INSTALL_DOCDIR}" COMPONENT client)
  install(TARGETS orbitmq EXPORT OrbitMQTargets LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}"
    COMPONENT client NAMELINK_COMPONENT dev OPTIONAL)
  orbitmq_installed(client "$<TARGET_FILE:orbitmq>")
  # Sanitizer-instrumented objects cannot be linked into an uninstrumented application.
  if(NOT ORBITMQ_SANITIZE)
    orbitmq_static_library(${ARGN})
  endif()
  foreach(folder IN ITEMS common client)
    install(DIRECTORY "${PROJECT_SOURCE_DIR}/${folder}/include/orbitmq"
      DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" COMPONENT dev FILES_MATCHING PATTERN "*.h")
  endforeach()
  set(package_folder "${CMAKE_INSTALL_LIBDIR}/cmake/OrbitMQ")
  install(EXPORT OrbitMQTargets NAMESPACE OrbitMQ:: DESTINATION "${package_folder}" COMPONENT dev)
  configure_package_config_file("${PROJECT_SOURCE_DIR}/cmake/OrbitMQConfig.cmake.in"
    "${PROJECT_BINARY_DIR}/package/OrbitMQConfig.cmake" INSTALL_DESTINATION "${package_folder}"
    PATH_VARS CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
  write_basic_package_version_file("${PROJECT_BINARY_DIR}/package/OrbitMQConfigVersion.cmake"
    COMPATIBILITY SameMinorVersion)
  install(FILES
    "${PROJECT_BINARY_DIR}/package/OrbitMQConfig.cmake"
    "${PROJECT_BINARY_DIR}/package/OrbitMQConfigVersion.cmake"
    DESTINATION "${package_folder}" COMPONENT dev)
  # The relative path from <libdir>/pkgconfig to the prefix. Debian's libdir is two levels deep.
  string(REGEX REPLACE "[^/]+" ".." ORBITMQ_PC_UP "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
  list(JOIN ORBITMQ_SDK_PACKAGES " " ORBITMQ_PC_REQUIRES)
  # List the libraries by name for fully static links. Requires.private would force every user to have their
  # pkg-config files.
  set(libraries ssl crypto z ${ORBITMQ_LIBEVENT_STATIC_LIBRARIES} ${ORBITMQ_LZ4_STATIC_LIBRARIES}
    ${ORBITMQ_ZSTD_STATIC_LIBRARIES} ${ORBITMQ_DEFLATE_STATIC_LIBRARIES})
  list(TRANSFORM libraries PREPEND "-l")
  list(JOIN libraries " " ORBITMQ_PC_LIBRARIES)
  foreach(name IN ITEMS orbitmq-client orbitmq-client-static)
    configure_file("${PROJECT_SOURCE_DIR}/cmake/${name}.pc.in"
      "${PROJECT_BINARY_DIR}/package/${name}.pc" @ONLY)
    install(FILES "${PROJECT_BINARY_DIR}/package/${name}.pc"
      DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT dev)
  endforeach()
endfunction()

# Sets `result` to the command that builds the static `library` from the objects in the remaining arguments.
# `symbols` is the version script of the shared library.
function(orbitmq_archive_command result library symbols)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS}")  # The flags may select the architecture.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    list(APPEND flags -flinker-output=nolto-rel)  # Emit machine code even from LTO objects.
  endif()
  string(JOIN "$<SEMICOLON>" objects ${ARGN})
  string(JOIN "$<SEMICOLON>" link "${CMAKE_CXX_COMPILER}" ${flags})
  set(${result} "${CMAKE_COMMAND}" "-DOUTPUT=${library}" "-DOBJECTS=${objects}" "-DSYMBOLS=${symbols}"
    "-DSTRIP=$<CONFIG:Release,MinSizeRel>" "-DLINK=${link}" "-DNM=${CMAKE_NM}" "-DOBJCOPY=${CMAKE_OBJCOPY}"
    "-DAR=${CMAKE_AR}" "-DMACH_O=${APPLE}" -P "${PROJECT_SOURCE_DIR}/cmake/static_library.cmake"
    PARENT_SCOPE)
endfunction()

# Builds liborbitmq.a from the shared library's objects, so nothing is compiled twice. It depends on the
# shared library because Make has no rules for individual objects in other directories.
function(orbitmq_static_library)
  set(library "${PROJECT_BINARY_DIR}/lib/liborbitmq.a")
  set(script "${PROJECT_SOURCE_DIR}/cmake/static_library.cmake")
  set(symbols "${PROJECT_SOURCE_DIR}/cmake/orbitmq.symbols")
  orbitmq_archive_command(command "${library}" "${symbols}" ${ARGN})
  add_custom_command(OUTPUT "${library}" COMMAND ${command}
    DEPENDS orbitmq "${script}" "${symbols}" COMMENT "Building the static library liborbitmq.a" VERBATIM)
  add_custom_target(orbitmq_static ALL DEPENDS "${library}")
  if(PROJECT_IS_TOP_LEVEL)
    add_dependencies(sdk orbitmq_static)
  endif()
  install(FILES "${library}" DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT dev OPTIONAL)
  orbitmq_installed(dev "${library}")
endfunction()
