// SPDX-License-Identifier: Apache-2.0
// Commands that look up messages by id, key or offset.
#include <algorithm>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "tools/admin/actions/sending.h"
#include "tools/admin/query/messages/message_lookup.h"
#include "tools/admin/query/messages/message_search.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/print/message_printer.h"
#include "tools/mqadmin/print/send_report.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kFoundFormat[] = "%-50s %4s %40s %-200s%n";
constexpr TableFormat kFound = {"items", kFoundFormat, kFoundFormat,
                                "#Message ID=msgId|#QID=queueId|#Offset=queueOffset|#IndexKey"};
constexpr TableFormat kFoundWithBodies = TerminalTable("MESSAGE ID|STORED|BODY");

// Has the broker deliver the message immediately to one member of the group.
Status ConsumeDirectly(Session& session, const ShownMessage& message) {
  proto::ConsumeMessageDirectlyResultRequestHeader header;
  header.consumer_group = session.args().Text("consumerGroup");
  header.client_id = session.args().Text("clientId");
  header.msg_id = message.OffsetId();
  header.topic = std::string(message.view.topic);
  // The address in the record is that of a former master, or one that the broker's certificate lacks.
  Endpoint broker{message.view.store_host.IpText(), static_cast<uint16_t>(message.view.store_host.port)};
  if (auto view = session.cluster().View(); view.ok())
    broker = SelectAddress(view->broker_addr_table[message.broker_name]).value_or(broker);
  const auto result = session.Change(StrCat("deliver ", message.Id(), " to ", header.client_id),
                                     &net::AdminStub::ConsumeDirectly, broker, header);
  if (!result.ok()) return result.status();
  session.ReportSuccess(StrCat(
      "ConsumeMessageDirectlyResult [order=", result->order, ", autoCommit=", result->auto_commit,
      ", consumeResult=", result->consume_result ? proto::EnumName(*result->consume_result) : "null",
      ", remark=", result->remark.value_or("null"), ", spentTimeMills=", result->spent_time_mills, "]"));
  return {};
}

bool WantsDirectConsumption(const Arguments& args) {
  return args.Has("consumerGroup") && args.Has("clientId");
}

// Sends the message again with the same properties, and with the same id unless the broker would drop it.
Status ResendMessage(Session& session, const ShownMessage& message) {
  const auto queues = WritableQueues(session.cluster(), std::string(message.view.topic));
  if (!queues.ok()) return queues.status();
  MessageToSend copy_to_send{
      .body = message.body, .properties = message.properties, .group = "ReSendMsgById"};
  copy_to_send.properties.erase(std::string(property::kCrc32));
  const auto route = session.cluster().Route(std::string(message.view.topic));
  if (!route.ok()) return route.status();
  for (const proto::QueueData& broker : route->queue_datas) {
    if ((broker.topic_sys_flag & proto::kRouteFlagDeduplicates) != 0)
      copy_to_send.properties.erase(std::string(property::kUniqueKey));
  }
  session.ReportSuccess(StrCat("prepare resend msg. originalMsgId=", message.Id()));
  const auto to = QueueToSendTo(session.cluster(), copy_to_send, queues->front());
  if (!to.ok()) return to.status();
  const auto sent = SendOnce(session.cluster(), *to, std::move(copy_to_send));
  if (!sent.ok()) return sent.status();
  session.ReportSuccess(SendResultText(*sent, to->queue));
  return {};
}

Status RunQueryMsgById(Session& session) {
  const std::string topic = session.args().Text("topic");
  Status failure;
  const std::string ids = session.args().Text("msgId");
  for (const std::string_view piece : Split(ids, ',')) {
    const std::string id(Trim(piece));
    if (id.empty()) continue;
    const auto message = FindById(session.cluster(), {topic, session.args().Text("cluster"), id});
    Status done = message.status();
    if (message.ok() && WantsDirectConsumption(session.args())) {
      done = ConsumeDirectly(session, *message);
    } else if (message.ok() && session.args().Bool("sendMessage", false)) {
      done = ResendMessage(session, *message);
    } else if (message.ok()) {
      done = ShowMessage(session, *message, {.body_text = session.args().Has("bodyFormat")});
    }
    if (done.ok()) continue;
    if (!failure.ok()) session.Warn(done.Annotate(id));
    if (failure.ok()) failure = done.Annotate(id);
  }
  return failure;
}

