// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <utility>

#include "common/base/completion.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/headers/namesrv.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/config_reply.h"

namespace orbitmq::net {

struct RegisterBrokerReply {
  proto::RegisterBrokerResponseHeader header;
  std::string body;  // The ORDER_TOPIC_CONFIG table as JSON ({"table":{..}}), or empty.
};

// Annotates an error from a request that every NameServer supports. If the peer does not support the request,
// the address is probably a broker's, and the returned Status explains that.
Status AnnotateNamesrvError(const Endpoint& at, const Status& status);

// Requests to a NameServer. Calls complete like RpcClient::Call, except that an error code becomes a Status
// with that wire_code (TOPIC_NOT_EXIST is kNotFound). Threads: any; completions run on the RpcClient's loop.
// The client must outlive the stub.
class NamesrvStub final {
 public:
  explicit NamesrvStub(RpcClient& rpc) : rpc_(rpc) {}

  // The view of this one NameServer, which may be stale or incomplete. To find a broker, use RouteResolver.
  void GetRoute(const Endpoint& to, const std::string& topic, Duration timeout,
                Completion<proto::TopicRouteData> done);
  void GetClusterInfo(const Endpoint& to, Duration timeout, Completion<proto::ClusterInfo> done);

  // `body` is an encoded registration (proto::EncodeBody<RegisterBrokerBody> or the compressed form).
  // `header` must specify the body's format and CRC.
  void RegisterBroker(const Endpoint& to, const proto::RegisterBrokerRequestHeader& header, Bytes body,
                      Duration timeout, Completion<RegisterBrokerReply> done);
  void UnregisterBroker(const Endpoint& to, const proto::UnRegisterBrokerRequestHeader& header,
                        Duration timeout, Completion<Done> done);

  void PutKv(const Endpoint& to, const proto::PutKVConfigRequestHeader& header, Duration timeout,
             Completion<Done> done);
  void DeleteKv(const Endpoint& to, const proto::DeleteKVConfigRequestHeader& header, Duration timeout,
                Completion<Done> done);
  void DeleteTopic(const Endpoint& to, const proto::DeleteTopicFromNamesrvRequestHeader& header,
                   Duration timeout, Completion<Done> done);

  // Both functions return the number of changed topics.
  void WipeWritePerm(const Endpoint& to, const std::string& broker, Duration timeout,
                     Completion<int32_t> done);
  void AddWritePerm(const Endpoint& to, const std::string& broker, Duration timeout,
                    Completion<int32_t> done);
  // Returns the text of a properties file.
  void GetConfig(const Endpoint& to, Duration timeout, Completion<std::string> done);
  // Returns the server's remark on the change, which is usually empty.
  void UpdateConfig(const Endpoint& to, const std::string& properties, Duration timeout,
                    Completion<ConfigReply> done);

 private:
  RpcClient& rpc_;
};

}  // namespace orbitmq::net
