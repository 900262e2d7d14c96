// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <vector>

#include "tools/mqstore/findings.h"
#include "tools/mqstore/log_walk.h"
#include "tools/mqstore/store_directory.h"

namespace orbitmq::tools {

// The results of the check, and the data that a repair needs.
struct VerifyResult {
  int64_t records = 0;
  int64_t messages = 0;  // More than `records` if there are batches.
  int64_t queues = 0;
  int64_t queue_entries = 0;
  int64_t index_entries = 0;
  LogOffset log_begin;
  LogOffset log_end;
  std::vector<QueueKey> queues_in_log;  // The queues that have messages in the log.
  // In log order. A torn tail, if any, is the last element.
  std::vector<LogWalk::Corruption> log_corruption;
  std::vector<store::StoreOptions::RemovedQueueEnd> removed_queue_ends;
  bool wrong_record_crc = false;  // In a record that is not part of log_corruption.
  bool crashed = false;
  // The newest catalog of tiered storage is unreadable, and no older one reaches the start of the log.
  bool catalog_lost = false;
  Findings findings;
};

// Checks an entire store without changing it: the log's records, the queues and index against the log, the
// checkpoints and the JSON files. Corruption is reported as findings; an error means that the disk could not
// be read.
Result<VerifyResult> VerifyStore(StoreDirectory& store);

// How far the log is known to have been flushed; 0 if the store has no valid flush mark.
Result<LogOffset> FlushedOffsetOf(StoreDirectory& store);

// The last steps of VerifyStore: the checkpoints, and the files in config/.
struct LogSummary {
  LogOffset begin;
  LogOffset end;
  LogOffset flushed;  // From FlushedOffsetOf.
  int64_t newest_store_time_ms = 0;
  const std::map<QueueKey, QueueOffset>& queue_ends;
};
void CheckCheckpoints(StoreDirectory& store, const LogSummary& summary, Findings& findings);
void CheckConfig(StoreDirectory& store, const LogSummary& summary, Findings& findings);
// Reports what Apache's broker has left that prevents OrbitMQ's from starting.
Status CheckContentIsSupported(StoreDirectory& store, Findings& findings);

}  // namespace orbitmq::tools
