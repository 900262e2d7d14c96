// SPDX-License-Identifier: Apache-2.0
// The commands for a group's dead letters and in-flight messages (OrbitMQ extensions).
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "tools/admin/actions/redelivery.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/text/durations.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/session/session.h"
#include "tools/mqadmin/text/tool_time.h"

namespace orbitmq::tools {
namespace {

constexpr char kDeadLetterFormat[] = "%-32s %-23s %-23s %-16s %-20s %-12s %-16s %-24s %s%n";
constexpr TableFormat kDeadLetterTable = {
    "deadLetters", kDeadLetterFormat, kDeadLetterFormat,
    "#Message Id|#Dead Since|#Resent|#Broker|#Topic|#Tag|#Keys|#Consumer|#Reason",
    "MESSAGE ID|DEAD SINCE|RESENT|BROKER|TOPIC|TAG|KEYS|CONSUMER|REASON"};
constexpr char kResendFormat[] = "%-32s %-16s %-8s %-16s %s%n";
constexpr TableFormat kResendTable = {"results", kResendFormat, kResendFormat,
                                      "#Message Id|#Broker|#Offset|#Outcome|#Detail"};
constexpr char kHeldFormat[] = "%-16s %-24s %-6s %-8s %-23s %-23s %-21s %-28s %-32s %s%n";
constexpr TableFormat kHeldTable = {
    "inFlight", kHeldFormat, kHeldFormat,
    "#Broker|#Topic|#Queue|#Offset|#Popped|#Deadline|#Holder|#Client Id|#Offset Message Id|#Ordered"};
constexpr char kReleaseFormat[] = "%-16s %-24s %-6s %-8s %s%n";
constexpr TableFormat kReleaseTable = {"results", kReleaseFormat, kReleaseFormat,
                                       "#Broker=brokerName|#Topic|#Queue=queueId|#Offset|#Outcome"};

// An unset shell variable must not widen a selection to all messages.
Status RejectEmptyOptions(Session& session) {
  for (const CliOption& option : session.command().options) {
    if (option.kind != ValueKind::kFlag && session.args().Has(option.name) &&
        session.args().Text(option.name).empty()) {
      return UsageError(StrCat("--", option.name, " must not be empty"));
    }
  }
  return {};
}

Result<DeadLetterSelection> ParseDeadLetterSelection(Session& session) {
  if (Status valid = RejectEmptyOptions(session); !valid.ok()) return valid;
  const Arguments& args = session.args();
  DeadLetterSelection selection{.group = args.Text("consumerGroup"),
                                .topic = args.Text("topic"),
                                .begin_ms = args.Time("beginTimestamp", 0),
                                .end_ms = args.Time("endTimestamp", INT64_MAX)};
  if (selection.begin_ms >= selection.end_ms)
    return UsageError("--beginTimestamp must be earlier than --endTimestamp");
  const std::string ids = args.Text("msgId");
  for (const std::string_view id : Split(ids, ',')) {
    if (!id.empty()) selection.ids.emplace(id);
  }
  if (args.Has("msgId") && selection.ids.empty()) return UsageError("--msgId must name at least one id");
  const bool sql = args.Has("sql");
  if (sql && args.Has("subExpression")) return UsageError("use either --subExpression or --sql");
  auto filter = NewFilter("", sql ? args.Text("sql") : args.Text("subExpression", "*"),
                          sql ? kExpressionTypeSql92 : kExpressionTypeTag);
  if (!filter.ok()) return UsageError(StrCat("invalid filter: ", filter.status().text()));
  selection.filter = *std::move(filter);
  return selection;
}

void PrintDeadLetter(Output& out, const DeadLetter& message) {
  if (out.json()) return out.JsonLine(Json::Object(ToJson(message)));
  const std::string_view properties = message.view.properties;
  const int64_t resent_ms = message.resent_ms.value_or(0);
  const auto lite_topic = FindProperty(properties, kLiteTopicProperty);
  const auto or_dash = [](std::string_view text) { return text.empty() ? "-" : text; };
  out.Row(kDeadLetterTable,
          {message.id, Cell::Time(ToEpochMillis(message.view.store_time)),
           resent_ms > 0 ? Cell::Time(resent_ms)
                         : Cell(message.discarded_ms > 0 ? "discarded"
                                : message.resent_ms      ? "no"
                                                         : "-"),
           message.broker_name, lite_topic ? StrCat(message.topic, "/", *lite_topic) : message.topic,
           FindProperty(properties, property::kTags).value_or("-"),
           FindProperty(properties, property::kKeys).value_or("-"), or_dash(message.failure.consumer),
           or_dash(message.failure.reason)});
}

// Prints up to `count_max` of the selected dead letters for which `wanted` returns true.
template <class Wanted>
Status PrintDeadLetters(Session& session, const std::vector<DeadLetterQueue>& queues,
                        const DeadLetterSelection& selection, int64_t count_max, Wanted wanted) {
  Output& out = session.out();
  if (!out.json()) out.TableHeader(kDeadLetterTable);
  for (auto queue = queues.begin(); queue != queues.end() && count_max > 0; ++queue) {
    Status written;
    const auto scanned = ScanDeadLetters(session.cluster(), *queue, selection, [&](const auto& page) {
      session.ClearProgress();
      for (const DeadLetter& message : page) {
        if (wanted(message) && count_max-- > 0) PrintDeadLetter(out, message);
      }
      written = out.Flush();
      return written.ok() && count_max > 0;
    });
    session.ClearProgress();
    if (!written.ok()) return written;
    if (scanned.status().code() == StatusCode::kCancelled) return scanned.status();
    if (!scanned.ok()) session.ReportServerFailure(scanned.status());
  }
  return {};
}

Status RunDeadLetters(Session& session) {
  session.out().BeginStreaming();
  const auto selection = ParseDeadLetterSelection(session);
  if (!selection.ok()) return selection.status();
  const int64_t count_max = session.args().Number("count", INT64_MAX);
  if (count_max < 1) return UsageError("--count must be at least 1");
  const auto queues = FindDeadLetterQueues(session.cluster(), selection->group);
  if (!queues.ok()) return queues.status();
  if (queues->empty()) session.Warn(StrCat("group ", selection->group, " has no dead letters"));
  const bool only_pending = session.args().Has("pending");
  return PrintDeadLetters(session, *queues, *selection, count_max, [only_pending](const DeadLetter& message) {
    return !only_pending || message.pending();
  });
}

void PrintResendResult(Session& session, const DeadLetter& message, const proto::ResendResult& result) {
  session.ClearProgress();
  const int64_t offset = message.view.queue_offset.value;
  if (session.out().json()) {
    session.out().JsonLine(Json::Object(ToJson(message, result)));
  } else {
    session.out().Row(kResendTable, {message.id, message.broker_name, offset, result.outcome, result.detail});
  }
}

std::string SkippedDeadLettersText(int64_t already_resent, int64_t already_discarded) {
  return StrCat("; already resent ", already_resent,
                already_discarded > 0 ? StrCat("; already discarded ", already_discarded) : "");
}

Status PreviewResend(Session& session, const ResendPlan& plan) {
  const Status printed =
      PrintDeadLetters(session, plan.queues, plan.options.selection, INT64_MAX,
                       [&plan](const DeadLetter& message) { return NeedsResend(message, plan.options); });
  if (!printed.ok()) return printed;
  const bool discard = plan.options.discard;
  session.out().Line(StrCat(discard ? "would discard " : "would resend ", plan.to_resend,
                            SkippedDeadLettersText(plan.already_resent, plan.already_discarded)));
  Json::Members totals = {{discard ? "wouldDiscard" : "wouldResend", plan.to_resend},
                          {"alreadyResent", plan.already_resent}};
  if (discard || plan.already_discarded > 0) totals.emplace_back("alreadyDiscarded", plan.already_discarded);
  session.out().JsonLine(Json::Object(totals));
  return {};
}

Status ConfirmAndResend(Session& session, const ResendPlan& plan) {
  Output& out = session.out();
  const bool discard = plan.options.discard;
  const char* done = discard ? "discarded" : "resent";
  if (plan.to_resend > 0) {
    const Status confirmed =
        session.Confirm(StrCat(discard ? "discard " : "resend ", plan.to_resend, " dead letter(s) ",
                               discard ? "of" : "to", " group ", plan.options.selection.group));
    if (!confirmed.ok()) return confirmed;
  }
  if (!out.json()) out.TableHeader(kResendTable);
  const ResendTotals totals = ApplyResend(
      session.cluster(), plan, [&session](const DeadLetter& message, const proto::ResendResult& result) {
        PrintResendResult(session, message, result);
      });
  session.ClearProgress();
  out.Line(StrCat(done, " ", totals.resent,
                  SkippedDeadLettersText(totals.already_resent, totals.already_discarded), "; failed ",
                  totals.failed));
  out.JsonLine(Json::Object(ToJson(totals, plan.options)));
  if (totals.interrupted) return InterruptedError();
  if (totals.failed == 0 || !session.server_failure().ok()) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat("some dead letters were not ", done, "; fix the cause and run the command again")};
}

Status ResendOrDiscard(Session& session, const ResendOptions& options) {
  const auto plan = PlanResend(session.cluster(), options);
  session.ClearProgress();
  if (!plan.ok()) return plan.status();
  if (plan->queues.empty() && session.server_failure().ok())
    session.Warn(StrCat("no dead letter of group ", options.selection.group, " matches"));
  const Status done = session.dry_run() ? PreviewResend(session, *plan) : ConfirmAndResend(session, *plan);
  if (!done.ok() || plan->ids_not_found.empty() || !session.server_failure().ok()) return done;
  const std::vector<std::string> missing(plan->ids_not_found.begin(), plan->ids_not_found.end());
  return {StatusCode::kNotFound,
          StrCat("no selected dead letter has the id ", Join(missing, ", "), "; it may have expired")};
}

Status RunDiscardDeadLetters(Session& session) {
  session.out().BeginStreaming();
  auto selection = ParseDeadLetterSelection(session);
  if (!selection.ok()) return selection.status();
  return ResendOrDiscard(session, {.selection = *std::move(selection), .discard = true});
}

Status RunResendDeadLetters(Session& session) {
  session.out().BeginStreaming();
  auto selection = ParseDeadLetterSelection(session);
  if (!selection.ok()) return selection.status();
  const std::string again = session.args().Text("again", "0");
  // Not this host's time, because the brokers' clocks may be ahead of it.
  const Result<int64_t> again_before_ms =
      again == "now" ? Result<int64_t>(INT64_MAX) : ParseToolTime(again, session.env().clock().WallMillis());
  if (!again_before_ms.ok()) return UsageError(StrCat("--again: ", again_before_ms.status().text()));
  const ResendOptions options{.selection = *std::move(selection),
                              .again_before_ms = *again_before_ms,
                              .messages_per_second = session.args().Number("rate", 100)};
  if (options.messages_per_second < 1) return UsageError("--rate must be at least 1");
  return ResendOrDiscard(session, options);
}

// Prints the selected messages and returns them.
Result<HeldMessages> ShowHeldMessages(Session& session) {
  if (Status valid = RejectEmptyOptions(session); !valid.ok()) return valid;
  const Arguments& args = session.args();
  const int64_t count = args.Number("count", 100);
  if (count < 1 || count > proto::kInFlightPerRequestMax)
    return UsageError(StrCat("--count must be between 1 and ", proto::kInFlightPerRequestMax));
  const std::string age_text = args.Text("older-than", "0");
  const auto age = ParseToolDuration(ParseInt<int64_t>(age_text) ? age_text + "s" : age_text);
  if (!age)
    return UsageError("--older-than must be a number of seconds, or a duration such as 90s, 10m or 2h");
  InFlightSelection selection{.filter = {.consumer_group = args.Text("consumerGroup"),
                                         .topic = args.Text("topic"),
                                         .holder = args.Text("holder"),
                                         .min_age_millis = age->count(),
                                         .max_count = static_cast<int32_t>(count)},
                              .broker_name = args.Text("brokerName")};
  if (args.Has("queueId")) selection.filter.queue_id = static_cast<int32_t>(args.Number("queueId", 0));
  if (args.Has("offset")) selection.filter.offset = args.Number("offset", 0);
  auto held = FindInFlightMessages(session.cluster(), selection);
  if (!held.ok()) return held;
  const auto or_dash = [](const std::string& text) { return text.empty() ? Cell::Null() : Cell(text); };
  session.out().TableHeader(kHeldTable);
  for (const HeldMessage& message : held->oldest) {
    const proto::InFlightDelivery& delivery = message.delivery;
    session.out().Row(
        kHeldTable,
        {message.broker_name, delivery.topic, delivery.queue_id, delivery.offset,
         Cell::Time(delivery.pop_time), Cell::Time(delivery.deadline), or_dash(delivery.address),
         or_dash(delivery.client_id), or_dash(delivery.offset_msg_id), delivery.ordered},
        ToJson(message));
  }
  session.out().Field("total", held->total,
                      held->total == 0
                          ? "no matching message is in flight"
                          : StrCat("showing the oldest ", held->oldest.size(), " of ", held->total));
  return held;
}

Status RunInFlight(Session& session) { return ShowHeldMessages(session).status(); }

Status RunReleaseInFlight(Session& session) {
  const auto held = ShowHeldMessages(session);
  if (!held.ok() || held->oldest.empty()) return held.status();
  const std::string group = session.args().Text("consumerGroup");
  const bool ordered =
      std::ranges::any_of(held->oldest, [](const HeldMessage& message) { return message.delivery.ordered; });
  const std::string what =
      StrCat("release ", held->oldest.size(), " message(s) of group ", group,
             ordered ? ", and the other in-flight messages of their ordered queues" : "");
  if (session.dry_run()) {
    session.out().Message(StrCat("would ", what));
    return {};
  }
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  const std::vector<ReleaseOutcome> outcomes =
      ReleaseInFlightMessages(session.cluster(), group, held->oldest);
  session.out().Line("");
  session.out().TableHeader(kReleaseTable);
  for (size_t i = 0; i < outcomes.size(); ++i) {
    const HeldMessage& message = held->oldest[i];
    const char* outcome = outcomes[i] == ReleaseOutcome::kReleased      ? "released"
                          : outcomes[i] == ReleaseOutcome::kNotInFlight ? "notInFlight"
                                                                        : "unknown";
    session.out().Row(kReleaseTable, {message.broker_name, message.delivery.topic, message.delivery.queue_id,
                                      message.delivery.offset, outcome});
  }
  return {};
}

constexpr CliOption kOfGroup = {"g", "consumerGroup", ValueKind::kGroup, Need::kRequired,
                                "consumer group name"};
constexpr CliOption kOfTopic = {"t", "topic", ValueKind::kTopic, Need::kOptional,
                                "only messages of this topic (default: all topics)"};
constexpr CliOption kWithIds = {"i", "msgId", ValueKind::kText, Need::kOptional,
                                "only messages with these ids, separated by commas"};
constexpr CliOption kDeadSince = {"b", "beginTimestamp", ValueKind::kTime, Need::kOptional,
                                  "only messages that became dead letters at or after this time"};
constexpr CliOption kDeadBefore = {"e", "endTimestamp", ValueKind::kTime, Need::kOptional,
                                   "only messages that became dead letters before this time"};
constexpr CliOption kWithTags = {"x", "subExpression", ValueKind::kText, Need::kOptional,
                                 "tag filter, such as 'TagA || TagB'"};
constexpr CliOption kMatchingSql = {"", "sql", ValueKind::kText, Need::kOptional,
                                    "SQL92 filter on the properties, such as 'weight > 30'"};

constexpr CliOption kDeadLettersOptions[] = {
    kOfGroup,
    kOfTopic,
    kWithIds,
    kDeadSince,
    kDeadBefore,
    kWithTags,
    kMatchingSql,
    {"p", "pending", ValueKind::kFlag, Need::kOptional,
     "only messages that have been neither resent nor discarded"},
    {"c", "count", ValueKind::kLong, Need::kOptional, "stop after this many messages (default: unlimited)"}};
constexpr CliOption kDiscardDeadLettersOptions[] = {kOfGroup,    kOfTopic,  kWithIds,    kDeadSince,
                                                    kDeadBefore, kWithTags, kMatchingSql};
constexpr CliOption kResendDeadLettersOptions[] = {
    kOfGroup,
    kOfTopic,
    kWithIds,
    kDeadSince,
    kDeadBefore,
    kWithTags,
    kMatchingSql,
    {"r", "rate", ValueKind::kInt, Need::kOptional, "maximum messages per second (default: 100)"},
    {"", "again", ValueKind::kText, Need::kOptional,
     "also resend messages that were last resent before this time, or 'now' for all; with --msgId, "
     "discarded ones too"}};
constexpr CliOption kInFlightOptions[] = {
    kOfGroup,
    kOfTopic,
    {"b", "brokerName", ValueKind::kBroker, Need::kOptional, "only messages on this broker"},
    {"i", "queueId", ValueKind::kInt, Need::kOptional, "only messages in queues with this id"},
    {"o", "offset", ValueKind::kLong, Need::kOptional, "only messages at this queue offset"},
    {"", "holder", ValueKind::kText, Need::kOptional,
     "only messages held by this client id or connection (host:port)"},
    {"", "older-than", ValueKind::kText, Need::kOptional,
     "only messages popped at least this long ago, such as 10m; the default unit is seconds"},
    {"c", "count", ValueKind::kInt, Need::kOptional,
     "select this many of the oldest messages, up to 1000 (default: 100)"}};

constexpr CommandSpec kRedeliveryCommands[] = {
    {"deadLetters", "Messages", "List a group's dead letters, or export them as JSON lines",
     kDeadLettersOptions, "mqadmin deadLetters -g billing --pending", ServerRequirement::kNameServer,
     RunDeadLetters},
    {"resendDeadLetters", "Messages", "Redeliver dead letters to their group, each only once",
     kResendDeadLettersOptions, "mqadmin resendDeadLetters -g billing -x paid --rate 50",
     ServerRequirement::kNameServer, RunResendDeadLetters},
    {"discardDeadLetters", "Messages", "Mark dead letters as discarded, so that counts and resends skip them",
     kDiscardDeadLettersOptions, "mqadmin discardDeadLetters -g billing -x test",
     ServerRequirement::kNameServer, RunDiscardDeadLetters},
    {"inFlight", "Messages", "List a pop group's oldest in-flight messages and their holders",
     kInFlightOptions, "mqadmin inFlight -g billing", ServerRequirement::kNameServer, RunInFlight},
    {"releaseInFlight", "Messages", "Make a pop group's in-flight messages available again now",
     kInFlightOptions, "mqadmin releaseInFlight -g billing --older-than 10m", ServerRequirement::kNameServer,
     RunReleaseInFlight},
};

}  // namespace

std::span<const CommandSpec> RedeliveryCommands() { return kRedeliveryCommands; }

}  // namespace orbitmq::tools
