// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <exception>

#include "common/env/thread_exit.h"
#include "orbitmq/status.h"

namespace orbitmq::client {

// Calls application code and converts any exception into a Status. The SDK itself does not throw.
//
// pthread_exit() and thread cancellation unwind the stack with an exception that must not be swallowed, so it
// passes through. A caller whose state outlives the thread uses OnThreadExit to keep that state consistent.
template <class Fn>
Status RunUserCode(Fn&& fn) {
  try {
    fn();
    return {};
#if ORBITMQ_HAS_FORCED_UNWIND
  } catch (const abi::__forced_unwind&) {
    throw;
#endif
  } catch (const std::exception& error) {
    return {StatusCode::kInternal, error.what()};
  } catch (...) {
    return {StatusCode::kInternal, "unknown exception, not derived from std::exception"};
  }
}

}  // namespace orbitmq::client
