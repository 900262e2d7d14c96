// SPDX-License-Identifier: Apache-2.0
#include "test/sim/checkers/replica.h"

#include <algorithm>
#include <map>
#include <memory>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::sim {

using std::chrono::seconds;

namespace {

std::set<uint32_t> NumbersOf(const std::vector<ImageRecord>& records) {
  std::set<uint32_t> present;
  for (const ImageRecord& record : records) {
    if (record.number) present.insert(*record.number);
  }
  return present;
}
std::set<uint32_t> NumbersOf(const StoreImage& image) { return NumbersOf(image.records); }

}  // namespace

bool ReplicaChecker::AwaitCaughtUp(BrokerNode& master, Duration timeout, size_t slaves) {
  const MonoTime until = world_.scheduler.now() + timeout;
  int64_t goal = 0;
  while (world_.scheduler.now() < until) {
    auto body = std::make_shared<proto::HARuntimeInfo>();
    proto::Command request;
    request.code = proto::RequestCode::kGetBrokerHaStatus;
    probe_.Call(master.address(), std::move(request), [body](Result<proto::Command> reply) {
      if (!reply.ok()) return;
      auto decoded = proto::DecodeBody<proto::HARuntimeInfo>(reply->JoinedBody().view());
      if (decoded.ok()) *body = *std::move(decoded);
    });
    world_.scheduler.RunUntil(world_.scheduler.now() + std::chrono::milliseconds(200));
    size_t caught_up = 0;
    for (const auto& replica : body->ha_connection_info) {
      const bool counts = slaves == 1 || replica.ack_required.value_or(false);
      if (replica.in_sync && counts && replica.slave_ack_offset >= goal && goal > 0) ++caught_up;
    }
    if (caught_up >= slaves) return true;
    if (goal == 0) goal = body->master_commit_log_max_offset;
  }
  world_.history.findings.Add(
      "liveness", StrCat("the slave has not caught up ", timeout / seconds(1), " s after the last fault"));
  return false;
}

StoreImage ReplicaChecker::ImageOf(BrokerNode& node, bool power_lost) {
  ImageOptions options;
  options.broker = node.name();
  options.store = broker::ToStoreOptions(node.options());
  options.config_dir = StrCat(kBrokerRoot, "/config");
  options.seed = world_.history.seed;
  options.power_lost = power_lost;
  StoreImage image = TakeStoreImage(node.host().disk, options);
  if (!image.opened.ok()) {
    world_.history.findings.Add("opens", StrCat(node.name(), ": ", image.opened.ToString()));
  }
  return image;
}

void ReplicaChecker::CheckContains(const StoreImage& image, const std::set<uint32_t>& numbers,
                                   std::string_view what) {
  const std::set<uint32_t> present = NumbersOf(image);
  size_t missing = 0;
  uint32_t first = 0;
  for (const uint32_t number : numbers) {
    if (present.contains(number)) continue;
    if (missing++ == 0) first = number;
  }
  if (missing == 0) return;
  world_.history.findings.Add("acknowledged",
                              StrCat(missing, " messages that were ", what, " (the first is ", first, " of ",
                                     numbers.size(), ") are not on the ", image.broker));
}

void ReplicaChecker::CheckCopies(std::span<const StoreImage> images, const std::set<uint32_t>& numbers,
                                 size_t least) {
  std::map<uint32_t, size_t> copies;
  for (const StoreImage& image : images) {
    for (const uint32_t number : NumbersOf(image)) ++copies[number];
  }
  for (const uint32_t number : numbers) {
    if (copies[number] >= least) continue;
    world_.history.findings.Add("acknowledged", StrCat("message ", number, " was acknowledged and is on ",
                                                       copies[number], " machines, not on ", least));
    return;
  }
}

void ReplicaChecker::CheckNotDestroyed(std::span<const StoreImage> images,
                                       const std::set<uint32_t>& numbers) {
  std::set<uint32_t> present;
  for (const StoreImage& image : images) {
    present.merge(NumbersOf(image.records));
    present.merge(NumbersOf(image.truncated));
  }
  for (const uint32_t number : numbers) {
    if (present.contains(number)) continue;
    world_.history.findings.Add(
        "destroyed",
        StrCat("message ", number, " was acknowledged but is in neither a log nor a truncated tail"));
    return;
  }
}

void ReplicaChecker::CheckAbsent(const StoreImage& image, const std::set<uint32_t>& numbers) {
  for (const uint32_t number : NumbersOf(image)) {
    if (!numbers.contains(number)) continue;
    world_.history.findings.Add("rejected",
                                StrCat("message ", number, " was rejected but is on ", image.broker));
    return;
  }
}

void ReplicaChecker::CheckSameLog(const StoreImage& master, const StoreImage& slave) {
  const size_t count = std::min(master.records.size(), slave.records.size());
  for (size_t i = 0; i < count; ++i) {
    const ImageRecord& left = master.records[i];
    const ImageRecord& right = slave.records[i];
    if (left.log_offset == right.log_offset && left.bytes == right.bytes && left.number == right.number &&
        left.store_ms == right.store_ms && left.queue_offset == right.queue_offset) {
      continue;
    }
    world_.history.findings.Add("equal-logs",
                                StrCat("record ", i, " is at ", left.log_offset, " on the master and ",
                                       right.log_offset, " on the slave, or differs"));
    return;
  }
}

void ReplicaChecker::StopAndVerify(BrokerNode& master, const std::vector<BrokerNode*>& slaves,
                                   const std::set<uint32_t>& acked, const std::set<uint32_t>& unreplicated) {
  std::vector<BrokerNode*> all = slaves;
  all.push_back(&master);
  for (BrokerNode* node : all) {
    node->Stop();
    world_.scheduler.RunUntil(world_.scheduler.now() + seconds(25),
                              [node] { return node->state() == Node::State::kDown; });
  }
  const StoreImage on_master = ImageOf(master, false);
  CheckContains(on_master, acked, "acknowledged");
  CheckContains(on_master, unreplicated, "stored without replication");
  for (BrokerNode* slave : slaves) {
    const StoreImage on_slave = ImageOf(*slave, false);
    CheckContains(on_slave, acked, "acknowledged");
    CheckIdentical(on_master, on_slave);
  }
}

void ReplicaChecker::CheckIdentical(const StoreImage& master, const StoreImage& slave) {
  CheckSameLog(master, slave);
  if (master.records.size() != slave.records.size()) {
    world_.history.findings.Add("equal-logs",
                                StrCat("after the faults, the master has ", master.records.size(),
                                       " records and the slave ", slave.records.size()));
  }
  std::set<QueueKey> all;
  for (const auto* image : {&master, &slave}) {
    for (const auto& [key, queue] : image->queues) {
      if (queue.max > queue.min) all.insert(key);
    }
  }
  static const ImageQueue kNone;
  for (const QueueKey& key : all) {
    const auto left = master.queues.find(key);
    const auto right = slave.queues.find(key);
    const ImageQueue& master_queue = left == master.queues.end() ? kNone : left->second;
    const ImageQueue& slave_queue = right == slave.queues.end() ? kNone : right->second;
    if (master_queue.min == slave_queue.min && master_queue.max == slave_queue.max) continue;
    world_.history.findings.Add(
        "equal-queues", StrCat("after the faults, ", key.topic, "/", key.queue_id, " is [", master_queue.min,
                               ", ", master_queue.max, ") on the master and [", slave_queue.min, ", ",
                               slave_queue.max, ") on the slave"));
    return;
  }
}

}  // namespace orbitmq::sim
