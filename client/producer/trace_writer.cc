// SPDX-License-Identifier: Apache-2.0
#include "client/producer/trace_writer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/producer/producer_core.h"
#include "client/runtime/memory_limits.h"
#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::client {
namespace {

// How long a record waits for its batch to fill.
constexpr Duration kTraceLinger = std::chrono::milliseconds(200);
constexpr Millis kTraceSendTimeout{5000};
constexpr Duration kTraceDrain = std::chrono::seconds(1);
// OrbitMQ's broker indexes only the first 128 keys of a message, and all keys must fit into the properties.
constexpr size_t kTraceKeysMax = 120;
constexpr size_t kTraceKeysBytesMax = size_t{16} << 10;
constexpr size_t kTraceFieldBytesMax = 512;

// Fields of received messages are untrusted and must not corrupt neighbouring records.
void AppendTraceField(std::string& out, std::string_view field) {
  size_t size = std::min(field.size(), kTraceFieldBytesMax);
  // Do not truncate in the middle of a UTF-8 character.
  while (size > 0 && size < field.size() && (field[size] & 0xC0) == 0x80) --size;
  for (const char c : field.substr(0, size)) out += c == '\x01' || c == '\x02' ? '?' : c;
}

}  // namespace

TraceWriter::TraceWriter(std::shared_ptr<ClientRuntime> runtime, ClientOptions client, const MemberKey& key,
                         Logger& log)
    : runtime_(std::move(runtime)), options_(client.trace), bytes_max_(TraceBytesMax(client)), log_(log) {
  client.instance_name = "DEFAULT";
  client.unit_name = "trace";
  client.log = nullptr;
  client.send_hooks.clear();
  client.consume_hooks.clear();
  client.metrics = nullptr;
  client.trace = {};
  client.name_space.clear();
  client.callback_executor = nullptr;
  client.on_event = nullptr;
  producer_options_.client = std::move(client);
  constexpr size_t kGroupPartMax = 80;
  producer_options_.group = StrCat(names::kTraceProducerGroup, "-", key.group.substr(0, kGroupPartMax),
                                   key.kind == MemberKind::kProducer ? "-PRODUCE" : "-CONSUME");
  producer_options_.send_timeout = kTraceSendTimeout;
}

void TraceWriter::Add(const Subject& subject, std::initializer_list<std::string_view> fields) {
  std::string record;
  for (const std::string_view field : fields) {
    AppendTraceField(record, field.empty() ? "null" : field);
    record += '\x01';
  }
  record.back() = '\x02';
  std::string keys;
  AppendTraceField(keys, StrCat(subject.id, subject.keys.empty() ? "" : " ", subject.keys));
  keys += ' ';
  const auto key_count = static_cast<size_t>(std::count(keys.begin(), keys.end(), ' '));

  MutexLock lock(mutex_);
  if (closed_ || bytes_ + record.size() + keys.size() > bytes_max_) {
    overflowed_ = true;
    ++dropped_;
    return;
  }
  if (buffered_.empty() || buffered_.back().key_count + key_count > kTraceKeysMax ||
      buffered_.back().keys.size() + keys.size() > kTraceKeysBytesMax) {
    buffered_.emplace_back();
    if (buffered_.size() <= 2) {
      // The first batch lingers for more records until it is full.
      const Duration wait = buffered_.size() == 1 ? kTraceLinger : Duration::zero();
      linger_ =
          runtime_->loop().PostAt(runtime_->env().clock().Monotonic() + wait, [weak = weak_from_this()] {
            if (const auto self = weak.lock()) self->Flush();
          });
    }
  }
  Batch& batch = buffered_.back();
  batch.body += record;
  batch.keys += keys;
  batch.key_count += key_count;
  ++batch.records;
  bytes_ += record.size() + keys.size();
}

void TraceWriter::Flush() {
  std::deque<Batch> batches;
  {
    MutexLock lock(mutex_);
    batches.swap(buffered_);
  }
  for (Batch& batch : batches) Send(std::move(batch));
}

void TraceWriter::Send(Batch batch) {
  const size_t bytes = batch.body.size() + batch.keys.size();
  if (!producer_) {
    auto started = ProducerCore::Start(runtime_, producer_options_);
    if (!started.ok()) return OnSent(bytes, batch.records, started.status());
    producer_ = *std::move(started);
  }
  Message message;
  message.topic = options_.topic;
  message.body = std::move(batch.body);
  message.wait_store_ok = false;
  // Deduplicate the keys: Apache's broker would return the message once per occurrence.
  for (const std::string_view key : Split(batch.keys, ' ')) {
    const bool known = std::find(message.keys.begin(), message.keys.end(), key) != message.keys.end();
    if (!key.empty() && !known) message.keys.emplace_back(key);
  }
  producer_->Send(std::move(message), {},
                  [weak = weak_from_this(), bytes, records = batch.records](Result<SendResult> sent) {
                    if (const auto self = weak.lock()) self->OnSent(bytes, records, sent.status());
                  });
}

void TraceWriter::OnSent(size_t bytes, uint64_t records, const Status& outcome) {
  bool overflowed = false;
  {
    MutexLock lock(mutex_);
    bytes_ -= bytes;
    overflowed = std::exchange(overflowed_, false);
  }
  (outcome.ok() ? written_ : dropped_) += records;
  if (!outcome.ok()) {
    // ClientLog suppresses repeats by "reason", so the text, which varies per send, goes into "detail".
    log_.Warn(
        "failed to send trace records; the trace topic must exist on a broker (traceTopicEnable)",
        {{"topic", options_.topic}, {"reason", StatusCodeName(outcome.code())}, {"detail", outcome.text()}});
  } else if (overflowed) {
    log_.Warn("dropped trace records because the buffer was full; see ClientOptions::memory_bytes_max",
              {{"topic", options_.topic}});
  }
}

void TraceWriter::Shutdown(Completion<Done> done) {
  {
    MutexLock lock(mutex_);
    closed_ = true;
    linger_.Cancel();
  }
  Flush();
  if (!producer_) return done(Done{});
  std::exchange(producer_, nullptr)->Shutdown(kTraceDrain, std::move(done));
}

}  // namespace orbitmq::client
