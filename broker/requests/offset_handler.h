// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>

#include "broker/clients/client_table.h"
#include "broker/clients/queue_claims.h"
#include "broker/config/broker_options.h"
#include "broker/elected_durability/offset_journal.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/requests/first_offsets.h"
#include "broker/service/read_pool.h"
#include "common/base/clock.h"
#include "common/limits/shared_limit.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Handles client requests for group offsets (14 query, 15 commit) and queue offsets (29 to 32: by time,
// maximum, minimum, earliest store time). Threads: any; requests that read files run on the read executors.
class OffsetHandler final {
 public:
  struct Dependencies {
    const SnapshotCell<BrokerOptions>& options;
    const TopicTable& topics;
    GroupTable& groups;
    ConsumerOffsets& offsets;
    const ClientTable& clients;
    QueueClaims& claims;
    store::MessageStore& store;
    const Clock& clock;
    ReadPool& read_pool;
    SharedLimit& queued_limit;         // Of the requests that wait in `read_pool`.
    OffsetJournal* journal = nullptr;  // Null without a controller.
  };
  explicit OffsetHandler(Dependencies deps)
      : deps_(deps),
        starts_{deps.clock, deps.topics, deps.groups, deps.offsets},
        first_offsets_({starts_, deps.offsets, deps.store, deps.journal}) {}

  void Query(net::ServerRequest request);
  void Update(net::ServerRequest request);
  void SearchByTime(net::ServerRequest request);
  void GetMaxOffset(net::ServerRequest request);
  void GetMinOffset(net::ServerRequest request);
  void EarliestStoreTime(net::ServerRequest request);
  FirstOffsets& first_offsets() { return first_offsets_; }

 private:
  using CommitHeader = proto::UpdateConsumerOffsetRequestHeader;
  using QueryHeader = proto::QueryConsumerOffsetRequestHeader;
  struct PendingQuery {
    net::ServerRequest request;
    QueryHeader header;
    net::Response response{};
    store::OffsetRange deleted{};  // See DeletedBeforeFirstRead.

    OffsetKey key() const { return {header.consumer_group, header.topic, header.queue_id}; }
  };
  // What a consumer does if its group has no offset.
  enum class Fallback : uint8_t { kEnd, kOther, kUnknown };
  Fallback FallbackOf(const QueryHeader& header) const;
  // Chooses the start of a group that has no offset, and responds.
  void ChooseStart(PendingQuery query);
  void ChooseStartSince(PendingQuery query, WallTime since);
  // Responds with the group's offset if it has one by now, otherwise with `start`.
  void ReplyWithStart(PendingQuery query, FirstOffsets::Start start);
  void ReplyWithOffset(net::ServerRequest request, const OffsetKey& key, int64_t offset,
                       net::Response response);
  bool ContradictsReset(const CommitHeader& header) const;
  Status Commit(const net::ServerRequest& request, const CommitHeader& header);
  void ReplyToCommit(net::ServerRequest request, const OffsetKey& key, const Status& committed);

  Dependencies deps_;
  const GroupStarts starts_;
  FirstOffsets first_offsets_;
};

}  // namespace orbitmq::broker
