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
# last handle was destroyed. macOS needs no flag: it never unloads code that has thread-local variables. On
# Windows, the library pins itself.
if(NOT APPLE AND NOT WIN32)
  set(ORBITMQ_NO_UNLOAD -Wl,-z,nodelete)
endif()
# What a program passes to the linker for a shared library is this prefix, its name and this suffix.
set(ORBITMQ_LINK_PREFIX lib)
set(ORBITMQ_LINK_SUFFIX "${CMAKE_SHARED_LIBRARY_SUFFIX}")
set(ORBITMQ_PC_SYSTEM "-pthread")
set(ORBITMQ_PC_ORBITMQ -lorbitmq)
set(ORBITMQ_PC_ROCKETMQ -lrocketmq)
if(WIN32)
  set(ORBITMQ_LINK_PREFIX "${CMAKE_IMPORT_LIBRARY_PREFIX}")
  set(ORBITMQ_LINK_SUFFIX "${CMAKE_IMPORT_LIBRARY_SUFFIX}")
  # For -l, some linkers prefer the static library.
  set(ORBITMQ_PC_ORBITMQ "\${libdir}/${ORBITMQ_LINK_PREFIX}orbitmq${ORBITMQ_LINK_SUFFIX}")
  set(ORBITMQ_PC_ROCKETMQ "\${libdir}/${ORBITMQ_LINK_PREFIX}rocketmq${ORBITMQ_LINK_SUFFIX}")
  list(JOIN ORBITMQ_SYSTEM_LIBRARIES " -l" ORBITMQ_PC_SYSTEM)
  string(PREPEND ORBITMQ_PC_SYSTEM "-l")
endif()
list(TRANSFORM CMAKE_DL_LIBS PREPEND -l OUTPUT_VARIABLE ORBITMQ_PC_DL)
list(TRANSFORM ORBITMQ_ABI_DEFINITIONS PREPEND -D OUTPUT_VARIABLE ORBITMQ_PC_DEFINITIONS)
# Precedes the file name of a static library in a pkg-config file. Apple's linker has no -l: option,
# nor has any for Windows but GNU's.
if(APPLE OR WIN32)
  set(ORBITMQ_PC_ARCHIVE "\${libdir}/")
else()
  set(ORBITMQ_PC_ARCHIVE "-l:")
endif()

# In a subproject, BUILD_SHARED_LIBS selects the libraries that OrbitMQ::client and OrbitMQ::rocketmq name.
set(ORBITMQ_LINK_STATICALLY OFF)
if(NOT PROJECT_IS_TOP_LEVEL AND NOT BUILD_SHARED_LIBS AND NOT ORBITMQ_SANITIZE)
  set(ORBITMQ_LINK_STATICALLY ON)
endif()

