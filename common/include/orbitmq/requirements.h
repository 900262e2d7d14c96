// SPDX-License-Identifier: Apache-2.0
#pragma once

// Checks that the compiler settings are compatible with OrbitMQ. Every public header includes this one before
// any other OrbitMQ header. Each failed check also includes a nonexistent file, which stops compilation after
// one clear error; an error directive alone would be followed by hundreds of others.
#if __cplusplus <= 201703L && !(defined(_MSVC_LANG) && _MSVC_LANG > 201703L)
#error "OrbitMQ needs C++20: compile with -std=c++20 or later"
#include <OrbitMQ needs C++20>
#endif

#include <cstddef>

// Strings, vectors and maps cross the library boundary, so the library and the application must agree on
// their layout. Define ORBITMQ_SKIP_ABI_CHECK if you built OrbitMQ with the same flags as the application.
// The CMake targets and pkg-config files of a build with libc++ define ORBITMQ_USES_LIBCXX.
#if !defined(ORBITMQ_SKIP_ABI_CHECK)
#if defined(_GLIBCXX_DEBUG)
#error \
    "OrbitMQ was built without _GLIBCXX_DEBUG, which changes the layout of containers: remove it, \
use _GLIBCXX_ASSERTIONS instead, or build OrbitMQ with it too and define ORBITMQ_SKIP_ABI_CHECK"
#include <OrbitMQ was built without _GLIBCXX_DEBUG>
#elif defined(_GLIBCXX_USE_CXX11_ABI) && !_GLIBCXX_USE_CXX11_ABI
#error \
    "OrbitMQ was built with the C++11 ABI of libstdc++: remove _GLIBCXX_USE_CXX11_ABI=0, or build OrbitMQ \
with it too and define ORBITMQ_SKIP_ABI_CHECK"
#include <OrbitMQ was built with the C++11 ABI>
#elif defined(_LIBCPP_VERSION) && !defined(ORBITMQ_USES_LIBCXX) && !defined(__APPLE__)
#error \
    "OrbitMQ was built with libstdc++: compile with -stdlib=libstdc++, or build OrbitMQ with libc++ too and \
use its CMake target or pkg-config flags, which define ORBITMQ_USES_LIBCXX"
#include <OrbitMQ was built with libstdc++>
#elif !defined(_LIBCPP_VERSION) && defined(ORBITMQ_USES_LIBCXX)
#error "OrbitMQ was built with libc++: compile with -stdlib=libc++, or build OrbitMQ with libstdc++ too"
#include <OrbitMQ was built with libc++>
#endif
#endif
