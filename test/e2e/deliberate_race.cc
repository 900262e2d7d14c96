// SPDX-License-Identifier: Apache-2.0
// A library with a data race. races.py preloads it into a broker to prove that a report fails the test.
#include <thread>

namespace {

volatile int unguarded = 0;

[[gnu::constructor]] void Race() {
  std::thread other([] { unguarded = 1; });
  unguarded = 2;
  other.join();
}

}  // namespace
