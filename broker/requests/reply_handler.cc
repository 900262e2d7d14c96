// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/reply_handler.h"

#include <string>
#include <string_view>
#include <utility>

#include "broker/message/admission.h"
#include "broker/message/put_message.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

// How long a requester may take to confirm a reply; as in Apache's broker.
constexpr Duration kReplyConfirmTimeout = std::chrono::seconds(10);
// Memory per unconfirmed reply, in addition to its body and properties.
constexpr size_t kReplyOverheadBytes = 1024;

}  // namespace

// Shared by the handler, the call to the requester and the append; sends the response when the last of them
// releases it. The call and the append write different members, so no lock is needed.
struct ReplyHandler::PendingResponse {
  explicit PendingResponse(net::ServerRequest from) : request(std::move(from)) {}
  PendingResponse(const PendingResponse&) = delete;
  PendingResponse& operator=(const PendingResponse&) = delete;
  ~PendingResponse() {
    proto::EncodeHeader(response_header, response.ext);
    request.Reply(std::move(response));
  }
  void Fail(int32_t code, std::string remark) { response = net::ErrorResponse(code, std::move(remark)); }

  net::ServerRequest request;
  net::Response response;
  proto::SendMessageResponseHeader response_header{
      .msg_id = "0"};  // Clients require an id even if no copy is stored.
  MemoryBudget::Units requester_budget;
  SharedLimit::Reservation total_budget;
};

void ReplyHandler::Handle(net::ServerRequest request) {
  const auto options = deps_.options.Get();
  const auto pending = std::make_shared<PendingResponse>(std::move(request));
  pending->response_header.msg_region = options->region_id;
  pending->response_header.trace_on = options->trace_on;
  const proto::CommandView& command = pending->request.command();
  const auto header = proto::DecodeHeader<Header>(command, proto::SendNameForm(command.code));
  if (!header.ok()) {
    return pending->Fail(proto::ResponseCode::kSystemError, std::string(header.status().text()));
  }
  if (const Status valid = CheckTopicName(header->topic); !valid.ok()) {
    return pending->Fail(proto::ResponseCode::kInvalidParameter, std::string(valid.text()));
  }
  // An empty body is legal: the Go client's CreateReplyMessage creates such replies.
  if (command.body.size() > static_cast<size_t>(options->max_message_size) ||
      header->properties.size() > kPropertiesBytesMax) {
    return pending->Fail(proto::ResponseCode::kMessageIllegal,
                         StrCat("the reply is too long: msg body length limit ", options->max_message_size,
                                "B, msg properties length limit 32KB."));
  }
  Forward(*header, pending);
  if (options->store_reply_message_enable) StoreCopy(*header, *options, pending);
  // Otherwise one unresponsive requester would stop the server from reading the responder's other replies.
  pending->request.ReleaseFrame();
}

void ReplyHandler::Forward(const Header& header, const std::shared_ptr<PendingResponse>& pending) {
  constexpr int32_t kFailed = proto::ResponseCode::kSystemError;
  const auto address = Requesters::AddressOf(header.properties);
  // The remark is Apache's.
  if (!address) return pending->Fail(kFailed, "reply message properties[REPLY_TO_CLIENT] is null");
  const auto found = deps_.requesters.Find(*address);
  if (!found.ok()) return pending->Fail(kFailed, std::string(found.status().text()));
  const std::shared_ptr<Requesters::Requester>& requester = *found;
  std::string name = StrCat("<", Printable(address->client_id), ">");
  const size_t bytes = pending->request.command().body.size() + header.properties.size() +
                       header.producer_group.size() + kReplyOverheadBytes;
  auto requester_budget = requester->unconfirmed_reply_budget.TryTake(bytes);
  if (!requester_budget) {
    return pending->Fail(proto::ResponseCode::kSystemBusy,
                         StrCat("too many replies are not yet confirmed by ", name, "; try again later"));
  }
  auto total_budget = deps_.unconfirmed_limit.Reserve({requester->peer->address(), requester->peer->user()},
                                                      static_cast<int64_t>(bytes));
  if (!total_budget.ok()) {
    // The limit's own text describes the requester, who may be another user.
    const LimitSpec& spec = deps_.unconfirmed_limit.spec();
    return pending->Fail(proto::ResponseCode::kSystemBusy,
                         StrCat("the limit ", spec.name, " is reached (", spec.option, "); ", spec.remedy));
  }
  pending->requester_budget = *std::move(requester_budget);
  pending->total_budget = *std::move(total_budget);
  requester->peer->Call(
      BuildPush(header, pending->request), kReplyConfirmTimeout,
      [pending, name = std::move(name)](Result<proto::Command> confirmation) {
        if (confirmation.ok() && confirmation->code == proto::ResponseCode::kSuccess) return;
        const std::string why =
            confirmation.ok() ? Printable(confirmation->remark) : std::string(confirmation.status().text());
        pending->Fail(kFailed, StrCat("the requester ", name, " did not confirm the reply: ", why));
      });
}

