# SPDX-License-Identifier: Apache-2.0
# Finds the static libraries that librocketmq.a contains (decision 0156).

# Sets `result` to the static versions of all of the SDK's dependencies, or to nothing if one is unavailable.
# They must lie beside the libraries that were found, or they might not match the headers. Debian's static
# zlib cannot go into a shared library, so only the tarball's toolchain sets ORBITMQ_BUNDLE_ZLIB.
function(orbitmq_find_bundled_libraries result)
  set(archives ${ORBITMQ_LIBEVENT_LINK_LIBRARIES} ${OPENSSL_SSL_LIBRARY} ${OPENSSL_CRYPTO_LIBRARY}
    ${ORBITMQ_LZ4_LINK_LIBRARIES} ${ORBITMQ_ZSTD_LINK_LIBRARIES} ${ORBITMQ_DEFLATE_LINK_LIBRARIES})
  list(FILTER archives INCLUDE REGEX "(^|/)lib(event|ssl|crypto|lz4|zstd|deflate)[^/]*$")
  if(ORBITMQ_BUNDLE_ZLIB)
    list(APPEND archives ${ZLIB_LIBRARIES})
  endif()
  list(TRANSFORM archives REPLACE "\\.so[.0-9]*$" ".a")
  list(REMOVE_DUPLICATES archives)
  # Some builds of OpenSSL need further libraries, which an application's link line would lack.
  pkg_check_modules(ORBITMQ_CRYPTO QUIET libcrypto)
  set(missing ${ORBITMQ_CRYPTO_STATIC_LIBRARIES})
  list(REMOVE_ITEM missing crypto dl pthread z zstd)
  foreach(archive IN LISTS archives)
    if(NOT EXISTS "${archive}")
      list(APPEND missing "${archive}")
    endif()
  endforeach()
  if(APPLE OR WIN32)
    set(missing "ELF and GNU ld")
  endif()
  if(missing)
    list(JOIN missing ", " missing)
    message(STATUS "librocketmq.a will not contain its dependencies, because that needs ${missing}. "
      "Link it with the flags of the pkg-config package rocketmq-static.")
    set(archives)
  endif()
  set(${result} "${archives}" PARENT_SCOPE)
endfunction()
