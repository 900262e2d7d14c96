// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/message/message_codec.h"
#include "orbitmq/result.h"
#include "orbitmq/time.h"
#include "store/api/limits.h"

namespace orbitmq::store {

enum class FlushMode : uint8_t { kAsync, kSync };

// Parses deleteWhen ("04;16") into hours of the day. kInvalidArgument names the invalid entry.
Result<std::vector<int>> ParseDeleteHours(std::string_view text);

// When old segments are deleted. These StoreOptions may change while the store runs.
struct RetentionRules {
  Duration retention{};
  std::vector<int> delete_hours;
  double disk_ratio_max = 0;
  int64_t retention_bytes = 0;
  bool delete_unexpired = false;
  bool keep_unread = false;
  Duration clock_jump_delay{};
  bool operator==(const RetentionRules&) const = default;
};

// Names in comments are Apache's broker.conf keys; the broker fills this from its option table.
struct StoreOptions {
  std::string root;            // storePathRootDir
  std::string commit_log_dir;  // storePathCommitLog; empty = root/commitlog
  // Open the store even if segments are missing. Otherwise Open fails.
  bool accept_missing_log = false;
  FlushMode flush_mode = FlushMode::kAsync;                  // flushDiskType
  int64_t segment_bytes = int64_t{1} << 30;                  // mappedFileSizeCommitLog
  int64_t queue_file_units = 300000;                         // mappedFileSizeConsumeQueue / 20
  int32_t index_slots = 5'000'000;                           // maxHashSlotNum
  int32_t index_entries = 20'000'000;                        // maxIndexNum
  bool index_enabled = true;                                 // messageIndexEnable
  RecordCrc record_crc = RecordCrc::kWhole;                  // enabledAppendPropCRC; drafts must match
  Duration flush_interval = std::chrono::milliseconds(500);  // flushIntervalCommitLog (async)
  Duration sync_flush_timeout = std::chrono::seconds(5);     // syncFlushTimeout
  // waitTimeMillsInSendQueue: new appends are rejected once the oldest queued append has waited longer. The
  // limit is up to ten times higher while the queue has spare capacity (see AppendQueue).
  Duration append_queue_age_max = std::chrono::milliseconds(200);
  int64_t append_queue_bytes_max = int64_t{64} << 20;  // maxAppendQueueBytes
  // Writes pause while queues and index lag the log by more than this.
  int64_t dispatch_behind_bytes_max = static_cast<int64_t>(limits::kDispatchBehindBytesMax);
  Duration retention = std::chrono::hours(72);  // fileReservedTime
  int64_t retention_bytes = 0;                  // retentionBytes, for segments; 0 = no limit
  std::string delete_when = "04";               // deleteWhen, hours "04;16"
  double disk_ratio_max = 0.75;     // diskMaxUsedSpaceRatio: delete expired files above it, at any hour
  double disk_ratio_reject = 0.90;  // diskSpaceWarningLevelRatio: reject writes above it
  double disk_ratio_force = 0.85;   // diskSpaceCleanForciblyRatio: delete the oldest even if not expired
  bool delete_unexpired = false;    // cleanFileForciblyEnable: allows the deletion above disk_ratio_force
  // diskRatioBaseBytes: the three ratios refer to DiskSpace::Last of this size.
  int64_t disk_ratio_base_bytes = 0;
  // Without delete_unexpired, lower the three limits as far as needed to leave room for the copies of a
  // segment's pending messages.
  bool keep_room_for_copies = false;
  // Expired segments obey MessageStore::SetUnreadHold, and are all kept until its first call.
  bool keep_unread = false;
  bool close_old_segments = false;  // A leader ends the active segment when its first message expires.
  Duration clock_jump_delay{};      // clockJumpDelay; see MessageStore::ExpiryTime.
  // Delete no segment before TopicRetention::Start, and none for its age before ConfirmTimes.
  bool await_topic_retention = false;
  // Records within this distance of the log's end are returned by reference, without a copy. They were just
  // written, so they are in the page cache.
  int64_t reference_bytes = int64_t{256} << 20;
  bool remove_expired_light_queues = false;                 // removeExpiredLmqFiles
  Duration queue_flush_interval = std::chrono::seconds(1);  // flushIntervalConsumeQueue
  Duration checkpoint_interval = std::chrono::seconds(5);   // Bounds the recovery scan.
  Duration clean_interval = std::chrono::seconds(10);       // cleanResourceInterval
  // Replication (message_store.h, store/replication.h). Only AppendReplica writes a follower's log.
  bool follower = false;                               // brokerRole SLAVE
  bool needs_confirmation = false;                     // enableControllerMode: see ReplicatedLog::Confirm
  int32_t in_sync_replicas = 1;                        // inSyncReplicas, including this store
  int32_t in_sync_replicas_min = 1;                    // minInSyncReplicas
  bool in_sync_replicas_adapt = false;                 // enableAutoInSyncReplicas
  Duration replica_timeout = std::chrono::seconds(3);  // slaveTimeout
  std::vector<Duration> delay_levels;       // messageDelayLevel; for delivery times in the schedule topic
  int64_t batch_queue_file_units = 300000;  // mapperFileSizeBatchConsumeQueue / 46
  // Whether a topic has queue.type=BatchCQ. Recovery and dispatch call it for each new queue. Null = no batch
  // topics.
  std::function<bool(std::string_view topic)> is_batch_topic{};
  // For mqstore repair: the queues whose last record it has removed. They must not reuse its offset, which a
  // consumer may have passed.
  struct RemovedQueueEnd {
    QueueKey queue;
    QueueOffset end;
    LogOffset record;
  };
  std::vector<RemovedQueueEnd> removed_queue_ends{};
  // enableLmq. It may become true while the store runs, and must then stay true. Called on any thread.
  std::function<bool()> has_light_queues = [] { return false; };
};

}  // namespace orbitmq::store
