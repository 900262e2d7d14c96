// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "orbitmq/result.h"
#include "store/api/message_store.h"
#include "test/sim/sim_disk.h"

namespace orbitmq::sim {

// A commit log record, or one message of a packed batch, parsed from the segment files independently of the
// store's code.
struct ImageRecord {
  int64_t log_offset = 0;
  int64_t record_offset = 0;  // Differs from `log_offset` only in a packed batch.
  int32_t bytes = 0;          // Of the whole record.
  QueueKey queue;
  int64_t queue_offset = 0;
  int32_t reconsume_times = 0;
  std::optional<uint32_t> number;  // The message number, if the body is an intact MakeBody result.
  std::string unique_key;
  std::vector<std::string> keys;
  std::string tag;
  int64_t store_ms = 0;
};

struct ImageQueue {
  int64_t min = 0;
  int64_t max = 0;
  std::vector<store::QueueUnit> units;  // Starting at `min`.
};

// The contents of a stopped broker's disk: the raw log, and the state of a store recovered from it. The image
// is built from a copy of the disk in a separate simulation, so it does not affect the broker.
struct StoreImage {
  std::string broker;

  std::vector<ImageRecord> records;  // In log order.
  // Records that a slave truncated from its log and saved. They may also appear in `records`.
  std::vector<ImageRecord> truncated;
  int64_t log_begin = 0;
  int64_t log_end = 0;  // After the last complete record and any filler that follows it.

  Status opened;  // The result of opening the store. On failure, the fields below are empty.
  store::Watermarks watermarks;
  // The first non-zero byte past the end of the log, or -1. Recovery must have cleared all such bytes.
  int64_t garbage_offset = -1;
  std::map<QueueKey, ImageQueue> queues;
  // Indexes into `records` of the records that the key index does not find by message id or by first key.
  std::vector<size_t> missing_in_index;
  // Indexes into `records` of the records that ReadAt does not return correctly.
  std::vector<size_t> unreadable;

  // consumerOffset.json: group to topic to queue to offset.
  std::map<std::string, std::map<QueueKey, int64_t>> committed;
};

struct ImageOptions {
  std::string broker;
  store::StoreOptions store;
  std::string config_dir;
  uint64_t seed = 0;  // The seed that generated the message bodies.
  // No checksum covers properties, so the last records may be torn in a way that only the store detects. If
  // set, records that recovery truncates are removed from the image. The checkers still detect the loss of an
  // acknowledged record.
  bool power_lost = false;
};

StoreImage TakeStoreImage(const SimDisk& disk, const ImageOptions& options);

}  // namespace orbitmq::sim
