// SPDX-License-Identifier: Apache-2.0
#include "client/c/python_exit.h"

#include <atomic>

#include "common/env/platform.h"

namespace orbitmq::client::c {
namespace {

// Py_IsInitialized, which needs no lock and returns 0 from the moment that the interpreter stops running
// threads.
using PythonProbe = int (*)();
std::atomic<PythonProbe> python_probe{nullptr};

}  // namespace

bool IsPythonCallback(void* callback) {
  const auto probe = reinterpret_cast<PythonProbe>(FindLoadedFunction("Py_IsInitialized"));
  if (probe == nullptr || probe() == 0 || IsInLoadedLibrary(callback)) return false;
  python_probe = probe;
  return true;
}

bool PythonIsExiting() {
  const PythonProbe probe = python_probe;
  return probe != nullptr && probe() == 0;
}

void BlockIfPythonIsExiting() {
  if (PythonIsExiting()) SleepForever();
}

}  // namespace orbitmq::client::c
