// SPDX-License-Identifier: Apache-2.0
// Preloaded into the PyPI build of rocketmq-client-cpp, whose timed locks expire without waiting. Otherwise a
// request fails, before it is sent, whenever another of the client's threads is looking up a connection.
#include <pthread.h>

int pthread_mutex_timedlock(pthread_mutex_t* mutex, const struct timespec* deadline) {
  (void)deadline;
  return pthread_mutex_lock(mutex);
}
