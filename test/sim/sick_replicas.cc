// SPDX-License-Identifier: Apache-2.0
#include "test/sim/sick_replicas.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"
#include "store/log/segment_file.h"

namespace orbitmq::sim {
namespace {

using store::RepairKind;

constexpr size_t kBadSectorBytes = 512;

std::string SegmentPath(int64_t begin) {
  return StrCat(kBrokerRoot, "/commitlog/", store::OffsetFileName(begin));
}

std::string QueueFilePath(int64_t begin) {
  return StrCat(kBrokerRoot, "/consumequeue/", FailoverLoad::kTopic, "/0/", store::OffsetFileName(begin));
}

}  // namespace

SickReplicas::SickReplicas(Dependencies deps, uint64_t seed)
    : deps_(std::move(deps)),
      // The caller derives the flush mode from the seed modulo 3.
      fault_(static_cast<RepairKind>((seed + seed / 6) % store::kRepairKindNames.size())),
      bucket_(deps_.world.scheduler) {
  bucket_.behavior.deadline = std::chrono::seconds(20);
}

void SickReplicas::Configure(BrokerNode& broker) {
  broker.RestartWhenItExits();
  broker::BrokerOptions& options = broker.options_for_next_start();
  options.clean_file_forcibly_enable = false;
  if (fault_ == RepairKind::kSlowDisk) {
    options.flush_disk_type = store::FlushMode::kSync;
    broker.host().clock_counts_work = true;
  } else if (fault_ == RepairKind::kFullDisk) {
    for (int hour = 0; hour < 24; ++hour) StrAppend(options.delete_when, ";", hour);
  } else if (fault_ == RepairKind::kUpload) {
    options.tiered_store_url = "s3://bucket/sim";
    options.open_bucket = bucket_.opener();
  }
}

void SickReplicas::BeforeLoad() {
  // The messages of the load must not expire.
  if (fault_ == RepairKind::kFullDisk) FillDisk();
}

void SickReplicas::UnderLoad() {
  deps_.time.RunFor(deps_.time.Between(1000, 4000));
  if (victim_ == nullptr)
    victim_ = fault_ == RepairKind::kUpload || deps_.random.Chance(1, 2) ? &deps_.master() : &AnySlave();
  if (fault_ == RepairKind::kRecord) CorruptRecord();
  if (fault_ == RepairKind::kQueue) CorruptQueue();
  if (fault_ == RepairKind::kRestart) FailSync();
  if (fault_ == RepairKind::kSlowDisk) SlowDownSyncs();
  if (fault_ == RepairKind::kUpload) BlockUploads();
  Await("is not back in sync", 90, [this] { return IsInSync(*victim_); });
  if (fault_ == RepairKind::kFullDisk) {
    victim_->host().disk.SetSpaceLimit(uint64_t{1} << 40);
    deps_.time.RunFor(std::chrono::seconds(25));  // Until all replicas have deleted the same segments.
  }
  // The repair must be on the disk. Only the queue's file may wait for the next checkpoint.
  if (fault_ == RepairKind::kQueue) deps_.time.RunFor(std::chrono::seconds(7));
  if (deps_.random.Chance(1, 2)) {
    deps_.time.RunFor(std::chrono::seconds(2));
    victim_->Kill(SimEnv::Loss::kPower);
    victim_->Start();
  }
  Await("does not report its repair", 5, [this] {
    const proto::Command reply = Call(*victim_, net::BareRequest(proto::RequestCode::kGetBrokerRuntimeInfo));
    const auto info = proto::DecodeBody<proto::KVTable>(reply.JoinedBody().view());
    return info.ok() && info->table.contains(StrCat("recentRepair_", fault_name())) &&
           !info->table.contains("storeReadFailure");
  });
}

void SickReplicas::CorruptRecord() {
  const std::string path = SegmentPath(0);
  const int64_t segment_bytes = victim_->options().mapped_file_size_commit_log;
  if (!Await("has no third segment", 60,
             [&] { return !ReadVictimFile(SegmentPath(2 * segment_bytes)).empty(); }))
    return;
  deps_.time.RunFor(std::chrono::seconds(6));  // A checkpoint, so that recovery does not read the segment.
  const std::string intact = ReadVictimFile(path);
  std::vector<MessageView> records;
  for (std::string_view rest = intact;;) {
    const auto record = DecodeMessage(rest, BodyCheck::kVerifyCrc);
    if (!record.ok()) break;
    if (record->topic == FailoverLoad::kTopic) records.push_back(*record);
    rest.remove_prefix(static_cast<size_t>(record->total_bytes));
  }
  const MessageView& record = records[deps_.random.Below(records.size())];
  const auto at = static_cast<size_t>(record.log_offset.value);
  if (deps_.random.Chance(1, 2)) {
    const auto head_and_body = static_cast<uint64_t>(record.topic.data() - intact.data()) - at;
    const uint64_t byte = deps_.random.Below(deps_.random.Chance(1, 2) ? kRecordHeadBytes : head_and_body);
    victim_->host().disk.FlipBit(path, at + byte, static_cast<int>(deps_.random.Below(8)));
  } else {
    ZeroVictimBytes(path, at, std::min(kBadSectorBytes << deps_.random.Below(6), intact.size() - at));
  }
  if (victim_ == &deps_.master() && deps_.random.Chance(1, 2)) {
    BrokerNode& copier = AnySlave();
    copier.Kill(SimEnv::Loss::kPower);
    copier.host().disk.CloneFrom(SimDisk(0));
    copier.Start();
  } else {
    PullFromVictim(record.queue_id, record.queue_offset);
  }
  Await("has not replaced its corrupt record", 30, [&] { return ReadVictimFile(path) == intact; });
  deps_.time.RunFor(std::chrono::seconds(5));
}

void SickReplicas::CorruptQueue() {
  const std::string path = QueueFilePath(0);
  const int64_t file_bytes = victim_->options().mapped_file_size_consume_queue;
  if (!Await("has no second queue file", 60,
             [&] { return !ReadVictimFile(QueueFilePath(file_bytes)).empty(); }))
    return;
  const std::string intact = ReadVictimFile(path);
  const size_t from = kBadSectorBytes * deps_.random.Below(intact.size() / kBadSectorBytes);
  ZeroVictimBytes(path, from, kBadSectorBytes);
  constexpr size_t kUnitBytes = 20;
  PullFromVictim(0, {static_cast<int64_t>((from + deps_.random.Below(400)) / kUnitBytes + 1)});
  Await("has not rebuilt its queue", 15, [&] { return ReadVictimFile(path) == intact; });
}

void SickReplicas::FailSync() {
  const int64_t process = victim_->incarnation();
  // Most files are simply written again after a failed sync.
  for (int attempt = 0; attempt < 20 && victim_->up() && victim_->incarnation() == process; ++attempt) {
    victim_->host().disk.FailSyncs(1);
    deps_.world.scheduler.RunUntil(deps_.world.scheduler.now() + deps_.time.Between(4000, 4500),
                                   [this] { return !victim_->up(); });
  }
  Await("has not restarted", 30, [&] { return victim_->up() && victim_->incarnation() > process; });
  deps_.time.RunFor(std::chrono::seconds(5));
}

void SickReplicas::SlowDownSyncs() {
  victim_->host().disk.SlowSyncs(deps_.time.Between(50, 150));
  if (!Await("still holds up the sends", 60, [this] { return !IsInSync(*victim_); })) return;
  const MonoTime until = deps_.world.scheduler.now() + deps_.time.Between(1000, 40'000);
  if (deps_.world.scheduler.RunUntil(until, [this] { return IsInSync(*victim_); }))
    deps_.world.history.findings.Add("repairs", "a replica with a slow disk has rejoined without need");
  victim_->host().disk.SlowSyncs(Duration(0));
}

// The slave keeps a timer pending in its oldest segment, and never learns that it has been delivered.
void SickReplicas::FillDisk() {
  victim_ = &AnySlave();
  const auto send = [this](size_t body_bytes, std::string_view properties) {
    SentMessage message;
    message.body_bytes = body_bytes;
    proto::Command request = NumberedSend(0, "expiring", message);
    request.ext.Set("properties", std::string(properties));
    Call(deps_.master(), std::move(request));
  };
  if (deps_.random.Chance(1, 2)) {
    proto::CreateTopicRequestHeader topic{"expiring", "TBW102", 2, 2, 6};
    topic.attributes = "+reserve.time=1";
    const proto::Command request = proto::MakeRequest(proto::RequestCode::kUpdateAndCreateTopic, topic);
    Await("has no topic with its own retention time", 5,
          [&] { return Call(deps_.master(), request).code == 0; });
  }
  send(100, "TIMER_DELAY_SEC\0011800\2");
  for (int i = 0; i < 150; ++i) send(20'000, "");
  deps_.time.RunFor(std::chrono::seconds(6));  // Only checkpointed segments can be deleted without any space.
  SimDisk& disk = victim_->host().disk;
  disk.SetSpaceLimit(disk.UsedBytes() + deps_.random.Below(300'000));
  Await("is still in sync on a full disk", 60, [&] {
    send(20'000, "");
    return !IsInSync(*victim_);
  });
  for (const auto& broker : deps_.brokers) broker->host().skew += std::chrono::hours(73);
  deps_.time.RunFor(std::chrono::seconds(2));
  for (int i = 0; i < 10; ++i) send(20'000, "");
}

void SickReplicas::BlockUploads() {
  const BucketFault fault = deps_.random.Chance(1, 2) ? BucketFault::kFail : BucketFault::kHang;
  bucket_.behavior.outages[victim_->name()] = fault;
  if (!Await("is still the master", 25, [this] { return &deps_.master() != victim_; })) return;
  const size_t objects = bucket_.objects.size();
  Await("has no successor that uploads", 30, [&] { return bucket_.objects.size() > objects; });
  // An outage of the bucket itself is no reason to move the role.
  const int32_t epoch = deps_.group().master_epoch;
  for (const auto& broker : deps_.brokers) bucket_.behavior.outages[broker->name()] = fault;
  deps_.time.RunFor(deps_.time.Between(10'000, 30'000));
  bucket_.behavior.outages.clear();
  deps_.time.RunFor(std::chrono::seconds(25));
  if (deps_.group().master_epoch != epoch)
    deps_.world.history.findings.Add("repairs", "an outage of the bucket has caused an election");
}

bool SickReplicas::Await(std::string_view what, int seconds_max, const std::function<bool()>& done) {
  const MonoTime deadline = deps_.world.scheduler.now() + std::chrono::seconds(seconds_max);
  while (!done()) {
    if (deps_.world.scheduler.now() >= deadline) {
      deps_.world.history.findings.Add("repairs",
                                       StrCat(victim_->name(), " ", what, " (", fault_name(), ")"));
      return false;
    }
    deps_.time.RunFor(Millis(200));
  }
  return true;
}

proto::Command SickReplicas::Call(BrokerNode& to, proto::Command request) {
  std::optional<Result<proto::Command>> reply;
  deps_.probe.Call(to.address(), std::move(request),
                   [&reply](Result<proto::Command> result) { reply = std::move(result); });
  deps_.world.scheduler.RunUntil(kNever, [&reply] { return reply.has_value(); });
  return reply->ok() ? **std::move(reply) : proto::Command();
}

void SickReplicas::PullFromVictim(QueueId queue, QueueOffset offset) {
  proto::PullMessageRequestHeader header;
  header.consumer_group = "G0";
  header.topic = FailoverLoad::kTopic;
  header.queue_id = queue;
  header.queue_offset = offset.value;
  header.max_msg_nums = 1;
  header.sys_flag = pull_flag::kSubscription;
  header.subscription = "*";
  Call(*victim_, proto::MakeRequest(proto::RequestCode::kPullMessage, header));
}

bool SickReplicas::IsInSync(BrokerNode& broker) const {
  return std::ranges::count(deps_.group().in_sync_replicas, broker.address().ToString(),
                            &proto::ReplicaIdentity::broker_address) > 0;
}

BrokerNode& SickReplicas::AnySlave() {
  for (;;) {
    BrokerNode& broker = *deps_.brokers[deps_.random.Below(deps_.brokers.size())];
    if (&broker != &deps_.master()) return broker;
  }
}

std::string SickReplicas::ReadVictimFile(const std::string& path) const {
  const auto view = victim_->host().disk.NewView([](int64_t) {});
  const auto content = ReadWholeFile(SimDisk::FilesOf(*view), path, UINT32_MAX);
  return content.ok() ? *content : "";
}

void SickReplicas::ZeroVictimBytes(const std::string& path, size_t from, size_t count) const {
  const std::string content = ReadVictimFile(path);
  for (size_t at = from; at < from + count; ++at) {
    for (int bit = 0; bit < 8; ++bit) {
      if ((content[at] >> bit & 1) != 0) victim_->host().disk.FlipBit(path, at, bit);
    }
  }
}

}  // namespace orbitmq::sim
