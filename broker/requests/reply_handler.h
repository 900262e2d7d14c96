// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

#include "broker/clients/requesters.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/topic_table.h"
#include "broker/stats/broker_stats.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Handles SEND_REPLY_MESSAGE (324) and SEND_REPLY_MESSAGE_V2 (325): forwards a responder's reply to the
// requester's connection (326), and stores a copy in the reply topic for later inspection.
//
// Threads: Handle on any executor; it never blocks.
// Invariants:
//   1. The responder gets SUCCESS only if the requester has confirmed the reply. As in Apache's broker,
//      storing the copy does not affect the result (test/broker/requests/reply_handler_test.cc).
//   2. An unresponsive requester ties up no thread, and no more than its share of the reply memory budget.
class ReplyHandler final {
 public:
  struct Dependencies {
    const Clock& clock;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    TopicTable& topics;
    const Requesters& requesters;
    store::LogAppender& log;
    BrokerStats& stats;
    SharedLimit& unconfirmed_limit;
  };
  explicit ReplyHandler(Dependencies deps) : deps_(deps) {}

  void Handle(net::ServerRequest request);

 private:
  using Header = proto::SendMessageRequestHeaderView;
  struct PendingResponse;

  void Forward(const Header& header, const std::shared_ptr<PendingResponse>& pending);
  proto::Command BuildPush(const Header& header, const net::ServerRequest& request) const;
  void StoreCopy(const Header& header, const BrokerOptions& options,
                 const std::shared_ptr<PendingResponse>& pending);

  Dependencies deps_;
};

}  // namespace orbitmq::broker
