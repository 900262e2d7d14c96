// SPDX-License-Identifier: Apache-2.0
#include "broker/standby/remote_escape_appender.h"

#include <utility>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "remoting/stubs/broker_stub.h"

namespace orbitmq::broker {

void RemoteEscapeAppender::Append(store::AppendRequest request) {
  if (!deps_.options.Get()->enable_remote_escape) {
    return request.done(Status(StatusCode::kFailedPrecondition,
                               "the master is down and enableRemoteEscape is false; delivery is postponed "
                               "until the master returns"));
  }
  std::string topic = request.queue.topic;
  deps_.routes.Find(
      std::move(topic), kRouteAge,
      lifetime_.Guard([this, request = std::move(request)](const Result<RouteRef>& route) mutable {
        if (!route.ok()) return request.done(route.status());
        Send((*route)->route, std::move(request));
      }));
}

void RemoteEscapeAppender::Send(const proto::TopicRouteData& route, store::AppendRequest request) {
  const std::vector<Target> targets = TargetsOf(route);
  if (targets.empty()) {
    return request.done(
        Status(StatusCode::kUnavailable,
               StrCat("no other replica group with a master has topic ", request.queue.topic)));
  }
  SendTo(targets[next_target_++ % targets.size()], std::move(request));
}

std::vector<RemoteEscapeAppender::Target> RemoteEscapeAppender::TargetsOf(
    const proto::TopicRouteData& data) const {
  std::vector<Target> targets;
  for (const proto::QueueData& queues : data.queue_datas) {
    if (queues.broker_name == deps_.identity.name || !perm::Writable(queues.perm)) continue;
    if (queues.write_queue_nums <= 0) continue;
    for (const proto::BrokerData& broker : data.broker_datas) {
      if (broker.broker_name != queues.broker_name) continue;
      const auto master = broker.broker_addrs.find(kMasterId);
      if (master == broker.broker_addrs.end()) continue;
      if (auto at = ParseEndpoint(master->second); at.ok()) {
        targets.push_back({*std::move(at), broker.broker_name, queues.write_queue_nums});
      }
    }
  }
  return targets;
}

void RemoteEscapeAppender::SendTo(const Target& target, store::AppendRequest request) {
  // The placeholder of the record CRC may contain separators, so a part of it would survive its removal.
  PatchRecord(request.draft.bytes.data(), {}, request.draft.crc);
  const auto message = DecodeMessage(request.draft.bytes, BodyCheck::kTrust);
  if (!message.ok()) return request.done(message.status().Annotate("decode the message to forward"));
  proto::SendMessageRequestHeader header;
  header.producer_group =
      StrCat("InnerProducerGroup_", deps_.identity.name, "_", deps_.options.Get()->broker_id);
  if (const auto group = FindProperty(message->properties, property::kProducerGroup)) {
    header.producer_group = *group;
  }
  header.topic = std::string(message->topic);
  header.default_topic = "TBW102";
  header.default_topic_queue_nums = target.queues;
  header.queue_id = -1;  // Let the other broker choose, because the route may be seconds old.
  header.sys_flag = WithTransactionType(message->sys_flag, TransactionType::kNone);
  header.born_timestamp = ToEpochMillis(message->born_time);
  header.flag = message->flag;
  header.reconsume_times = message->reconsume_times;
  // With these properties the other broker would delay the message again, wait for its commit, or acknowledge
  // it before it is durable.
  std::string properties(message->properties);
  for (const std::string_view name :
       {property::kDelayTimeLevel, property::kRealTopic, property::kRealQueueId,
        property::kTransactionPrepared, property::kCrc32, property::kWaitStoreMsgOk}) {
    RemoveProperty(properties, name);
  }
  header.properties = std::move(properties);
  BytesChain body;
  body.emplace_back(std::string(message->body));
  net::BrokerStub(deps_.rpc).Send(target.at, header, net::SendKind::kSingle, std::move(body), kTimeout,
                                  [done = std::move(request.done)](Result<net::SendReply> reply) mutable {
                                    if (!reply.ok()) return done(reply.status());
                                    done(store::AppendReceipt{});
                                  });
}

}  // namespace orbitmq::broker
