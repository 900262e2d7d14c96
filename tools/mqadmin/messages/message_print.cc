// SPDX-License-Identifier: Apache-2.0
// Commands that scan queues and print their messages.
#include <algorithm>

#include "common/base/strings.h"
#include "tools/admin/query/messages/message_lookup.h"
#include "tools/admin/query/messages/message_view.h"
#include "tools/admin/query/messages/queue_reading.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/java_text.h"
#include "tools/mqadmin/print/message_printer.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

std::string_view StatusName(net::PullStatus status) {
  switch (status) {
    case net::PullStatus::kFound:
      return "FOUND";
    case net::PullStatus::kNoNewMessage:
      return "NO_NEW_MSG";
    case net::PullStatus::kNoMatchedMessage:
      return "NO_MATCHED_MSG";
    case net::PullStatus::kOffsetIllegal:
      return "OFFSET_ILLEGAL";
  }
  return "";
}

// Sets the offset range to read: the entire queue, or the time range given by the options.
Status SetSpan(Session& session, QueueSpan& span) {
  const auto position = [&session](std::string_view option, QueueEdge fallback) -> QueuePosition {
    if (session.args().Has(option)) return session.args().Time(option, 0);
    return fallback;
  };
  const auto begin = OffsetAt(session.cluster(), span, position("beginTimestamp", QueueEdge::kFirst));
  if (!begin.ok()) return begin.status();
  const auto end = OffsetAt(session.cluster(), span, position("endTimestamp", QueueEdge::kEnd));
  if (!end.ok()) return end.status();
  span.begin = *begin;
  span.end = *end;
  return {};
}

enum class BodyForm : uint8_t { kShown, kOmitted };

void PrintMessages(Session& session, const std::vector<ShownMessage>& messages, BodyForm form) {
  for (const ShownMessage& message : messages) {
    if (session.out().json()) {
      session.out().Stream("found", MessageJson(message));
      continue;
    }
    session.out().Line(
        StrCat("MSGID: ", message.Id(), " ", MessageText(message),
               " BODY: ", form == BodyForm::kShown ? ReplaceInvalidUtf8(message.body) : "NOT PRINT BODY"));
  }
}

Status RunPrintMsg(Session& session) {
  const std::string topic = session.args().Text("topic");
  auto queues = ReadableQueues(session.cluster(), topic, session.args().Text("lmqParentTopic", topic));
  if (!queues.ok()) return queues.status();
  const BodyForm form = session.args().Bool("printBody", true) ? BodyForm::kShown : BodyForm::kOmitted;
  for (QueueSpan& span : *queues) {
    if (Status set = SetSpan(session, span); !set.ok()) return set;
    const std::string name = QueueText(span.queue);
    session.out().Line(StrCat("minOffset=", span.begin, ", maxOffset=", span.end, ", ", name));
    const Status scanned = ScanQueue(
        session.cluster(), span, session.args().Text("subExpression", "*"),
        [&](const auto& messages) { PrintMessages(session, messages, form); },
        [&](net::PullStatus status, int64_t next) {
          const bool more = status == net::PullStatus::kNoMatchedMessage;
          session.out().Line(StrCat(name, more ? " no matched msg. status=" : " print msg finished. status=",
                                    StatusName(status), ", offset=", next));
        });
    if (!scanned.ok()) return scanned;
    session.out().Line(std::string(56, '-'));
  }
  return {};
}

// Returns the queue selected by --topic, --brokerName and --queueId.
Result<QueueSpan> NamedQueue(Session& session) {
  const std::string topic = session.args().Text("topic");
  const std::string broker = session.args().Text("brokerName");
  const auto queue_id = static_cast<int32_t>(session.args().Number("queueId", 0));
  const auto queues = ReadableQueues(session.cluster(), topic, topic);
  if (!queues.ok()) return queues.status();
  for (const QueueSpan& span : *queues) {
    if (span.queue.broker_name == broker && span.queue.queue_id == queue_id) return span;
  }
  return Status(StatusCode::kNotFound,
                StrCat("topic ", topic, " has no queue ", queue_id, " on broker ", broker));
}