// Returns the message's key in Apache's RocksDB index. Apache's --lastKey accepts it as a pagination cursor.
std::string IndexKey(const ShownMessage& message, const KeyQuery& query) {
  constexpr int64_t kHourMs = 3600 * 1000;
  const int64_t stored_ms = ToEpochMillis(message.view.store_time);
  return StrCat(stored_ms - stored_ms % kHourMs, "@", query.topic, "@", query.type, "@", query.key, "@",
                message.Id(), "@", message.view.log_offset.value);
}

Status RunQueryMsgByKey(Session& session) {
  const Arguments& args = session.args();
  const KeyQuery query = {.topic = args.Text("topic"),
                          .cluster = args.Text("cluster"),
                          .key = args.Text("msgKey"),
                          .type = args.Text("keyType", "K"),
                          .count = static_cast<int32_t>(args.Number("maxNum", 64)),
                          .begin = args.Time("beginTimestamp", 0),
                          .end = args.Time("endTimestamp", KeyQuery().end)};
  const auto found = FindByKey(session.cluster(), query);
  if (!found.ok()) return found.status();
  if (args.Has("bodyFormat")) {
    for (const ShownMessage& message : found->partial()) {
      const Status shown = ShowMessage(session, message, {.body_text = true, .body_file = false});
      if (!shown.ok()) return shown;
    }
    return {};
  }
  if (session.out().for_people()) {
    constexpr size_t kBodyBytesShown = 60;
    session.out().TableHeader(kFoundWithBodies);
    for (const ShownMessage& message : found->partial()) {
      session.out().Row(kFoundWithBodies, {message.Id(), HumanSeconds(ToEpochMillis(message.view.store_time)),
                                           Printable(message.body, kBodyBytesShown)});
    }
    return {};
  }
  session.out().TableHeader(kFound);
  for (const ShownMessage& message : found->partial()) {
    session.out().Row(kFound, {message.Id(), message.view.queue_id, message.view.queue_offset.value,
                               IndexKey(message, query)});
  }
  return {};
}

Status RunQueryMsgByUniqueKey(Session& session) {
  auto found = FindByKey(session.cluster(), {.topic = session.args().Text("topic"),
                                             .cluster = session.args().Text("cluster"),
                                             .key = session.args().Text("msgId"),
                                             .unique = true,
                                             .count = kUniqueKeyMax,
                                             .begin = session.args().Time("startTime", 0),
                                             .end = session.args().Time("endTime", KeyQuery().end)});
  if (!found.ok()) return found.status();
  std::vector<ShownMessage>& copies = found->partial();
  std::sort(copies.begin(), copies.end(),
            [](const auto& a, const auto& b) { return a.view.store_time < b.view.store_time; });
  if (WantsDirectConsumption(session.args())) return ConsumeDirectly(session, copies.front());
  if (!session.args().Has("showAll")) copies.resize(1);
  const bool text = session.args().Has("bodyFormat");
  int copy = 0;
  for (const ShownMessage& message : copies) {
    const Status shown = ShowMessage(
        session, message, {.offset_id = false, .body_text = text, .body_file = !text, .copy = copy++});
    if (!shown.ok()) return shown;
  }
  return {};
}

Status RunQueryMsgByOffset(Session& session) {
  const Arguments& args = session.args();
  const MessageQueue queue{args.Text("topic"), args.Text("brokerName"),
                           static_cast<int32_t>(args.Number("queueId", 0))};
  const auto message =
      FindByOffset(session.cluster(), queue, args.Number("offset", 0), args.Text("routeTopic", queue.topic));
  if (!message.ok()) return message.status();
  return ShowMessage(session, *message, {.body_text = args.Has("bodyFormat")});
}

