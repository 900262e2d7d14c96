// SPDX-License-Identifier: Apache-2.0
// An application that has its own OpenSSL and libevent, and sends a message over TLS with librocketmq.a.
// Fails if the library shares their global state. usage: own_libraries NAMESRV
#include <atomic>
#include <cstdio>
#include <cstdlib>

#include <event2/event.h>
#include <openssl/ssl.h>

#include "rocketmq/DefaultMQProducer.h"

namespace {

std::atomic<int> allocation_count{0};

void* CountingMalloc(size_t bytes) {
  ++allocation_count;
  return std::malloc(bytes);
}

int Fail(const char* reason) {
  std::puts(reason);
  return 1;
}

}  // namespace

int main(int, char** argv) {
  event_set_mem_functions(CountingMalloc, std::realloc, std::free);
  rocketmq::DefaultMQProducer producer("own-libraries");
  producer.setNamesrvAddr(argv[1]);
  producer.setEnableSsl(true);
  producer.start();
  rocketmq::MQMessage message("OwnLibraries", "body");
  producer.send(message);
  if (allocation_count > 0) return Fail("the library uses the application's libevent");
  // OpenSSL rejects this call after its first allocation.
  if (CRYPTO_set_mem_functions(nullptr, nullptr, nullptr) == 0)
    return Fail("the library uses the application's OpenSSL");

  event_base* base = event_base_new();
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  if (base == nullptr || context == nullptr || allocation_count == 0) return Fail("its own libraries fail");
  SSL_CTX_free(context);
  event_base_free(base);
  OPENSSL_cleanup();
  producer.shutdown();
  producer.start();
  producer.send(message);
  return 0;
}
