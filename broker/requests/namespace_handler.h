// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/metadata/topic_table.h"
#include "common/env/format_level.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Handles CLAIM_TOPIC, which gives a topic to a gRPC namespace unless one has it already (decision 0200).
//
// Threads: the admin executor, which serializes claims with each other and with an operator's changes.
class NamespaceHandler final {
 public:
  NamespaceHandler(Logger& log, TopicTable& topics, const FormatLevel& format_level)
      : log_(log), topics_(topics), format_level_(format_level) {}

  void Claim(net::ServerRequest request);

 private:
  Result<TopicRef> FindOrCreate(const proto::ClaimTopicRequestHeader& claim,
                                const net::ServerRequest& request);

  Logger& log_;
  TopicTable& topics_;
  const FormatLevel& format_level_;
};

}  // namespace orbitmq::broker
