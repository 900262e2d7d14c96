// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <exception>

#ifndef _WIN32
#include <pthread.h>
#endif

// 1 if pthread_exit() unwinds the stack with an exception that can be caught by its type and rethrown.
#if defined(__GLIBC__) && defined(__GLIBCXX__)
#include <cxxabi.h>
#define ORBITMQ_HAS_FORCED_UNWIND 1
#else
#define ORBITMQ_HAS_FORCED_UNWIND 0
#endif

namespace orbitmq {

// Calls `fn`. If `fn` exits the thread, calls `cleanup` before the thread ends. A destructor cannot replace
// this, because musl and macOS end a thread without unwinding its stack.
template <class Fn, class Cleanup>
void OnThreadExit(Fn&& fn, [[maybe_unused]] Cleanup cleanup) {
#if ORBITMQ_HAS_FORCED_UNWIND
  try {
    fn();
  } catch (const abi::__forced_unwind&) {
    cleanup();
    throw;
  }
#elif defined(_WIN32)
  fn();  // ExitThread runs no cleanup.
#else
  // An exception must not bypass pthread_cleanup_pop.
  std::exception_ptr thrown;
  pthread_cleanup_push([](void* argument) { (*static_cast<Cleanup*>(argument))(); }, &cleanup);
  try {
    fn();
  } catch (...) {
    thrown = std::current_exception();
  }
  pthread_cleanup_pop(0);
  if (thrown) std::rethrow_exception(thrown);
#endif
}

}  // namespace orbitmq
