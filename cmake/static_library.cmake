# SPDX-License-Identifier: Apache-2.0
# Run with `cmake -P` to build a library as a single object whose only global symbols are those that the
# shared library exports (decision 0078). Inputs: OUTPUT, the library; OBJECTS, its contents; BUNDLED,
# static libraries to include; SYMBOLS, the shared library's version script; STRIP, whether to strip debug
# information; LINK, the compiler command for linking; and the tools NM, OBJCOPY and AR.
string(REGEX REPLACE "a$" "o" object "${OUTPUT}")
set(list "${OUTPUT}.names")

function(run)
  execute_process(COMMAND ${ARGN} COMMAND_ERROR_IS_FATAL ANY)
endfunction()

# client/c/bundled_stderr.cc explains the renaming.
set(copies)
foreach(library IN LISTS BUNDLED)
  cmake_path(GET library FILENAME name)
  run("${OBJCOPY}" --redefine-sym stderr=orbitmq_bundled_stderr "${library}" "${OUTPUT}.${name}")
  list(APPEND copies "${OUTPUT}.${name}")
endforeach()

# Resolve section groups now. Otherwise the final link could discard a group in favour of the application's
# copy with the same name, leaving local symbols pointing into the discarded section. -d allocates common
# symbols, which cannot be local.
set(strip)
if(STRIP)
  set(strip -Wl,--strip-debug)
endif()
run(${LINK} -r -nostdlib -fuse-ld=bfd -Wl,--force-group-allocation -Wl,-d ${strip} -o "${object}" ${OBJECTS}
  -Wl,--start-group ${copies} -Wl,--end-group)

# objcopy does not localize "unique global" symbols (which GCC uses for static variables in inline functions
# and templates) unless they are weakened first.
execute_process(COMMAND "${NM}" --defined-only "${object}" OUTPUT_VARIABLE names COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL "[^\n]* u [^\n]+" names "${names}")
list(TRANSFORM names REPLACE "^.* u " "")
list(JOIN names "\n" names)
file(WRITE "${list}" "${names}\n")
run("${OBJCOPY}" "--weaken-symbols=${list}" "${object}")

file(STRINGS "${SYMBOLS}" names REGEX "^ +[_A-Z][^ ]*;$")
list(TRANSFORM names REPLACE "^ +(.*);$" "\\1")
list(JOIN names "\n" names)
file(WRITE "${list}" "${names}\n")
run("${OBJCOPY}" --localize-hidden --wildcard "--keep-global-symbols=${list}" "${object}")

file(REMOVE "${OUTPUT}")
# Debian's ar omits timestamps by default, but that of the tarball's toolchain needs D.
run("${AR}" rcsD "${OUTPUT}" "${object}")
file(REMOVE "${object}" "${list}" ${copies})