# Sets the link options of a shared library that contains the SDK. `symbols` is its version script. macOS and
# Windows have none, and instead bind each import to the library that it was linked against.
function(orbitmq_link_shared target symbols)
  if(WIN32)
    # A DLL has the same name with every compiler.
    set_target_properties(${target} PROPERTIES PREFIX ""
      RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin"
      ARCHIVE_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
  elseif(APPLE)
    target_link_options(${target} PRIVATE -Wl,-dead_strip)
  else()
    target_link_options(${target} PRIVATE -Wl,--gc-sections ${ORBITMQ_NO_UNLOAD}
      "-Wl,--version-script=${symbols}")
    set_target_properties(${target} PROPERTIES LINK_DEPENDS "${symbols}")
  endif()
endfunction()

# orbitmq_sdk(MODULES common remoting client)
# Builds liborbitmq (targets orbitmq and orbitmq_static) from the objects of these modules, which must already
# be declared, and defines OrbitMQ::client. Third-party libraries are linked privately, so SDK users never
# need their headers.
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
  elseif(NOT ORBITMQ_INSTALL)
    set_target_properties(orbitmq PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()

  set(archive "${PROJECT_BINARY_DIR}/lib/liborbitmq${CMAKE_STATIC_LIBRARY_SUFFIX}")
  orbitmq_static_library(orbitmq_static "${archive}" "${PROJECT_SOURCE_DIR}/cmake/orbitmq.symbols"
    MODULES ${S_MODULES})
  if(ORBITMQ_LINK_STATICALLY)
    orbitmq_import_static_library(OrbitMQ::client orbitmq_static "${archive}" ${libraries} Threads::Threads)
    target_compile_features(OrbitMQ::client INTERFACE cxx_std_20)
    target_compile_definitions(OrbitMQ::client INTERFACE ${ORBITMQ_ABI_DEFINITIONS})
    target_include_directories(OrbitMQ::client INTERFACE
      "${PROJECT_SOURCE_DIR}/common/include" "${PROJECT_SOURCE_DIR}/client/include")
  else()
    add_library(OrbitMQ::client ALIAS orbitmq)
  endif()
  if(ORBITMQ_INSTALL)
    orbitmq_install_sdk("${archive}")
  endif()
endfunction()

# Adds the SDK's install rules. `archive` is the static library.
function(orbitmq_install_sdk archive)
  if(NOT PROJECT_IS_TOP_LEVEL)
    # The parent's directory may hold its own LICENSE.
    set(CMAKE_INSTALL_DOCDIR "${CMAKE_INSTALL_DATAROOTDIR}/doc/OrbitMQ")
  endif()
  install(FILES "${PROJECT_SOURCE_DIR}/LICENSE" DESTINATION "${CMAKE_INSTALL_DOCDIR}" COMPONENT client)
  install(TARGETS orbitmq EXPORT OrbitMQTargets
    LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT client NAMELINK_COMPONENT dev OPTIONAL
    RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT client OPTIONAL
    ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT dev OPTIONAL)
  orbitmq_installed(client "$<TARGET_FILE:orbitmq>")
  # Sanitizer-instrumented objects cannot be linked into an uninstrumented application.
  if(NOT ORBITMQ_SANITIZE)
    set_target_properties(orbitmq_static PROPERTIES EXCLUDE_FROM_ALL OFF)
    if(PROJECT_IS_TOP_LEVEL)
      add_dependencies(sdk orbitmq_static)
    endif()
    install(FILES "${archive}" DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT dev OPTIONAL)
    orbitmq_installed(dev "${archive}")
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

# orbitmq_static_library(TARGET FILE SYMBOLS MODULES module... [BUNDLED library...])
# Adds a target that builds the static library FILE from the objects of these modules, so nothing is compiled
# twice. SYMBOLS is the version script of the shared library.
function(orbitmq_static_library target library symbols)
  cmake_parse_arguments(S "" "" "MODULES;BUNDLED" ${ARGN})
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS}")  # The flags may select the architecture.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    list(APPEND flags -flinker-output=nolto-rel)  # Emit machine code even from LTO objects.
  endif()
  list(TRANSFORM S_MODULES PREPEND orbitmq_)
  list(TRANSFORM S_MODULES REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)
  cmake_path(GET library FILENAME name)
  # Making the internal symbols local needs ELF and GNU ld.
  if(APPLE OR WIN32)
    cmake_path(GET library STEM stem)
    add_library(${target} STATIC EXCLUDE_FROM_ALL ${objects})
    set_target_properties(${target} PROPERTIES PREFIX "" OUTPUT_NAME ${stem} LINKER_LANGUAGE CXX
      ARCHIVE_OUTPUT_DIRECTORY "$<1:${PROJECT_BINARY_DIR}/lib>")
    return()
  endif()
  string(JOIN "$<SEMICOLON>" objects ${objects})
  string(JOIN "$<SEMICOLON>" bundled ${S_BUNDLED})
  string(JOIN "$<SEMICOLON>" link "${CMAKE_CXX_COMPILER}" ${flags})
  set(script "${PROJECT_SOURCE_DIR}/cmake/static_library.cmake")
  file(MAKE_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
  # It depends on the modules because Make has no rules for individual objects in other directories.
  add_custom_command(OUTPUT "${library}"
    COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${library}" "-DOBJECTS=${objects}" "-DBUNDLED=${bundled}"
      "-DSYMBOLS=${symbols}" "-DSTRIP=$<CONFIG:Release,MinSizeRel>" "-DLINK=${link}" "-DNM=${CMAKE_NM}"
      "-DOBJCOPY=${CMAKE_OBJCOPY}" "-DAR=${CMAKE_AR}" -P "${script}"
    DEPENDS ${S_MODULES} ${S_BUNDLED} "${script}" "${symbols}"
    COMMENT "Building the static library ${name}" VERBATIM)
  add_custom_target(${target} DEPENDS "${library}")
endfunction()

# orbitmq_import_static_library(NAME TARGET FILE LIBRARY...): defines NAME for a parent project. It links the
# FILE that TARGET builds, and these libraries.
function(orbitmq_import_static_library name target library)
  add_library(${name} STATIC IMPORTED GLOBAL)
  add_dependencies(${name} ${target})
  list(TRANSFORM ARGN REPLACE ".+" "$<LINK_ONLY:\\0>")
  set_target_properties(${name} PROPERTIES
    IMPORTED_LOCATION "${library}"
    IMPORTED_LINK_INTERFACE_LANGUAGES CXX
    INTERFACE_LINK_OPTIONS "${ORBITMQ_NO_UNLOAD}"
    INTERFACE_LINK_LIBRARIES "${ARGN}")
endfunction()
