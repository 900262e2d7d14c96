// SPDX-License-Identifier: Apache-2.0
// Debian compiles the static libevent and Zstandard for executables, so their references to `stderr` could
// not be linked into a shared library. cmake/static_library.cmake redirects those references to this copy.
#include <cstdio>

extern "C" {
std::FILE* orbitmq_bundled_stderr = nullptr;
}

namespace orbitmq::client::c {
namespace {

// Runs before the application's static constructors, which may start a client.
[[gnu::constructor(101)]] void CopyStderr() { orbitmq_bundled_stderr = stderr; }

}  // namespace
}  // namespace orbitmq::client::c
