// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/query/sending.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/delay_levels.h"
#include "common/message/message_id.h"
#include "remoting/protocol/codes.h"
#include "tools/mqadmin/text/java_text.h"

namespace orbitmq::tools {
namespace {

constexpr char kDefaultTopic[] = "TBW102";
constexpr int32_t kDefaultTopicQueues = 4;

std::string NewUniqueKey(Session& session) {
  const ProcessIdentity& identity = session.env().identity();
  UniqueIdGenerator ids({.ip = identity.ip, .pid = identity.pid},
                        session.env().NewRandom("mqadmin-unique-key"), session.env().clock());
  return ids.Next();
}

std::optional<Millis> ParseDelay(std::string_view text) {
  if (text.ends_with("ms")) {
    const auto count = ParseInt<int64_t>(text.substr(0, text.size() - 2));
    return count && *count >= 0 ? std::optional(Millis(*count)) : std::nullopt;
  }
  const auto levels = ParseDelayLevels(text);
  return levels.ok() && levels->size() == 1 ? std::optional(levels->front()) : std::nullopt;
}

}  // namespace

ProducerOptions ToolProducerOptions(Session& session) {
  ProducerOptions options;
  options.client = session.SdkOptions();
  options.group = "CLI_PRODUCER";
  options.send_timeout = std::chrono::duration_cast<Millis>(session.admin().timeout());
  return options;
}

Result<DeliveryTime> ReadDeliveryTime(const Arguments& args) {
  if (!args.Has("deliver-after")) return DeliveryTime{.at = FromEpochMillis(args.Time("deliver-at", 0))};
  if (args.Has("deliver-at")) return UsageError("--deliver-at and --deliver-after are mutually exclusive");
  const auto after = ParseDelay(args.Text("deliver-after"));
  if (!after)
    return UsageError("--deliver-after must be an integer followed by ms, s, m, h or d, such as 90s");
  return DeliveryTime{.after = *after};
}

Result<std::vector<QueueSpan>> WritableQueues(Session& session, const std::string& topic) {
  auto route = session.cluster().Route(topic);
  if (!route.ok() && route.status().wire_code() == proto::ResponseCode::kTopicNotExist) {
    const Status unknown = route.status();
    route = session.cluster().Route(kDefaultTopic);
    if (!route.ok()) return unknown;
    for (proto::QueueData& data : route->queue_datas) {
      data.write_queue_nums = std::min(data.write_queue_nums, kDefaultTopicQueues);
    }
  }
  if (!route.ok()) return route.status();
  auto queues = QueuesOfRoute(*route, topic, proto::kPermWrite);
  if (queues.empty()) {
    return Status(StatusCode::kNotFound, StrCat("no master accepts messages for topic ", topic,
                                                "; see mqadmin topicRoute -t ", topic));
  }
  return queues;
}

Result<SentMessage> SendOnce(Session& session, const QueueSpan& to, MessageToSend message) {
  std::string& key = message.properties[std::string(property::kUniqueKey)];
  if (key.empty()) key = NewUniqueKey(session);
  message.properties[std::string(property::kWaitStoreMsgOk)] = "true";
  proto::SendMessageRequestHeader header;
  header.producer_group = message.group;
  header.topic = to.queue.topic;
  header.default_topic = kDefaultTopic;
  header.default_topic_queue_nums = kDefaultTopicQueues;
  header.queue_id = to.queue.queue_id;
  header.born_timestamp = session.env().clock().WallMillis();
  header.properties = PropertiesFromMap(message.properties);
  const BytesChain body = {Bytes(message.body)};
  auto reply = session.Change(StrCat("send ", message.body.size(), " bytes to ", to.queue.topic, " queue ",
                                     to.queue.queue_id, " of ", to.queue.broker_name),
                              &net::BrokerStub::Send, to.broker, header, net::SendKind::kSingle, body);
  if (!reply.ok()) return reply.status();
  return SentMessage{key, *std::move(reply)};
}

void ReportNotDurable(Session& session, int64_t count) {
  session.out().JsonField("notDurable", StrCat(count));
  if (count == 0) return;
  session.Warn(StrCat(count,
                      " of the messages were stored, but not flushed or replicated in time; see "
                      "mqadmin haStatus"));
}

std::string_view SendStatusName(int32_t code) {
  switch (code) {
    case proto::ResponseCode::kFlushDiskTimeout:
      return "FLUSH_DISK_TIMEOUT";
    case proto::ResponseCode::kFlushSlaveTimeout:
      return "FLUSH_SLAVE_TIMEOUT";
    case proto::ResponseCode::kSlaveNotAvailable:
      return "SLAVE_NOT_AVAILABLE";
    default:
      return "SEND_OK";
  }
}

std::string SendResultText(const SentMessage& sent, const MessageQueue& queue) {
  const proto::SendMessageResponseHeader& header = sent.reply.header;
  return StrCat("SendResult [sendStatus=", SendStatusName(sent.reply.code), ", msgId=", sent.id,
                ", offsetMsgId=", header.msg_id,
                ", messageQueue=", QueueText({queue.topic, queue.broker_name, header.queue_id}),
                ", queueOffset=", header.queue_offset,
                ", recallHandle=", header.recall_handle.empty() ? "null" : header.recall_handle, "]");
}

}  // namespace orbitmq::tools
