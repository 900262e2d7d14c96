// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "broker/clients/queue_locks.h"
#include "broker/clients/requesters.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/message/deduplicator.h"
#include "broker/message/put_hooks.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/requests/light_queue_admission.h"
#include "broker/requests/mixed_batch.h"
#include "broker/requests/send_rejections.h"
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
  // The state needed to respond when the append completes.
  struct PendingResponse {
    QueueId queue_id = 0;  // Returned to the producer. A delayed message is stored in another queue.
    TopicRef topic;        // For statistics.
    std::string unique_key;
    int64_t due_ms = 0;  // Delivery time of a timer message.
    MonoTime began;
    BrokerStats::Stored stored;
    std::shared_ptr<const BrokerOptions> options;
    bool has_client_key = false;  // Whether the producer supplied unique_key.
    bool as_singles = false;      // See SendMessageRequestHeader::orbitmq_as_singles.
    size_t inner_count = 0;       // Number of messages in an inner batch.
    Deduplicator::Originals originals{};
  };

  std::optional<PutRejection> CheckSend(const Header& header, const net::ServerRequest& request,
                                        const BrokerOptions& options) const;
  std::optional<PutRejection> CheckAppendShare(std::string_view user, size_t bytes) const;
  Result<TopicRef> FindOrCreateTopic(const Header& header, Holder producer) const;
  Status RecordRequest(const net::ServerRequest& request, const Header& header) const;
  // Runs `hooks`, and checks the limits that depend on their result.
  std::optional<PutRejection> Admit(PutMessage& message, std::span<const PutHook> hooks,
                                    const PendingResponse& pending, std::string_view sent_to,
                                    Holder producer) const;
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
  // Null unless the topic has a dedup.window.
  static TopicRef DeduplicatedTopicOf(const PendingResponse& pending);
  // Calls `done(store::AppendResult, Deduplicator::Originals)` on any thread.
  template <class Done>
  void Store(uint64_t client, TopicRef deduplicated, store::AppendRequest&& append, Done done) {
    if (deduplicated)
      return deduplicator_.Append({client, std::move(deduplicated), std::move(append), std::move(done)});
    append.done = [done = std::move(done)](store::AppendResult result) mutable {
      done(std::move(result), {});
    };
    deps_.store.Append(std::move(append));
  }
  void Append(net::ServerRequest request, store::AppendRequest append, PendingResponse pending);
  // `settings` has everything but a queue and a draft.
  void AppendMixed(net::ServerRequest request, const PutMessage& batch, const store::AppendRequest& settings,
                   PendingResponse pending);
  std::optional<PutRejection> EncodeMixed(const PutMessage& batch, const PendingResponse& pending,
                                          const net::ServerRequest& request, MixedBatch& mixed) const;
  void RejectAppend(net::ServerRequest& request, const Status& error);
  void CountStored(const store::AppendReceipt& receipt, const Deduplicator::Originals& originals,
                   BrokerStats::Stored stored, const PendingResponse& pending);
  static void Reply(net::ServerRequest& request, proto::SendMessageResponseHeader header,
                    PendingResponse& pending);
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

}  // namespace orbitmq::broker