constexpr CliOption kTopic = {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"};
constexpr CliOption kCluster = {"c", "cluster", ValueKind::kCluster, Need::kOptional,
                                "look up the brokers in the route of this cluster or parent topic"};
constexpr CliOption kConsumerGroup = {"g", "consumerGroup", ValueKind::kGroup, Need::kOptional,
                                      "with -d, the consumer group of that client"};
constexpr CliOption kClient = {"d", "clientId", ValueKind::kText, Need::kOptional,
                               "with -g, deliver the message directly to this client"};
constexpr CliOption kBodyFormat = {"f", "bodyFormat", ValueKind::kText, Need::kOptional,
                                   "also print the body as text; the character set is always UTF-8"};

// Apache's key queries have no such option, so queries that use it need not write the body to a file.
constexpr CliOption kWithBody = {
    "f", "bodyFormat", ValueKind::kText, Need::kOptional,
    "show each message with its body as text; the character set is always UTF-8"};

constexpr char kStoredFrom[] = "earliest store time, such as -10m or 2026-01-31T13:45 (default: 0)";
constexpr char kStoredUpTo[] = "latest store time, such as -10m or 2026-01-31T13:45 (default: no limit)";

constexpr CliOption kById[] = {
    kTopic,
    {"i", "msgId", ValueKind::kText, Need::kRequired, "comma-separated message ids"},
    kConsumerGroup,
    kClient,
    {"s", "sendMessage", ValueKind::kBool, Need::kOptional,
     "resend the message, with a new id if the topic has a dedup.window (default: false)"},
    {"u", "unitName", ValueKind::kText, Need::kOptional, "ignored; units are not supported"},
    kCluster,
    kBodyFormat};
constexpr CliOption kByKey[] = {kTopic,
                                {"k", "msgKey", ValueKind::kText, Need::kRequired, "message key"},
                                {"b", "beginTimestamp", ValueKind::kTime, Need::kOptional, kStoredFrom},
                                {"e", "endTimestamp", ValueKind::kTime, Need::kOptional, kStoredUpTo},
                                {"m", "maxNum", ValueKind::kInt, Need::kOptional,
                                 "maximum number of messages per broker (default and limit: 64)"},
                                {"p", "keyType", ValueKind::kChoice, Need::kOptional,
                                 "search by key (K) or by tag (T) (default: K)", "K|T"},
                                {"l", "lastKey", ValueKind::kText, Need::kOptional,
                                 "ignored; the file-based key index has no pagination cursor"},
                                kCluster,
                                kWithBody};
constexpr CliOption kByUniqueKey[] = {
    {"i", "msgId", ValueKind::kText, Need::kRequired, "message id assigned by the producer (the unique key)"},
    kConsumerGroup,
    kClient,
    kTopic,
    {"a", "showAll", ValueKind::kFlag, Need::kOptional, "show all messages with this id, up to 32"},
    {"s", "startTime", ValueKind::kTime, Need::kOptional, kStoredFrom},
    {"e", "endTime", ValueKind::kTime, Need::kOptional, kStoredUpTo},
    kCluster,
    kWithBody};
constexpr CliOption kByOffset[] = {
    kTopic,
    {"b", "brokerName", ValueKind::kBroker, Need::kRequired, "broker name"},
    {"i", "queueId", ValueKind::kInt, Need::kRequired, "queue id"},
    {"o", "offset", ValueKind::kLong, Need::kRequired, "offset of the message in the queue"},
    {"r", "routeTopic", ValueKind::kTopic, Need::kOptional, "look up the broker in the route of this topic"},
    kBodyFormat};

constexpr CommandSpec kMessageCommands[] = {
    {"queryMsgById", "Messages", "Look up a message by its id", kById,
     "mqadmin queryMsgById -t orders -i 0A00000100002A9F0000000000000000", ServerRequirement::kNameServer,
     RunQueryMsgById},
    {"queryMsgByKey", "Messages", "List the messages that have a given key", kByKey,
     "mqadmin queryMsgByKey -t orders -k order-4711 -f UTF-8", ServerRequirement::kNameServer,
     RunQueryMsgByKey},
    {"queryMsgByUniqueKey", "Messages", "Look up a message by the id that its producer assigned",
     kByUniqueKey, "mqadmin queryMsgByUniqueKey -t orders -i 7F0000010F5C3D71E5A07B6D0F2C0000",
     ServerRequirement::kNameServer, RunQueryMsgByUniqueKey},
    {"queryMsgByOffset", "Messages", "Show the message at a queue offset", kByOffset,
     "mqadmin queryMsgByOffset -t orders -b broker-a -i 0 -o 42 -f UTF-8", ServerRequirement::kNameServer,
     RunQueryMsgByOffset},
};

}  // namespace

std::span<const CommandSpec> MessageCommands() { return kMessageCommands; }

}  // namespace orbitmq::tools
