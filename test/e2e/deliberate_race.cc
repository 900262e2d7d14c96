// SPDX-License-Identifier: Apache-2.0
// A library with a data race. races.py preloads it into a broker to prove that a report fails the test.
#include <atomic>
#include <thread>

namespace {

volatile int unguarded = 0;

// ThreadSanitizer updates its shadow memory without locks, so it can miss two simultaneous writes. The
// relaxed flag separates them in time without synchronizing them.
[[gnu::constructor]] void Race() {
  std::atomic<bool> written{false};
  std::thread other([&written] {
    unguarded = 1;
    written.store(true, std::memory_order_relaxed);
  });
  while (!written.load(std::memory_order_relaxed)) std::this_thread::yield();
  unguarded = 2;
  other.join();
}

}  // namespace
