// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "orbitmq/message_queue.h"
#include "remoting/protocol/field_table.h"
#include "remoting/stubs/broker_stub.h"
#include "tools/admin/client/cluster.h"
#include "tools/admin/mirror/queue_page.h"

namespace orbitmq::tools {

// How far one source queue has been copied.
struct MirrorPosition {
  std::string topic{};
  std::string source_broker{};
  int32_t source_queue = 0;
  int32_t target_queue = 0;
  int64_t next = 0;                       // The first source offset that is not known to be copied.
  int64_t last_stored_ms = kNoStoreTime;  // StoreTimeAt the offset before it.
  int64_t scan_from = 0;                  // Copies from `next` on can only be at this target offset or later.
  int64_t trusted_from = 0;               // Copies before this target offset predate a rewind of the source.
  ORBITMQ_FIELDS(MirrorPosition, ORBITMQ_REQUIRED(topic), ORBITMQ_REQUIRED(source_broker),
                 ORBITMQ_REQUIRED(source_queue), ORBITMQ_REQUIRED(target_queue), ORBITMQ_REQUIRED(next),
                 ORBITMQ_REQUIRED(last_stored_ms), ORBITMQ_REQUIRED(scan_from),
                 ORBITMQ_REQUIRED(trusted_from))

  MessageQueue source() const { return {topic, source_broker, source_queue}; }
  // Whether the source's offsets still mean the same messages, given today's StoreTimeAt `next - 1`.
  bool Follows(int64_t stored_ms) const { return stored_ms == kNoStoreTime || stored_ms == last_stored_ms; }
};

// Whether the source queue is still the one that was copied, judging by a pull of the message before `next`.
bool IsSameSourceQueue(const MirrorPosition& position, const net::PullReply& before_next);

// The offsets that the mirror has set, or is about to set, for one group in one topic.
struct CarriedOffsets {
  std::map<int32_t, int64_t> offsets{};  // By target queue.
  // The last few before them, to which a broker can fall back in a crash.
  std::map<int32_t, std::vector<int64_t>> earlier{};
  bool local = false;  // The group consumes the topic at the target, and is left alone.
  ORBITMQ_FIELDS(CarriedOffsets, ORBITMQ_OPTIONAL(offsets), ORBITMQ_OPTIONAL(earlier),
                 ORBITMQ_OPTIONAL(local))
};

// Everything that a mirror remembers about one replica group of the target.
struct MirrorState {
  std::map<std::string, MirrorPosition> queues{};  // By MirrorQueueText of the source queue.
  std::map<std::string, CarriedOffsets> groups{};  // By "topic@group".
  // When the NameServers last listed each replica group of the source, in hours since the epoch.
  std::map<std::string, int64_t> source_hours{};
  ORBITMQ_FIELDS(MirrorState, ORBITMQ_OPTIONAL(queues), ORBITMQ_OPTIONAL(groups),
                 ORBITMQ_OPTIONAL(source_hours))
};

// A mirror's state topic on one master. It shares the commit log with the copies, so a failover that loses
// copies also loses the positions beyond them. A record counts only if it is stored at the offset that its
// writer expected, which makes each append a compare-and-swap on any broker.
// Threads: the thread of `cluster`. Every method blocks.
// Format: docs/internals/mirror.md "State"
class StateLog final {
 public:
  StateLog(Cluster& cluster, Endpoint master, std::string_view mirror);

  struct Tail {
    std::string owner{};   // The instance that wrote the last record; empty if it has released the lease.
    int64_t last_at = -1;  // That record's offset.
    MirrorState state{};   // Empty unless it was asked for.
    bool expired = false;  // There has been a state, but retention has deleted it.
  };
  enum class Extent : uint8_t { kOwner, kState };
  // Also prepares the next Append.
  Result<Tail> Read(Extent extent);
  Status CreateTopicIfMissing();

  // kFailedPrecondition if another record has been appended since this object's last Read or Append.
  Status Append(const std::string& owner, const MirrorState& state);
  // Makes the broker reject every copy that was sent under an earlier fence, and returns the new one.
  Result<int64_t> RaiseFence();
  // Waits until the last appended record can be read, and thus every message that was stored before it.
  Status AwaitVisible() { return AwaitLength(0, end_); }

  const Endpoint& master() const { return master_; }
  // Whether the broker knows the mirror's extensions. Valid after an Append.
  bool is_orbitmq() const { return is_orbitmq_; }

 private:
  Result<int64_t> Send(int32_t queue_id, std::string properties, std::string body);
  Status AwaitLength(int32_t queue_id, int64_t length);

  Cluster& cluster_;
  const Endpoint master_;
  const std::string topic_;
  int64_t end_ = 0;
  MirrorState written_;
  int32_t records_without_state_ = -1;  // Since `written_` was appended; negative if it was not.
  bool is_orbitmq_ = false;
};

}  // namespace orbitmq::tools
