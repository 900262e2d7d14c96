// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/clients/client_table.h"
#include "broker/clients/queue_claims.h"
#include "broker/config/broker_options.h"
#include "broker/elected_durability/offset_journal.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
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
  explicit OffsetHandler(Dependencies deps) : deps_(deps) {}

  void Query(net::ServerRequest request);
  void Update(net::ServerRequest request);
  void SearchByTime(net::ServerRequest request);
  void GetMaxOffset(net::ServerRequest request);
  void GetMinOffset(net::ServerRequest request);
  void EarliestStoreTime(net::ServerRequest request);

 private:
  using CommitHeader = proto::UpdateConsumerOffsetRequestHeader;
  using QueryHeader = proto::QueryConsumerOffsetRequestHeader;
  // Whether the queue's first message is too old for a new group to start there. Blocks.
  bool HasOldHistory(const QueueKey& queue) const;
  // Responds with the group's offset. If it has none, `from_first` selects the start of the queue instead of
  // QUERY_NOT_FOUND.
  void ReplyToQuery(net::ServerRequest request, const QueryHeader& header, bool from_first,
                    net::Response response);
  void ReplyWithOffset(net::ServerRequest request, const OffsetKey& key, int64_t offset,
                       net::Response response);
  Status Commit(const net::ServerRequest& request, const CommitHeader& header);
  void ReplyToCommit(net::ServerRequest request, const OffsetKey& key, const Status& committed);

  Dependencies deps_;
};

}  // namespace orbitmq::broker