void PrintTagCounts(Session& session, const std::map<std::string, int64_t>& counts) {
  std::vector<std::pair<std::string, int64_t>> sorted(counts.begin(), counts.end());
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](const auto& a, const auto& b) { return a.second > b.second; });
  for (const auto& [tag, count] : sorted) {
    const std::string arguments[] = {tag, StrCat(count)};
    session.out().Text(JavaFormat("Tag: %-30s Count: %s%n", arguments));
    session.out().Append("tags", Json::Object({{"tag", tag}, {"count", count}}));
  }
}

Status RunPrintMsgByQueue(Session& session) {
  auto span = NamedQueue(session);
  if (!span.ok()) return span.status();
  if (Status set = SetSpan(session, *span); !set.ok()) return set;
  const BodyForm form = session.args().Bool("printBody", false) ? BodyForm::kShown : BodyForm::kOmitted;
  const bool print = session.args().Bool("print", false);
  std::map<std::string, int64_t> counts;
  const Status scanned = ScanQueue(
      session.cluster(), *span, session.args().Text("subExpression", "*"),
      [&](const auto& messages) {
        if (print) PrintMessages(session, messages, form);
        for (const ShownMessage& message : messages) {
          const std::string tag = message.Property(property::kTags, "");
          if (!IsBlank(tag)) ++counts[tag];
        }
      },
      [](net::PullStatus, int64_t) {});
  if (scanned.ok() && session.args().Bool("calculate", false)) PrintTagCounts(session, counts);
  return scanned;
}

// Validates the option combinations of consumeMessage. The error texts are Apache's.
Status CheckConsumeOptions(Session& session) {
  const Arguments& args = session.args();
  const int64_t now_ms = session.env().clock().WallMillis();
  if (args.Number("MessageNumber", 1) <= 0) return UsageError("Please input a positive messageNumber!");
  if (args.Has("queueId") && !args.Has("brokerName")) {
    return UsageError("Please set the brokerName before queueId!");
  }
  if (args.Has("offset") && !args.Has("queueId")) return UsageError("Please set queueId before offset!");
  if (args.Time("beginTimestamp", 0) > now_ms) {
    return UsageError("Please set the beginTimestamp before now!");
  }
  if (args.Time("endTimestamp", 0) > now_ms) return UsageError("Please set the endTimestamp before now!");
  if (args.Has("endTimestamp") && args.Time("beginTimestamp", 0) > args.Time("endTimestamp", 0)) {
    return UsageError("Please make sure that the beginTimestamp is less than or equal to the endTimestamp");
  }
  return {};
}

Status ConsumeSpan(Session& session, const QueueSpan& span) {
  const std::string name = QueueText(span.queue);
  return ScanQueue(
      session.cluster(), span, "*",
      [&](const auto& messages) {
        session.out().Line("Consume ok");
        PrintMessages(session, messages, BodyForm::kShown);
      },
      [&](net::PullStatus status, int64_t next) {
        const bool more = status == net::PullStatus::kNoMatchedMessage;
        session.out().Line(StrCat(name, more ? " no matched msg. status=" : " print msg finished. status=",
                                  StatusName(status), ", offset=", next));
      });
}

Status RunConsumeMessage(Session& session) {
  if (Status valid = CheckConsumeOptions(session); !valid.ok()) return valid;
  const std::string topic = session.args().Text("topic");
  int64_t left = session.args().Number("MessageNumber", 128);
  std::vector<QueueSpan> spans;
  if (session.args().Has("queueId")) {
    auto single = NamedQueue(session);
    if (!single.ok()) return single.status();
    spans.push_back(*std::move(single));
  } else {
    auto all = ReadableQueues(session.cluster(), topic, topic);
    if (!all.ok()) return all.status();
    spans = *std::move(all);
  }
  for (QueueSpan& span : spans) {
    if (left <= 0) break;
    if (Status set = SetSpan(session, span); !set.ok()) return set;
    const int64_t offset = session.args().Number("offset", 0);
    if (offset > span.end) {
      session.out().Message(StrCat(QueueText(span.queue), " no matched msg, offset=", offset));
      continue;
    }
    span.begin = std::max(span.begin, offset);
    if (span.end - span.begin > left) {
      session.out().Message(session.args().Has("queueId")
                                ? StrCat("The oldler ", left, " message will be provided")
                                : StrCat("The older ", left, " message of the ", span.queue.queue_id,
                                         " queue will be provided"));
      span.end = span.begin + left;
    }
    left -= span.end - span.begin;
    // Like Apache's mqadmin, pull once past the last message to report the end of the queue.
    if (left > 0 && !session.args().Has("endTimestamp")) ++span.end;
    if (Status consumed = ConsumeSpan(session, span); !consumed.ok()) return consumed;
  }
  return {};
}

