// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/elected_durability/ack_gate.h"
#include "broker/elected_durability/metadata_log.h"
#include "broker/elected_durability/offset_journal.h"
#include "broker/elected_durability/topic_commands.h"

namespace orbitmq::broker {

// The components that make offsets and metadata survive a failover by writing them to the replicated log
// (decisions 0111, 0112). Exists only in controller mode.
//
// Threads: the loop, except where noted. It outlives the store, whose completions call it.
struct DurableState final {
  struct Dependencies {
    Env& env;
    Executor& loop;
    Executor& worker;  // May block.
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    store::MessageStore& store;
    const TableList& tables;
    ConsumerOffsets& offsets;
    FormatLevel& format_level;
  };
  explicit DurableState(const Dependencies& deps);

  // Called when a message has been dispatched to its queue. Threads: any.
  void Arrived(const store::Arrival& arrival);
  // Stops writing to the log. Call it after the master services have stopped.
  void EndWriting();

  OffsetJournal journal;
  MetadataLog metadata;
  TopicCommands topic_commands;
  AckGate ack_gate;
};

}  // namespace orbitmq::broker
