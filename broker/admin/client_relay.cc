// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/client_relay.h"

#include <utility>

#include "broker/message/record_resolver.h"
#include "common/base/mutex.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;

constexpr Duration kRelayTimeout = std::chrono::seconds(10);
constexpr Duration kStatusTimeout = std::chrono::seconds(5);

// Copies the fields of the administrator's request, except for the signature.
proto::Command CopyFields(const proto::CommandView& from) {
  proto::Command command;
  command.code = from.code;
  for (const auto& [key, value] : from.ext) {
    if (!net::IsSignatureField(key)) command.ext.Set(key, std::string(value));
  }
  return command;
}

}  // namespace

void ClientRelay::Relay(net::ServerRequest request, const std::string& group, const std::string& client_id,
                        proto::Command command) {
  const auto member = deps_.clients.FindMember(group, client_id);
  if (!member) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("The Consumer <", group, "> <", client_id, "> not online"));
  }
  // Release the frame so that requests to an unresponsive consumer do not exhaust the request memory budget.
  request.ReleaseFrame();
  member->peer->Call(
      std::move(command), kRelayTimeout,
      [request = std::move(request), group, client_id](Result<proto::Command> reply) mutable {
        if (reply.ok()) {
          net::Response response;
          response.code = reply->code;
          response.remark = std::move(reply->remark);
          response.ext = std::move(reply->ext);
          response.body = std::move(reply->body);
          return request.Reply(std::move(response));
        }
        const bool timed_out =
            reply.status().code() == StatusCode::kTimeout || reply.status().code() == StatusCode::kUnknown;
        ReplyError(request, timed_out ? ResponseCode::kConsumeMsgTimeout : ResponseCode::kSystemError,
                   StrCat("consumer <", group, "> <", client_id, ">: ", reply.status().text()));
      });
}

void ClientRelay::RunningInfo(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetConsumerRunningInfoRequestHeader>(request);
  if (!header) return;
  proto::Command command = CopyFields(request.command());
  Relay(std::move(request), header->consumer_group, header->client_id, std::move(command));
}

void ClientRelay::ConsumeDirectly(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::ConsumeMessageDirectlyResultRequestHeader>(request);
  if (!header) return;
  const auto id = DecodeOffsetMessageId(header->msg_id);
  if (!id.ok()) return ReplyBadRequest(request, id.status());
  const auto remark = [msg_id = header->msg_id](std::string_view why) {
    return StrCat("no message ", msg_id, ": ", why);
  };
  auto relay = [this, header = *header, remark, command = CopyFields(request.command())](
                   net::ServerRequest resolved, StoredMessage record) mutable {
    if (!MatchesId(record.view, header.msg_id) || !MatchesTopic(record.view, header.topic))
      return ReplyError(resolved, ResponseCode::kSystemError, remark(kPositionReusedText));
    if (const std::string_view hidden = WhyHidden(record.view, header.topic, deps_.store); !hidden.empty())
      return ReplyError(resolved, ResponseCode::kSystemError, remark(hidden));
    command.ext.Set("brokerName", deps_.identity.name);
    if (const TopicRef topic = deps_.topics.Find(header.topic)) {
      command.ext.Set("topicSysFlag", StrCat(topic->config.topic_sys_flag));
    }
    if (const GroupRef group = deps_.groups.Find(header.consumer_group)) {
      command.ext.Set("groupSysFlag", StrCat(group->group_sys_flag));
    }
    command.body.push_back(std::move(record.record));
    Relay(std::move(resolved), header.consumer_group, header.client_id, std::move(command));
  };
  RecordResolver(deps_.store)
      .Resolve(std::move(request), {id->log_offset, remark(kNoRecordText), header->consumer_group},
               {header->topic}, std::move(relay));
}

namespace {

// Collects the responses of several consumers, and replies when the last one arrives.
class ConsumerStatusCollector final {
 public:
  ConsumerStatusCollector(net::ServerRequest request, size_t responses_left)
      : request_(std::move(request)), responses_left_(responses_left) {}
  void Add(const std::string& client_id, const Result<proto::Command>& reply) {
    MutexLock lock(mutex_);
    if (reply.ok() && reply->code == ResponseCode::kSuccess) {
      auto status = proto::DecodeBody<proto::GetConsumerStatusBody>(reply->JoinedBody().view());
      if (status.ok()) body_.consumer_table[client_id] = std::move(status->message_queue_table);
    }
    if (--responses_left_ == 0) ReplyBody(request_, proto::EncodeBody(body_));
  }

 private:
  Mutex mutex_;
  net::ServerRequest request_ ORBITMQ_GUARDED_BY(mutex_);
  size_t responses_left_ ORBITMQ_GUARDED_BY(mutex_);
  proto::GetConsumerStatusBody body_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace

void ClientRelay::ConsumerStatus(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetConsumerStatusRequestHeader>(request);
  if (!header) return;
  std::vector<ClientEntry> targets;
  if (const auto details = deps_.clients.Details(header->group)) {
    for (const ClientEntry& client : details->members) {
      if (header->client_addr.empty() || header->client_addr == client.client_id) targets.push_back(client);
    }
  }
  if (targets.empty()) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("No Any Consumer online in the consumer group: [", header->group, "]"));
  }
  proto::GetConsumerStatusRequestHeader query;
  query.topic = header->topic;
  query.group = header->group;
  request.ReleaseFrame();  // See Relay.
  auto collector = std::make_shared<ConsumerStatusCollector>(std::move(request), targets.size());
  for (const ClientEntry& client : targets) {
    client.peer->Call(
        proto::MakeRequest(proto::RequestCode::kGetConsumerStatusFromClient, query), kStatusTimeout,
        [collector, id = client.client_id](Result<proto::Command> reply) { collector->Add(id, reply); });
  }
}

}  // namespace orbitmq::broker
