// SPDX-License-Identifier: Apache-2.0
// Keeps the library's threads out of a Python interpreter that is exiting.
//
// Python programs usually exit without shutting their clients down. The interpreter then frees the code that
// ctypes generated for their callbacks, and its own state, while messages still arrive, so another call would
// crash the process. Returning a failure instead would use up the messages' retries. The calling thread
// therefore blocks until the process ends, as threads do inside Python 3.14.
#pragma once

#include "common/env/thread_exit.h"

namespace orbitmq::client::c {

// Call when the application registers `callback`. Returns true if a Python interpreter is running and the
// callback is generated code, which belongs to no executable or shared library.
bool IsPythonCallback(void* callback);

// Whether a Python callback was registered, and its interpreter has since begun to exit.
bool PythonIsExiting();

// Never returns once PythonIsExiting().
void BlockIfPythonIsExiting();

// Calls `callback`. For a Python callback, it calls BlockIfPythonIsExiting() before and afterwards, even if
// the interpreter ends the thread with pthread_exit().
template <class Value, class... Arguments>
Value InvokeCallback(bool python, Value (*callback)(Arguments...), Arguments... arguments) {
  if (!python) return callback(arguments...);
  BlockIfPythonIsExiting();
  Value value{};
  OnThreadExit([&] { value = callback(arguments...); }, BlockIfPythonIsExiting);
  BlockIfPythonIsExiting();
  return value;
}

}  // namespace orbitmq::client::c
