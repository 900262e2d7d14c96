// SPDX-License-Identifier: Apache-2.0
#include "test/sim/workload.h"

#include "common/base/strings.h"
#include "common/message/message_id.h"

namespace orbitmq::sim {
namespace {

constexpr const char* kTags[] = {"red", "scarlet", "blue", "green"};

std::vector<std::string> SplitIds(const std::string& joined) {
  std::vector<std::string> ids;
  for (const std::string_view id : Split(joined, ',')) ids.emplace_back(id);
  return ids;
}

}  // namespace

Workload::Workload(World& world, Cluster& cluster)
    : world_(world),
      cluster_(cluster),
      random_(world.scheduler.random().Next()),
      time_(world.scheduler, random_) {}

void Workload::Start(uint64_t acked_min) {
  acked_min_ = acked_min;
  Tick();
}

void Workload::Tick() {
  if (finishing_ && counters_.acked + counters_.pending >= acked_min_) {
    if (done()) return;
  } else {
    std::vector<ProducerNode*> up;
    for (const auto& producer : cluster_.producers()) {
      if (producer->up()) up.push_back(producer.get());
    }
    if (!up.empty() && counters_.pending < 400) {
      const uint64_t burst = 1 + random_.Below(4);
      for (uint64_t i = 0; i < burst; ++i) SendSomething(up[random_.Below(up.size())]->producer());
    }
  }
  const Duration pause = std::chrono::microseconds(random_.Between(2'000, 30'000));
  time_.After(pause, [this] { Tick(); });
}

void Workload::SendBurst(int count) {
  for (int i = 0; i < count; ++i) {
    auto send = [this] {
      Message message = NewMessage(random_.Chance(1, 2) ? kOrdersTopic : kEventsTopic);
      const uint32_t number = NumberOfLast();
      ++counters_.pending;
      cluster_.producers().front()->producer().SendAsync(
          std::move(message), {},
          [this, number](const Result<SendResult>& result) { OnResult({number}, result); });
    };
    const Duration after = std::chrono::microseconds(random_.Between(0, 100'000));
    time_.After(after, std::move(send));
  }
}

Message Workload::NewMessage(const char* topic) {
  SentMessage sent;
  sent.number = static_cast<uint32_t>(world_.history.messages.size());
  sent.topic = topic;
  // Most bodies are small; some exceed the SDK's compression threshold.
  const bool large = random_.Chance(1, 60);
  sent.body_bytes = kBodyBytesMin + random_.Below(large ? 9000 : 220);
  if (sent.topic == kEventsTopic) sent.tag = kTags[random_.Below(std::size(kTags))];
  if (random_.Chance(1, 3)) sent.keys.push_back(StrCat("key-", sent.number));
  if (random_.Chance(1, 9)) sent.keys.push_back(StrCat("customer-", random_.Below(20)));
  Message message;
  message.topic = sent.topic;
  message.body = MakeBody(world_.history.seed, sent.number, sent.body_bytes);
  message.tag = sent.tag;
  message.keys = sent.keys;
  message.properties["origin"] = "simulation";
  // Some messages have properties near the size limit. They must be retried, delayed and dead-lettered like
  // any other. Select them by number rather than by a random draw, so that regression seeds stay valid.
  if (sent.number % 97 == 13) message.properties["filler"].assign(29'400 + sent.number % 250, 'f');
  world_.history.messages.push_back(std::move(sent));
  ++counters_.sent;
  return message;
}

void Workload::SendSomething(client::ProducerCore& producer) {
  if (random_.Chance(1, 12)) {
    SendBatch(producer);
  } else {
    SendOne(producer);
  }
}

void Workload::SendBatch(client::ProducerCore& producer) {
  const char* topic = random_.Chance(1, 2) ? kOrdersTopic : kEventsTopic;
  const uint64_t count = 2 + random_.Below(6);
  std::vector<Message> messages;
  std::vector<uint32_t> numbers;
  for (uint64_t i = 0; i < count; ++i) {
    messages.push_back(NewMessage(topic));
    numbers.push_back(NumberOfLast());
  }
  counters_.pending += count;
  ++counters_.batches;
  producer.SendBatchAsync(std::move(messages), {},
                          [this, numbers](const Result<SendResult>& result) { OnResult(numbers, result); });
}

void Workload::SendOne(client::ProducerCore& producer) {
  const uint64_t draw = random_.Below(100);
  Message message = NewMessage(draw < 45 ? kOrdersTopic : draw < 85 ? kEventsTopic : kAutoTopic);
  const uint32_t number = NumberOfLast();
  SendOptions options;
  if (random_.Chance(1, 6)) options.sharding_key = StrCat("shard-", random_.Below(10));
  if (random_.Chance(1, 25)) {
    message.delay_level = static_cast<int32_t>(1 + random_.Below(3));
    world_.history.messages[number].delay_level = message.delay_level;
    ++counters_.delayed;
  } else if (random_.Chance(1, 20)) {
    ++counters_.oneway;
    ++counters_.unknown;
    world_.history.messages[number].outcome = SendOutcome::kUnknown;
    const Status left = producer.SendOneway(std::move(message), std::move(options));
    if (!left.ok()) world_.log.Add(StrCat("workload: oneway rejected: ", left.ToString()));
    return;
  }
  ++counters_.pending;
  producer.SendAsync(std::move(message), std::move(options),
                     [this, number](const Result<SendResult>& result) { OnResult({number}, result); });
}

void Workload::OnResult(const std::vector<uint32_t>& numbers, const Result<SendResult>& result) {
  counters_.pending -= numbers.size();
  if (result.ok() && result->status == SendStatus::kOk) {
    NoteAcked(numbers, *result);
    return;
  }
  // A call cancelled by a process kill guarantees nothing, so its outcome is unknown.
  const bool not_stored = !result.ok() && result.status().persisted() == Persisted::kNo &&
                          result.status().code() != StatusCode::kCancelled;
  for (const uint32_t number : numbers) {
    SentMessage& sent = world_.history.messages[number];
    if (sent.outcome != SendOutcome::kPending) {
      world_.history.findings.Add("delivery", StrCat("the send of message ", number, " completed twice"));
    }
    sent.outcome = not_stored ? SendOutcome::kNotStored : SendOutcome::kUnknown;
    ++(not_stored ? counters_.not_stored : counters_.unknown);
  }
  if (!result.ok()) {
    world_.log.Add(StrCat("workload: message ", numbers.front(), " failed: ", result.status().ToString(),
                          not_stored ? " (not stored)" : " (maybe stored)"));
  }
}

void Workload::NoteAcked(const std::vector<uint32_t>& numbers, const SendResult& result) {
  const std::vector<std::string> ids = SplitIds(result.message_id);
  const std::vector<std::string> offset_ids = SplitIds(result.offset_message_id);
  if (ids.size() != numbers.size() || offset_ids.size() != numbers.size()) {
    world_.history.findings.Add(
        "delivery", StrCat("message ", numbers.front(), " was acknowledged with ", ids.size(), " ids and ",
                           offset_ids.size(), " offset ids for ", numbers.size(), " messages"));
    return;
  }
  for (size_t i = 0; i < numbers.size(); ++i) {
    SentMessage& sent = world_.history.messages[numbers[i]];
    if (sent.outcome != SendOutcome::kPending) {
      world_.history.findings.Add("delivery", StrCat("the send of message ", numbers[i], " completed twice"));
    }
    const Result<OffsetMessageId> where = DecodeOffsetMessageId(offset_ids[i]);
    sent.outcome = SendOutcome::kAcked;
    sent.message_id = ids[i];
    sent.log_offset = where.ok() ? where->log_offset.value : -1;
    sent.location = {result.queue.broker_name, {result.queue.topic, result.queue.queue_id}};
    sent.queue_offset = result.queue_offset + static_cast<int64_t>(i);
    ++counters_.acked;
    sent.may_be_lost |= cluster_.LostWithPower(sent);
    if (sent.delay_level > 0 || cluster_.LostWithPower(sent)) continue;
    cluster_.queue_order().OnSeen(sent.location, sent.queue_offset, {sent.number, sent.log_offset},
                                  "an acknowledgement");
  }
}

}  // namespace orbitmq::sim
