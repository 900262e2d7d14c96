// SPDX-License-Identifier: Apache-2.0
#include "test/sim/groups/ordered_load.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "test/sim/groups/dedup_load.h"

namespace orbitmq::sim {
namespace {

constexpr char kLedgerTopic[] = "ledger";
constexpr uint32_t kKeyBacklogMax = 10;

}  // namespace

OrderedLoad::OrderedLoad(GroupCluster& cluster) : cluster_(cluster) {
  const proto::UpdateQuotaRequestHeader quota{.kind = "topic", .name = kLedgerTopic, .send_messages = 6};
  for (ElectedGroup& group : cluster_.groups()) {
    cluster_.PutTopic(group, kLedgerTopic, 1, StrCat("+dedup.window=", DedupLoad::kWindow.count()));
    cluster_.CallMaster(group, proto::MakeRequest(proto::RequestCode::kUpdateQuota, quota));
  }
  cluster_.RunFor(std::chrono::seconds(1));  // Keys move when a replica group joins the route.
  const ProducerOptions options{.group = "accountants",
                                .attempt_timeout_max = Millis(700 * cluster_.random().Below(2)),
                                .async_count_max = 2 * kKeyBacklogMax,
                                .batch_linger = Millis(50 * cluster_.random().Below(3)),
                                .ordered = true};
  producer_ = &cluster_.AddClient<ProducerNode>("accountant", options);
  SendBurst();
}

void OrderedLoad::SendBurst() {
  Random& random = cluster_.random();
  for (int64_t left = random.Between(1, 12); left > 0 && !checking_; --left) {
    const auto index = static_cast<uint32_t>(random.Below(kKeyCount));
    Key& key = keys_[index];
    if (key.sent_count - key.acked_count >= kKeyBacklogMax) continue;
    const uint32_t number = key.sent_count++ * kKeyCount + index;
    Message message{kLedgerTopic, MakeBody(cluster_.world().history.seed, number, kBodyBytesMin)};
    if (random.Chance(1, 10)) message.idempotency_key = StrCat("entry-", number);
    Send(std::move(message), Millis(random.Chance(1, 10) ? random.Between(1, 20) : 0));
  }
  cluster_.time().After(cluster_.time().Between(0, 3000), lifetime_.Guard([this] { SendBurst(); }));
}

void OrderedLoad::Send(Message message, Millis timeout) {
  const auto number = ReadBody(cluster_.world().history.seed, message.body);
  if (!number) return cluster_.Report("ordered", "a message was handed back without its body");
  producer_->producer().SendAsync(std::move(message),
                                  {.timeout = timeout, .sharding_key = StrCat(*number % kKeyCount)},
                                  lifetime_.Guard([this, number](orbitmq::SendOutcome outcome) {
                                    OnOutcome(*number, std::move(outcome));
                                  }));
}

void OrderedLoad::OnOutcome(uint32_t number, orbitmq::SendOutcome outcome) {
  Key& key = keys_[number % kKeyCount];
  if (outcome.ok()) {
    key.queue = outcome->queue;
    if (number / kKeyCount != key.acked_count++)
      cluster_.Report("ordered", StrCat("message ", number, " was acknowledged out of turn"));
    return;
  }
  key.failed.push_back(std::move(outcome.messages.at(0)));
  cluster_.time().After(cluster_.time().Between(0, 500), lifetime_.Guard([this, number, &key] {
    if (key.failed.empty() || !producer_->producer().ResumeKey(kLedgerTopic, StrCat(number % kKeyCount)).ok())
      return;
    ++resume_count_;
    for (Message& message : std::exchange(key.failed, {})) Send(std::move(message), Millis(0));
  }));
}

void OrderedLoad::Check() {
  checking_ = true;
  const auto finished = [](const Key& key) { return key.acked_count == key.sent_count; };
  if (!cluster_.Await(std::chrono::seconds(30), [&] { return std::ranges::all_of(keys_, finished); }))
    cluster_.Report("liveness", "ordered sends have not succeeded within 30 s on a healthy cluster");
  for (ElectedGroup& group : cluster_.groups()) CheckQueue(group);
  checking_ = false;
}

void OrderedLoad::CheckQueue(ElectedGroup& group) {
  const int64_t from = read_to_[&group];
  const auto numbers = cluster_.ReadNumbers(group, {kLedgerTopic, 0}, read_to_[&group]);
  const bool head_deleted = std::ssize(numbers) < read_to_[&group] - from;
  std::array<std::vector<uint32_t>, kKeyCount> stored;
  for (const auto& [offset, number] : numbers) stored[number % kKeyCount].push_back(number / kKeyCount);
  for (uint32_t index = 0; index < kKeyCount && !cluster_.failed(); ++index) {
    Key& key = keys_[index];
    std::vector<uint32_t> expected;
    while (key.queue.broker_name == group.name && key.checked_count < key.acked_count)
      expected.push_back(key.checked_count++);
    if (head_deleted && expected.size() > stored[index].size())
      expected.erase(expected.begin(), expected.end() - std::ssize(stored[index]));
    if (stored[index] == expected) continue;
    cluster_.Report("ordered", StrCat(group.name, " has ", stored[index].size(), " messages of key ", index,
                                      " from offset ", from, ", which are not the ", expected.size(),
                                      " acknowledged ones in order"));
  }
}

}  // namespace orbitmq::sim
