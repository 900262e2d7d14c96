// SPDX-License-Identifier: Apache-2.0
#include "client/c/python_exit.h"

#include <unistd.h>

#include <atomic>

#include <dlfcn.h>

namespace orbitmq::client::c {
namespace {

// Py_IsInitialized, which needs no lock and returns 0 from the moment that the interpreter stops running
// threads.
using PythonProbe = int (*)();
std::atomic<PythonProbe> python_probe{nullptr};

}  // namespace

bool IsPythonCallback(void* callback) {
  const auto probe = reinterpret_cast<PythonProbe>(dlsym(RTLD_DEFAULT, "Py_IsInitialized"));
  Dl_info object{};
  if (probe == nullptr || probe() == 0 || dladdr(callback, &object) != 0) return false;
  python_probe = probe;
  return true;
}

bool PythonIsExiting() {
  const PythonProbe probe = python_probe;
  return probe != nullptr && probe() == 0;
}

void BlockIfPythonIsExiting() {
  if (!PythonIsExiting()) return;
  for (;;) pause();
}

}  // namespace orbitmq::client::c
