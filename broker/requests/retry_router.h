// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <optional>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/message/put_hooks.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/quota/quota_ledger.h"
#include "broker/stats/broker_stats.h"
#include "common/message/consume_failure.h"
#include "common/message/message_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Handles CONSUMER_SEND_MSG_BACK (36): a consumer sends back a message that it failed to process. The message
// goes to the group's retry topic after a delay (level 3 for the first retry and one level higher for each
// further one, unless the consumer specifies a level or the group has its own retry policy). After the last
// retry, or if the group has no retry queues, it goes to the group's dead-letter queue instead. The copy
// counts against the user's send quota. Threads: Handle on a read executor (it reads the message from the
// log); the store's completion sends the response. Invariant: every stored message can be sent back, however
// large its properties are. If the retry properties do not fit, the router first removes informational
// properties added by brokers. If that is not enough, the message goes directly to the dead-letter queue.
class RetryRouter final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    TopicTable& topics;
    GroupTable& groups;
    const ConsumerOffsets& offsets;
    store::MessageStore& store;
    BrokerStats& stats;
    QuotaLedger& quotas;
    PutContext put;
  };
  explicit RetryRouter(Dependencies deps);

  void Handle(net::ServerRequest request);

 private:
  using Header = proto::ConsumerSendMsgBackRequestHeader;
  // Where the message goes.
  struct Destination {
    TopicRef topic;
    QueueId queue_id = 0;
    int32_t delay_level = 0;              // 0 sends it directly to the dead-letter queue.
    std::optional<Millis> exact_delay{};  // If possible, a timer with this delay replaces the level.
  };
  Result<Destination> Route(const net::ServerRequest& request, const Header& header,
                            const MessageView& message, const proto::SubscriptionGroupConfig& group);
  Result<Destination> DeadLetterDestination(std::string_view group, Holder consumer);
  // Builds the message to store for `destination`, applying its delay level if it has one.
  std::optional<PutRejection> BuildRetryMessage(const MessageView& message, std::string_view group,
                                                const ConsumeFailure& failure, const Destination& destination,
                                                PutMessage& put) const;
  void Resend(net::ServerRequest request, const Header& header, const MessageView& message,
              Destination destination);

  Dependencies deps_;
  std::atomic<uint64_t> queue_seed_;
};

}  // namespace orbitmq::broker