constexpr CliOption kTopicToPrint = {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"};
constexpr CliOption kCharset = {"c",
                                "charsetName",
                                ValueKind::kChoice,
                                Need::kOptional,
                                "character set of the message bodies",
                                "UTF-8|utf-8|UTF8"};
constexpr CliOption kExpression = {"s", "subExpression", ValueKind::kText, Need::kOptional,
                                   "tag filter, such as 'TagA || TagB' (default: all tags)"};
constexpr CliOption kBegin = {"b", "beginTimestamp", ValueKind::kTime, Need::kOptional,
                              "start time, such as -10m or 2026-01-31T13:45"};
constexpr CliOption kEnd = {"e", "endTimestamp", ValueKind::kTime, Need::kOptional,
                            "end time, such as -10m or 2026-01-31T13:45"};

constexpr CliOption kPrintMsg[] = {
    kTopicToPrint,
    kCharset,
    kExpression,
    kBegin,
    kEnd,
    {"d", "printBody", ValueKind::kBool, Need::kOptional, "print the message bodies (default: true)"},
    {"l", "lmqParentTopic", ValueKind::kTopic, Need::kOptional,
     "for a light message queue, use the route of this parent topic"}};
constexpr CliOption kPrintMsgByQueue[] = {
    kTopicToPrint,
    {"a", "brokerName", ValueKind::kBroker, Need::kRequired, "broker name"},
    {"i", "queueId", ValueKind::kInt, Need::kRequired, "queue id"},
    kCharset,
    kExpression,
    kBegin,
    kEnd,
    {"p", "print", ValueKind::kBool, Need::kOptional, "print the messages (default: false)"},
    {"d", "printBody", ValueKind::kBool, Need::kOptional,
     "with -p true, also print the bodies (default: false)"},
    {"f", "calculate", ValueKind::kBool, Need::kOptional, "count the messages per tag (default: false)"}};
constexpr CliOption kConsumeMessage[] = {
    kTopicToPrint,
    {"b", "brokerName", ValueKind::kBroker, Need::kOptional, "with -i, the name of the queue's broker"},
    {"i", "queueId", ValueKind::kInt, Need::kOptional, "read only the queue with this id"},
    {"o", "offset", ValueKind::kLong, Need::kOptional, "with -i, the offset to start at"},
    {"g", "consumerGroup", ValueKind::kGroup, Need::kOptional, "ignored; no offsets are committed"},
    {"s", "beginTimestamp", ValueKind::kTime, Need::kOptional,
     "start time, such as -10m or 2026-01-31T13:45"},
    kEnd,
    {"c", "MessageNumber", ValueKind::kLong, Need::kOptional, "maximum number of messages (default: 128)"}};

constexpr CommandSpec kPrintCommands[] = {
    {"printMsg", "Messages", "Print the messages of a topic", kPrintMsg,
     "mqadmin printMsg -t orders -d false", ServerRequirement::kNameServer, RunPrintMsg},
    {"printMsgByQueue", "Messages", "Print or count the messages of one queue", kPrintMsgByQueue,
     "mqadmin printMsgByQueue -t orders -a broker-a -i 0 -f true", ServerRequirement::kNameServer,
     RunPrintMsgByQueue},
    {"consumeMessage", "Messages", "Print a limited number of messages by topic, queue or time range",
     kConsumeMessage, "mqadmin consumeMessage -t orders -c 10", ServerRequirement::kNameServer,
     RunConsumeMessage},
};

}  // namespace

std::span<const CommandSpec> PrintCommands() { return kPrintCommands; }

}  // namespace orbitmq::tools
