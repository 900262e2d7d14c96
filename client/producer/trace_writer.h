// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/runtime/client_runtime.h"
#include "client/runtime/trace_sink.h"
#include "common/base/completion.h"
#include "common/base/mutex.h"
#include "common/env/log.h"
#include "orbitmq/producer.h"

namespace orbitmq::client {

class ProducerCore;

// Buffers one client's trace records and sends them in batches. Uses a producer with a separate client id;
// otherwise a consumer would join its group on brokers that only store traces.
//
// Threads: Add and the counters are thread-safe; everything else runs on the loop.
// Invariants: (1) Add never blocks on the network; (2) every record is counted as written or dropped.
// Format: see tools/admin/text/trace_record.h.
class TraceWriter final : public TraceSink, public std::enable_shared_from_this<TraceWriter> {
 public:
  // `log` must stay alive until Shutdown completes.
  TraceWriter(std::shared_ptr<ClientRuntime> runtime, ClientOptions client, const MemberKey& key,
              Logger& log);

  // A TraceSink::Factory.
  static std::shared_ptr<TraceSink> New(std::shared_ptr<ClientRuntime> runtime, ClientOptions client,
                                        const MemberKey& key, Logger& log) {
    return std::make_shared<TraceWriter>(std::move(runtime), std::move(client), key, log);
  }

  void Add(const Subject& subject, std::initializer_list<std::string_view> fields) override;
  // Flushes the buffered records, with a timeout. Later records are dropped.
  void Shutdown(Completion<Done> done) override;

  uint64_t written() const override { return written_.load(std::memory_order_relaxed); }
  uint64_t dropped() const override { return dropped_.load(std::memory_order_relaxed); }

 private:
  // The records of one trace message.
  struct Batch {
    std::string body;
    std::string keys;  // Each key is followed by a space.
    size_t key_count = 0;
    uint64_t records = 0;
  };
  void Flush();
  void Send(Batch batch);
  void OnSent(size_t bytes, uint64_t records, const Status& outcome);

  const std::shared_ptr<ClientRuntime> runtime_;
  const TraceOptions options_;
  const size_t bytes_max_;
  Logger& log_;
  std::atomic<uint64_t> written_{0};
  std::atomic<uint64_t> dropped_{0};

  Mutex mutex_;
  std::deque<Batch> buffered_ ORBITMQ_GUARDED_BY(mutex_);
  size_t bytes_ ORBITMQ_GUARDED_BY(mutex_) = 0;  // Buffered and in-flight bytes.
  bool overflowed_ ORBITMQ_GUARDED_BY(mutex_) = false;
  bool closed_ ORBITMQ_GUARDED_BY(mutex_) = false;
  Timer linger_ ORBITMQ_GUARDED_BY(mutex_);

  // Owned by the loop.
  ProducerOptions producer_options_;
  std::shared_ptr<ProducerCore> producer_;  // Started lazily, for the first batch.
};

}  // namespace orbitmq::client
