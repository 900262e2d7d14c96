// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/resend_history.h"
#include "broker/clients/client_table.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/quota/quota_ledger.h"
#include "broker/stats/broker_stats.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Lists and counts a group's dead letters (900224, 900261), copies them to a retry topic that the group reads
// (900223), and records that they are discarded (900260).
//
// Threads: the admin executor; the store's completions send the response to a resend.
// Invariant: a resend or discard is decided only while all earlier ones are dispatched, so ResendHistory sees
// them.
class DeadLetterAdmin final {
 public:
  struct Dependencies {
    const Clock& clock;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    TopicTable& topics;
    GroupTable& groups;
    ConsumerOffsets& offsets;
    const ClientTable& clients;
    store::MessageStore& store;
    BrokerStats& stats;
    QuotaLedger& quotas;
  };
  explicit DeadLetterAdmin(Dependencies deps) : deps_(deps), history_(deps.store) {}

  void List(net::ServerRequest request);
  void Count(net::ServerRequest request);
  void ResendOrDiscard(net::ServerRequest request);

 private:
  struct Batch;
  bool EarlierCopiesAreDispatched();
  Result<DeadLetterHandling> LastHandling(const MessageView& dead_letter, const std::string& group);
  // These three return kBusy if the request must be repeated.
  Status Prepare(Batch& batch, size_t index);
  Result<store::AppendRequest> BuildCopy(const Batch& batch, const MessageView& dead_letter,
                                         int64_t resent_ms);
  Status CreateRetryTopic(const Batch& batch, const std::string& name);
  Result<store::AppendRequest> BuildDiscard(const Batch& batch, const MessageView& dead_letter,
                                            int64_t discarded_ms) const;
  Result<std::string> ChooseRetryTopic(const Batch& batch, const MessageView& dead_letter) const;
  // Whether the group has consumed `topic`, but not the retry topic that every push consumer reads.
  bool HasPulledOnly(const std::string& group, const std::string& topic) const;
  void AppendCopies(Batch prepared);

  Dependencies deps_;
  ResendHistory history_;
  std::optional<uint64_t> generation_;  // Of the log that `copies_end_` refers to.
  std::atomic<bool> appending_{false};
  std::atomic<int64_t> copies_end_{0};  // A log offset. Belongs to the store's completions while appending_.
};

}  // namespace orbitmq::broker
