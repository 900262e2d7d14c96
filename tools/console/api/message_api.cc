// SPDX-License-Identifier: Apache-2.0
// Browses, finds, shows and sends messages.
#include <algorithm>
#include <map>
#include <utility>

#include "common/base/base64.h"
#include "common/base/strings.h"
#include "common/base/time_text.h"
#include "common/base/utf8.h"
#include "common/message/message_id.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/actions/sending.h"
#include "tools/admin/query/cluster/archive_report.h"
#include "tools/admin/query/messages/delivery_state.h"
#include "tools/admin/query/messages/message_browser.h"
#include "tools/admin/query/messages/message_lookup.h"
#include "tools/admin/text/plural.h"
#include "tools/console/api/paging.h"

namespace orbitmq::tools::console {
namespace {

// A browser becomes unresponsive with much more.
constexpr size_t kShownBodyBytesMax = 512 * 1024;
// Linux limits each argument of a command to 128 KiB.
constexpr size_t kCommandBodyBytesMax = 64 * 1024;

// Each queue becomes "id.offset", joined by underscores. The first queue of a broker adds its name in hex.
std::string EncodeCursor(const BrowseCursor& cursor) {
  std::string text;
  const std::string* previous = nullptr;
  for (const auto& [queue, offset] : cursor) {
    StrAppend(text, text.empty() ? "" : "_", queue.queue_id, ".", offset);
    if (previous == nullptr || *previous != queue.broker_name) StrAppend(text, ".", ToHex(queue.broker_name));
    previous = &queue.broker_name;
  }
  return text;
}

Result<BrowseCursor> DecodeCursor(const std::string& topic, std::string_view text) {
  BrowseCursor cursor;
  if (text.empty()) return cursor;
  std::optional<std::string> broker_name;
  for (const std::string_view entry : Split(text, '_')) {
    const std::vector<std::string_view> fields = Split(entry, '.');
    if (fields.size() == 3) broker_name = FromHex(fields[2]);
    const auto queue_id = ParseInt<int32_t>(fields[0]);
    const auto offset = fields.size() > 1 ? ParseInt<int64_t>(fields[1]) : std::nullopt;
    if (!broker_name || !queue_id || !offset) return InvalidCursor();
    cursor[{topic, *broker_name, *queue_id}] = *offset;
  }
  return cursor;
}

ApiResult BrowseTopic(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const std::string start = parameters.Text("start", "newest");
  BrowseQuery query{.topic = parameters.Text("topic"),
                    .broker_name = parameters.Text("brokerName"),
                    .queue_id = parameters.Int32("queueId"),
                    .backwards = parameters.Bool("backwards").value_or(start == "newest"),
                    .offset = parameters.Integer("offset"),
                    .body_text = parameters.Text("body"),
                    .count_max = static_cast<size_t>(parameters.Integer("limit").value_or(50))};
  for (const char* name : {"time", "offset"}) {
    if (parameters.Has(name) != (start == name))
      return UsageError(StrCat("start=", name, " and ", name, " need each other"));
  }
  if (parameters.Has("liteTopic")) {
    if (Status valid = CheckLiteTopicName(parameters.Text("liteTopic")); !valid.ok()) return valid;
    if (query.queue_id) return UsageError("a lite topic has no queues to choose from; omit queueId");
    query.topic = LiteQueueName(query.topic, parameters.Text("liteTopic"));
  }
  if (start == "newest" || start == "tail") query.start = QueueEdge::kEnd;
  if (Status valid = CheckEpochMillis(parameters.Integer("time").value_or(0)); !valid.ok()) return valid;
  if (start == "time") query.start = *parameters.Integer("time");
  auto cursor = DecodeCursor(query.topic, parameters.Text("cursor"));
  if (!cursor.ok()) return cursor.status();
  query.cursor = *std::move(cursor);
  auto filter = call.Filter();
  if (!filter.ok()) return filter.status();
  query.filter = *std::move(filter);
  const auto page = BrowseMessages(call.cluster(), query);
  if (!page.ok()) return page.status();
  return Json::Members{{"items", Json::ArrayOf(page->messages)},
                       {"cursor", EncodeCursor(page->cursor)},
                       {"more", page->more},
                       {"scanned", page->scanned},
                       {"remaining", page->remaining}};
}

// Brokers do not record which producer sends to which topic, but each message names its sender.
ApiResult GetProducers(ApiCall& call) {
  const auto page = BrowseMessages(call.cluster(), {.topic = call.parameters().Text("topic"),
                                                    .backwards = true,
                                                    .start = QueueEdge::kEnd,
                                                    .count_max = 200});
  if (!page.ok()) return page.status();
  std::map<std::string, std::pair<int64_t, int64_t>> by_address;
  for (const MessageSummary& message : page->messages) {
    auto& [count, last_ms] = by_address[message.born_host];
    ++count;
    last_ms = std::max(last_ms, message.store_ms);
  }
  const auto to_json = [](const auto& entry) {
    return Json::Object(
        {{"address", entry.first}, {"messages", entry.second.first}, {"lastSendMs", entry.second.second}});
  };
  return Json::Members{{"items", Json::ArrayOf(by_address, to_json)}, {"scanned", page->scanned}};
}

ApiResult SearchTopic(ApiCall& call) {
  const std::string topic = call.parameters().Text("topic");
  const std::string text = call.parameters().Text("q");
  std::map<std::pair<MessageQueue, int64_t>, MessageSummary> found;
  const auto add = [&found](const ShownMessage& message) {
    const MessageSummary summary = SummarizeMessage(message);
    found[{summary.queue, summary.offset}] = summary;
  };
  for (const bool unique : {true, false}) {
    const auto messages = FindByKey(call.cluster(), {.topic = topic,
                                                     .cluster = "",
                                                     .key = text,
                                                     .unique = unique,
                                                     .count = unique ? kUniqueKeyMax : KeyQuery().count,
                                                     .body_bytes_max = kListedBodyBytesMax});
    if (messages.ok()) std::ranges::for_each(messages->partial(), add);
    if (!messages.ok() && messages.status().wire_code() != proto::ResponseCode::kNoMessage)
      return messages.status();
  }
  // Not FindById, which would connect to any address that a visitor encodes in an id.
  const auto by_offset = FindByOffsetId(call.cluster(), {.topic = topic, .cluster = "", .id = text});
  if (!by_offset.ok()) call.cluster().observer().ReportServerFailure(by_offset.status());
  if (by_offset.ok() && *by_offset) add(**by_offset);
  if (found.empty()) {
    const auto route = call.cluster().Route(topic);
    if (route.ok() && HasArchivedMessages(call.cluster(), BrokersOfRoute(*route), topic))
      call.report().Warn(
          "a search by key covers only the local disks; browse archived messages by time or offset");
  }
  return Json::Members{
      {"items", Json::ArrayOf(found, [](const auto& entry) { return Json::Object(ToJson(entry.second)); })}};
}

ApiResult SearchByOffsetId(ApiCall& call) {
  const std::string id = call.parameters().Text("q");
  if (!DecodeOffsetMessageId(id).ok())
    return UsageError("only an offset id can be found without a topic; name the topic of this id or key");
  const auto message = FindByOffsetId(call.cluster(), {.topic = "", .cluster = "", .id = id});
  if (!message.ok()) return message.status();
  std::vector<MessageSummary> found;
  if (*message) found.push_back(SummarizeMessage(**message));
  return Json::Members{{"items", Json::ArrayOf(found)}};
}

Result<ShownMessage> MessageOfPath(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const auto queue_id = parameters.Int32("queueId");
  const auto offset = parameters.Integer("offset");
  if (queue_id.value_or(-1) < 0 || offset.value_or(-1) < 0)
    return UsageError("the queue id and the offset must be integers of at least 0");
  const std::string topic = parameters.Text("topic");
  auto message =
      FindByOffset(call.cluster(), {topic, parameters.Text("brokerName"), *queue_id}, *offset, topic);
  // A compacted queue returns the next message that is left.
  if (message.ok() && message->view.queue_offset.value != *offset)
    return Status(StatusCode::kNotFound, StrCat("the queue has no message at offset ", *offset));
  return message;
}

// The properties that an application has set, and that a copy therefore keeps.
PropertyMap UserPropertiesOf(const ShownMessage& message) {
  PropertyMap properties = message.properties;
  std::erase_if(properties, [](const auto& property) {
    const std::string& name = property.first;
    return IsReservedProperty(name) || name.starts_with("__") || name.starts_with("ORBITMQ_") ||
           property.second.empty();
  });
  if (const auto lite = proto::LitePositionOf(message.view))
    properties.emplace(kLiteTopicProperty, lite->lite_topic);
  return properties;
}

ApiResult DescribeMessage(Result<ShownMessage> message) {
  if (!message.ok()) return message.status();
  for (const std::string_view added_by_pull : {property::kMinOffset, property::kMaxOffset})
    message->properties.erase(std::string(added_by_pull));
  Json::Members members = ToJson(*message);
  members.insert(members.end(),
                 {{"bodyBytes", message->body.size()},
                  {"compressed", message->still_compressed},
                  {"userProperties", Json::ObjectOf(UserPropertiesOf(*message))},
                  {"bodyBase64", Base64(std::string_view(message->body).substr(0, kShownBodyBytesMax))}});
  return members;
}

ApiResult GetMessage(ApiCall& call) { return DescribeMessage(MessageOfPath(call)); }

ApiResult GetPendingMessage(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const int64_t offset = parameters.Integer("commitLogOffset").value_or(-1);
  if (offset < 0) return UsageError("the commit log offset must be an integer of at least 0");
  const std::string topic = parameters.Text("topic");
  const auto route = call.cluster().Route(topic);
  if (!route.ok()) return route.status();
  const std::string wanted = parameters.Text("broker");
  for (const proto::BrokerData& broker : route->broker_datas) {
    const auto address = SelectAddress(broker);
    const auto is_wanted = [&wanted](const auto& replica) { return replica.second == wanted; };
    if (!address || (broker.broker_name != wanted && std::ranges::none_of(broker.broker_addrs, is_wanted)))
      continue;
    const auto record = call.admin().Call(&net::AdminStub::ViewMessage, *address,
                                          proto::ViewMessageRequestHeader{topic, offset});
    if (record.status().wire_code() == proto::ResponseCode::kSystemError) break;  // No such record.
    if (!record.ok()) return record.status();
    auto messages = DecodeMessages(record->view(), broker.broker_name);
    if (!messages.ok()) return messages.status();
    // After a failover, the offset may hold another message.
    if (!messages->empty() && messages->front().Property(property::kUniqueKey, "") == parameters.Text("id"))
      return DescribeMessage(std::move(messages->front()));
  }
  return Status(StatusCode::kNotFound, StrCat("the message is no longer available from ", Printable(wanted)));
}

ApiResult GetDeliveries(ApiCall& call) {
  const auto message = MessageOfPath(call);
  if (!message.ok()) return message.status();
  const auto deliveries = FindDeliveries(call.cluster(), *message);
  if (!deliveries.ok()) return deliveries.status();
  return Json::Members{{"items", Json::ArrayOf(*deliveries, [](const GroupDelivery& delivery) {
                          return Json::Object({{"group", delivery.group}, {"state", delivery.state}});
                        })}};
}

ApiResult GetTrace(ApiCall& call) {
  auto events = FindTrace(call.cluster(), {.topic = call.parameters().Text("traceTopic", names::kTraceTopic),
                                           .cluster = "",
                                           .key = call.parameters().Text("id"),
                                           .body_bytes_max = kListedBodyBytesMax});
  if (events.status().code() == StatusCode::kNotFound) events = Capped<std::vector<TraceEvent>>();
  if (!events.ok()) return events.status();
  return Json::Members{{"items", Json::ArrayOf(events->partial())}};
}

void AddSendCommand(ApiCall& call, const QueueSpan& to, const MessageToSend& message) {
  PropertyMap user_properties = message.properties;
  const auto take = [&user_properties](std::string_view name) -> std::optional<std::string> {
    auto node = user_properties.extract(std::string(name));
    return node ? std::optional(std::move(node.mapped())) : std::nullopt;
  };
  CommandOptions options = {
      {"topic", to.queue.topic}, {"tags", take(property::kTags)}, {"key", take(property::kKeys)}};
  if (const auto delay = take(property::kTimerDelayMs)) options.emplace_back("deliver-after", *delay + "ms");
  if (!user_properties.empty())
    options.emplace_back("user-properties", Json::ObjectOf(user_properties).text());
  // mqadmin trims its arguments, and its parser removes a pair of enclosing quotes.
  const std::string& body = message.body;
  const bool literal =
      IsUtf8(body) && body.find('\0') == body.npos && JavaTrim(body) == body && !body.starts_with('"');
  if (body.size() > kCommandBodyBytesMax)
    return call.OmitCommand("The body is too large for a command line.");
  if (!literal) options.emplace_back("", "base64");
  options.emplace_back("body", literal ? body : Base64(body));
  call.AddCommand("sendMessage", options);
}

ApiResult SendToTopic(ApiCall& call, const MessageToSend& message) {
  const std::string topic = call.parameters().Text("topic");
  if (IsDlqTopic(topic) || IsRetryTopic(topic))
    return UsageError(
        "a retry or dead-letter topic takes no new messages; to redeliver a dead letter, resend it to its "
        "group");
  // A producer would create the topic, but here a mistyped name is more likely.
  if (const auto route = call.cluster().Route(topic); !route.ok()) return route.status();
  const auto queues = WritableQueues(call.cluster(), topic);
  if (!queues.ok()) return queues.status();
  const size_t index = call.cluster().env().NewRandom("console-send").Below(queues->size());
  const auto to = QueueToSendTo(call.cluster(), message, (*queues)[index]);
  if (!to.ok()) return to.status();
  const auto lite = message.properties.find(kLiteTopicProperty);
  call.Describe(StrCat("send a new message of ", Pluralize(std::ssize(message.body), "byte"), " to ",
                       lite == message.properties.end()
                           ? StrCat("topic ", topic, ", which each of its consumer groups will receive")
                           : StrCat("lite topic ", Printable(lite->second), " of topic ", topic)));
  AddSendCommand(call, *to, message);
  const auto sent = SendOnce(call.cluster(), *to, message);
  if (!sent.ok()) return sent.status();
  if (call.dry_run()) return Json::Members();
  if (sent->reply.code != proto::ResponseCode::kSuccess)
    call.report().Warn(
        StrCat("the message is stored, but may not be durable: ", SendStatusName(sent->reply.code)));
  return Json::Members{{"id", sent->id}};
}

ApiResult SendMessage(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const auto body = parameters.Bool("base64").value_or(false) ? FromBase64(parameters.Text("body"))
                                                              : parameters.Text("body");
  if (!body) return UsageError("the body is not valid Base64");
  if (body->empty()) return UsageError("the body must not be empty");
  MessageToSend message{.body = *body};
  if (parameters.Has("properties")) {
    if (Status added = AddUserProperties(parameters.Object("properties"), message); !added.ok()) return added;
  }
  for (const auto& [parameter, name] : {std::pair{"tag", property::kTags}, std::pair{"keys", property::kKeys},
                                        std::pair{"delayMs", property::kTimerDelayMs}}) {
    if (!parameters.Has(parameter)) continue;
    if (Status valid = CheckProperty(name, parameters.Text(parameter)); !valid.ok()) return valid;
    message.properties[std::string(name)] = JavaTrim(parameters.Text(parameter));  // As mqadmin does.
  }
  if (parameters.Has("liteTopic")) {
    if (Status valid = CheckLiteTopicName(parameters.Text("liteTopic")); !valid.ok()) return valid;
    if (parameters.Has("delayMs"))
      return UsageError("a message to a lite topic cannot be delayed; omit delayMs");
    message.properties[std::string(kLiteTopicProperty)] = parameters.Text("liteTopic");
  }
  return SendToTopic(call, message);
}

ApiResult ResendMessage(ApiCall& call) {
  const auto original = MessageOfPath(call);
  if (!original.ok()) return original.status();
  if (original->still_compressed)
    return Status(StatusCode::kFailedPrecondition,
                  "the body cannot be decompressed, so a copy would be corrupt");
  MessageToSend message{.body = original->body, .properties = UserPropertiesOf(*original)};
  for (const std::string_view name : {property::kTags, property::kKeys}) {
    if (std::string value = original->Property(name, ""); !value.empty())
      message.properties.emplace(name, std::move(value));
  }
  return SendToTopic(call, message);
}

}  // namespace

std::vector<Route> MessageRoutes() {
  using enum Route::Kind;
  return {
      {"GET",
       "/topics/{topic}/messages",
       kQuery,
       BrowseTopic,
       {ChoiceParameter("start", "newest|oldest|time|offset|tail"), IntParameter("time"),
        IntParameter("offset"), BoolParameter("backwards"), TextParameter("brokerName"),
        IntParameter("queueId", 0, INT32_MAX), TextParameter("liteTopic"), TextParameter("tag"),
        TextParameter("sql"), TextParameter("body"), TextParameter("cursor"), IntParameter("limit", 1, 500)}},
      {"POST",
       "/topics/{topic}/messages",
       kChange,
       SendMessage,
       {Required({"body", Parameter::Type::kTextOrEmpty}),
        BoolParameter("base64"),
        TextParameter("liteTopic"),
        TextParameter("tag"),
        TextParameter("keys"),
        {"properties", Parameter::Type::kObject},
        IntParameter("delayMs", 1)}},
      {"GET", "/topics/{topic}/producers", kQuery, GetProducers},
      {"GET", "/topics/{topic}/search", kQuery, SearchTopic, {Required(TextParameter("q"))}},
      {"GET", "/search", kQuery, SearchByOffsetId, {Required(TextParameter("q"))}},
      {"GET", "/topics/{topic}/messages/{brokerName}/{queueId}/{offset}", kQuery, GetMessage},
      {"GET", "/topics/{topic}/messages/{brokerName}/{queueId}/{offset}/deliveries", kQuery, GetDeliveries},
      {"POST", "/topics/{topic}/messages/{brokerName}/{queueId}/{offset}/resend", kChange, ResendMessage},
      {"GET",
       "/topics/{topic}/pending/{broker}/{commitLogOffset}",
       kQuery,
       GetPendingMessage,
       {TextParameter("id")}},
      {"GET", "/trace", kQuery, GetTrace, {Required(TextParameter("id")), TextParameter("traceTopic")}}};
}

}  // namespace orbitmq::tools::console