proto::Command ReplyHandler::BuildPush(const Header& header, const net::ServerRequest& request) const {
  proto::ReplyMessageRequestHeader push;
  push.producer_group = header.producer_group;
  push.topic = header.topic;
  push.default_topic = names::kAutoCreateTopic;
  push.default_topic_queue_nums = header.default_topic_queue_nums;
  push.queue_id = header.queue_id;
  push.sys_flag = header.sys_flag;
  push.born_timestamp = header.born_timestamp;
  push.flag = header.flag;
  push.reconsume_times = header.reconsume_times;
  push.unit_mode = header.unit_mode.value_or(false);
  push.born_host = request.peer()->remote_host().ToString();
  push.store_host = deps_.identity.store_host.ToString();
  push.store_timestamp = deps_.clock.WallMillis();
  push.properties = header.properties;
  SetProperty(push.properties, property::kPushReplyTime, StrCat(push.store_timestamp));
  proto::Command command = proto::MakeRequest(proto::RequestCode::kPushReplyMessageToClient, push);
  if (!request.command().body.empty()) command.body.push_back(Bytes::Copy(request.command().body));
  return command;
}

// A copy bypasses the checks and hooks of a send. It is therefore stored only in reply topics, and without
// the properties and flags that would dispatch it to other queues.
void ReplyHandler::StoreCopy(const Header& header, const BrokerOptions& options,
                             const std::shared_ptr<PendingResponse>& pending) {
  const net::ServerRequest& request = pending->request;
  if (request.command().body.empty() || !header.topic.ends_with(names::kReplyTopicSuffix)) return;
  TopicRef topic = deps_.topics.Find(header.topic);
  if (topic == nullptr || !deps_.topics.IsDurable(*topic)) return;
  PutMessage message;
  message.topic = header.topic;
  if (header.queue_id > 0 && header.queue_id < ReadWriteQueueCount(topic->config))
    message.queue_id = header.queue_id;
  pending->response_header.queue_id = message.queue_id;
  message.properties = header.properties;
  RemoveProperties(message.properties, kBrokerOnlyProperties);
  RemoveProperty(message.properties, property::kInnerMultiDispatch);
  if (!AdmitProperties(message.properties, RecordCrcOf(options)).ok()) return deps_.stats.RecordPutFailure();
  message.flag = header.flag;
  message.sys_flag = header.sys_flag & (sys_flag::kCompressed | sys_flag::kCompressionMask);
  message.born_time = FromEpochMillis(header.born_timestamp);
  message.born_host = request.peer()->remote_host();
  message.store_host = deps_.identity.store_host;
  message.body = request.command().body;
  auto append = MakeAppend(std::move(message), RecordCrcOf(options));
  if (!append.ok()) return deps_.stats.RecordPutFailure();
  append->durability = store::Durability::kAppended;
  append->done =
      [this, pending, topic = std::move(topic), began = deps_.clock.Monotonic(),
       bytes = static_cast<int64_t>(append->draft.bytes.size())](Result<store::AppendReceipt> receipt) {
        if (!receipt.ok()) return deps_.stats.RecordPutFailure();
        deps_.stats.RecordPut(*topic, {.messages = 1, .bytes = bytes}, deps_.clock.Monotonic() - began);
        pending->response_header.msg_id =
            EncodeOffsetMessageId({deps_.identity.store_host, receipt->log_offsets[0]});
        pending->response_header.queue_offset = receipt->queue_offset.value;
      };
  deps_.log.Append(*std::move(append));
}

}  // namespace orbitmq::broker
