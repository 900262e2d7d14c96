// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "broker/clients/queue_locks.h"
#include "broker/clients/requesters.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/message/deduplicator.h"
#include "broker/message/put_hooks.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/requests/light_queue_admission.h"
#include "broker/stats/broker_stats.h"
#include "common/env/format_level.h"
#include "common/limits/limit_registry.h"
#include "common/message/message_id.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Handles SEND_MESSAGE (10), SEND_MESSAGE_V2 (310) and SEND_BATCH_MESSAGE (320).
//
// Threads: Handle on any executor, normally the connection's io executor; it never blocks. The response is
// sent from a store executor once the message has reached the requested durability. The checks, their order,
// and the response codes and remarks follow Apache's SendMessageProcessor, because clients use the code to
// decide whether to retry; test/broker/requests/send_handler_test.cc verifies all of these.
class SendHandler final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    TopicTable& topics;
    GroupTable& groups;
    const QueueLocks& locks;
    Requesters& requesters;
    store::MessageStore& store;
    BrokerStats& stats;
    LimitRegistry& limits;
    const FormatLevel& format_level;
    PutContext put;
    Executor& dedup_executor;  // May block. Must be stopped before the handler is destroyed.
  };
  explicit SendHandler(Dependencies deps);

  void Handle(net::ServerRequest request);

 private:
  using Header = proto::SendMessageRequestHeaderView;
  struct PendingResponse;  // The state needed to respond when the append completes.

  std::optional<PutRejection> CheckSend(const Header& header, const net::ServerRequest& request,
                                        const BrokerOptions& options) const;
  std::optional<PutRejection> CheckAppendShare(std::string_view user, size_t bytes) const;
  Result<TopicRef> FindOrCreateTopic(const Header& header, Holder producer) const;
  Status RecordRequest(const net::ServerRequest& request, const Header& header) const;
  // Checks the limit on open transactions for a message that has passed the hooks.
  std::optional<PutRejection> AdmitTransaction(const PutMessage& message, Holder producer) const;
  void RouteAndAppend(net::ServerRequest request, const Header& header, TopicRef topic,
                      std::shared_ptr<const BrokerOptions> options);
  std::optional<PutRejection> RedirectRetry(const Header& header, const net::ServerRequest& request,
                                            PutMessage& message, TopicRef& topic) const;
  PutMessage MessageOf(const Header& header, const net::ServerRequest& request) const;
  std::string StoredProperties(std::string_view producer_properties, const SystemProperties& system,
                               std::string_view unique_key, const BrokerOptions& options) const;
  std::optional<PutRejection> Encode(PutMessage& message, const Header& header, Holder producer,
                                     PendingResponse& pending, store::AppendRequest& append) const;
  std::optional<PutRejection> EncodeBatch(PutMessage& message, PendingResponse& pending, RecordDraft& draft,
                                          LightQueueAdmission::Names& new_queues) const;
  bool TakesPackedBatches(const PendingResponse& pending) const;
  void Append(net::ServerRequest request, store::AppendRequest append, PendingResponse pending);
  void OnAppended(net::ServerRequest& request, store::AppendResult result, PendingResponse& pending);
  void ReplyStored(net::ServerRequest& request, const store::AppendReceipt& receipt,
                   PendingResponse& pending);
  void Reject(net::ServerRequest& request, PutRejection rejection, Reason reason = Reason::kNone) const;
  QueueId RandomQueue(int32_t queues);

  Dependencies deps_;
  Deduplicator deduplicator_;
  LightQueueAdmission light_queues_;
  UniqueIdGenerator unique_ids_;
  std::atomic<uint64_t> queue_seed_;
  std::string cluster_property_;  // The encoded CLUSTER property, added to every message.
};

// Maps an append status to Apache's response code and remark; code 0 for OK.
PutRejection RejectionOf(const Status& status, int32_t message_bytes_max);

}  // namespace orbitmq::broker
