// SPDX-License-Identifier: Apache-2.0
// Lists, exports, resends and discards the dead letters of a group.
#include <algorithm>
#include <functional>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "tools/admin/actions/redelivery.h"
#include "tools/admin/query/topics/topic_view.h"
#include "tools/admin/text/plural.h"
#include "tools/console/api/api_call.h"

namespace orbitmq::tools::console {
namespace {

// A page ends early at these limits, so that a rare match or large bodies do not block a thread.
constexpr int64_t kScannedPerPageMax = 5000;
constexpr size_t kPageBytesMax = size_t{4} << 20;

Result<DeadLetterSelection> SelectionOf(const ApiCall& call) {
  const Parameters& parameters = call.parameters();
  auto filter = call.Filter();
  if (!filter.ok()) return filter.status();
  const std::vector<std::string> ids = parameters.TextList("ids");
  return DeadLetterSelection{.group = parameters.Text("group"),
                             .topic = parameters.Text("topic"),
                             .ids = {ids.begin(), ids.end()},
                             .filter = *std::move(filter)};
}

// Returns the queues from the cursor on, with their ranges. A cursor is "offset:broker name".
Result<std::vector<DeadLetterQueue>> QueuesFromCursor(ApiCall& call, int64_t& total) {
  const std::string group = call.parameters().Text("group");
  const std::string cursor = call.parameters().Text("cursor", "0:");
  const size_t colon = cursor.find(':');
  const auto offset = ParseInt<int64_t>(cursor.substr(0, colon));
  if (!offset || colon == cursor.npos) return UsageError("cursor must be that of an earlier response");
  const std::string first_broker = cursor.substr(colon + 1);
  auto queues = FindDeadLetterQueues(call.cluster(), group);
  if (!queues.ok() || queues->empty()) return queues;
  auto stats = FetchTopicStats(call.cluster(), DlqTopic(group), DlqTopic(group));
  if (!stats.ok()) return stats.status();
  for (DeadLetterQueue& queue : *queues) {
    const proto::TopicOffset& range = stats->offset_table[{DlqTopic(group), queue.broker_name, 0}];
    total += range.max_offset - range.min_offset;
    queue.begin = std::max(range.min_offset, queue.broker_name == first_broker ? *offset : 0);
    queue.end = range.max_offset;
  }
  std::erase_if(*queues, [&](const DeadLetterQueue& queue) {
    return queue.broker_name < first_broker || queue.begin >= queue.end;
  });
  return queues;
}

ApiResult PageOfDeadLetters(ApiCall& call, const std::function<Json(const DeadLetter&)>& to_json) {
  const auto selection = SelectionOf(call);
  if (!selection.ok()) return selection.status();
  int64_t total = 0;
  const auto queues = QueuesFromCursor(call, total);
  if (!queues.ok()) return queues.status();
  const bool only_pending = call.parameters().Bool("pending").value_or(false);
  const auto count_max = static_cast<size_t>(call.parameters().Integer("limit").value_or(50));
  std::vector<Json> items;
  size_t bytes = 0;
  std::optional<std::string> cursor;
  for (DeadLetterQueue queue : *queues) {
    const int64_t end = std::exchange(queue.end, std::min(queue.end, queue.begin + kScannedPerPageMax));
    const auto scanned =
        ScanDeadLetters(call.cluster(), queue, *selection, [&](const std::vector<DeadLetter>& page) {
          for (const DeadLetter& message : page) {
            if (only_pending && !message.pending()) continue;
            if (items.size() >= count_max || bytes >= kPageBytesMax) {
              cursor = StrCat(message.view.queue_offset.value, ":", queue.broker_name);
              return false;
            }
            bytes += items.emplace_back(to_json(message)).text().size();
          }
          return true;
        });
    if (!scanned.ok()) return scanned.status();
    if (!cursor && queue.end < end) cursor = StrCat(queue.end, ":", queue.broker_name);
    if (cursor) break;
  }
  return Json::Members{{"items", Json::Array(items)}, {"cursor", cursor}, {"total", total}};
}

ApiResult GetDeadLetters(ApiCall& call) {
  return PageOfDeadLetters(call, [](const DeadLetter& message) {
    const auto text = [&message](std::string_view name) {
      return FindProperty(message.view.properties, name).value_or("").substr(0, 300);
    };
    return Json::Object({{"msgId", message.id},
                         {"offsetMsgId", message.offset_id},
                         {"topic", message.topic},
                         {"brokerName", message.broker_name},
                         {"queueOffset", message.view.queue_offset.value},
                         {"tag", text(property::kTags)},
                         {"keys", text(property::kKeys)},
                         {"reconsumeTimes", message.view.reconsume_times},
                         {"storeTimestamp", ToEpochMillis(message.view.store_time)},
                         {"resentTimestamp", Json::Time(message.resent_ms.value_or(0))},
                         {"discardedTimestamp", Json::Time(message.discarded_ms)},
                         {"failureReason", message.failure.reason},
                         {"failureConsumer", message.failure.consumer}});
  });
}

ApiResult ExportDeadLetters(ApiCall& call) {
  return PageOfDeadLetters(
      call, [](const DeadLetter& message) { return Json::Object(ToJson(message, kPageBytesMax)); });
}

void DescribeDeadLetterChange(ApiCall& call, const ResendPlan& plan) {
  const Parameters& parameters = call.parameters();
  const bool discard = plan.options.discard;
  const std::string& group = plan.options.selection.group;
  std::vector<std::string> skipped;
  if (plan.already_resent > 0) skipped.push_back(StrCat(plan.already_resent, " already resent"));
  if (plan.already_discarded > 0) skipped.push_back(StrCat(plan.already_discarded, " already discarded"));
  const std::string count = Pluralize(plan.to_resend, "dead letter");
  call.Describe(StrCat(discard ? StrCat("discard ", count, " of group ", group)
                               : StrCat("resend ", count, " to group ", group, " only"),
                       skipped.empty() ? "" : ", and skip ", Join(skipped, " and ")));
  call.AddCommand(
      discard ? "discardDeadLetters" : "resendDeadLetters",
      {{"consumerGroup", group},
       {"msgId", parameters.Has("ids") ? std::optional(Join(parameters.TextList("ids"), ",")) : std::nullopt},
       {"topic", call.Given("topic")},
       {"subExpression", call.Given("tag")},
       {"sql", call.Given("sql")},
       {"rate", discard ? std::nullopt : call.Given("rate")},
       {"again", plan.options.again_before_ms > 0 ? std::optional<std::string>("now") : std::nullopt}});
}

ApiResult ChangeDeadLetters(ApiCall& call, ResendOptions options) {
  auto selection = SelectionOf(call);
  if (!selection.ok()) return selection.status();
  options.selection = *std::move(selection);
  const auto plan = PlanResend(call.cluster(), options);
  if (!plan.ok()) return plan.status();
  const std::vector<std::string> unread = call.report().warnings();
  for (const std::string& id : plan->ids_not_found)
    call.report().Warn(StrCat("no selected dead letter has the id ", Printable(id), "; it may have expired"));
  DescribeDeadLetterChange(call, *plan);
  if (call.dry_run()) return Json::Members();
  const int64_t selected = plan->to_resend + plan->already_resent + plan->already_discarded;
  call.report().SetTotal(selected);
  const ResendTotals totals =
      ApplyResend(call.cluster(), *plan, [&call](const auto& message, const auto& result) {
        const bool failed = result.outcome == proto::resend_outcome::kFailed ||
                            result.outcome == proto::resend_outcome::kUnknown;
        call.report().AddOutcome(Json::Object(ToJson(message, result)),
                                 failed ? Report::ItemResult::kFailed : Report::ItemResult::kSucceeded);
      });
  const char* done = options.discard ? "discarded" : "resent";
  const char* repeat = options.discard ? "discard again" : "resend again";
  if (totals.interrupted) {
    return Status(StatusCode::kCancelled,
                  StrCat("stopped after ", options.discard ? "discarding " : "resending ", totals.resent,
                         "; ", repeat, " to continue"));
  }
  if (totals.resent + totals.already_resent + totals.already_discarded < selected) {
    return Status(StatusCode::kUnknown, StrCat("only ", totals.resent, " of ", plan->to_resend,
                                               " dead letters were ", done, "; fix the cause and ", repeat));
  }
  if (!unread.empty()) {
    return Status(
        StatusCode::kUnknown,
        StrCat(done, " ", totals.resent, ", but some dead letters could not be read; ", repeat, " later"));
  }
  return ToJson(totals, options);
}

ApiResult ResendDeadLetters(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  return ChangeDeadLetters(call, {.again_before_ms = parameters.Bool("again").value_or(false) ? INT64_MAX : 0,
                                  .messages_per_second = parameters.Integer("rate").value_or(100)});
}

ApiResult DiscardDeadLetters(ApiCall& call) { return ChangeDeadLetters(call, {.discard = true}); }

}  // namespace

std::vector<Route> DeadLetterRoutes() {
  using enum Route::Kind;
  const Parameter topic = TextParameter("topic"), tag = TextParameter("tag"), sql = TextParameter("sql");
  const std::vector<Parameter> listing = {
      topic, tag, sql, BoolParameter("pending"), TextParameter("cursor"), IntParameter("limit", 1, 500)};
  return {{"GET", "/groups/{group}/dead-letters", kQuery, GetDeadLetters, listing},
          {"GET", "/groups/{group}/dead-letters/export", kQuery, ExportDeadLetters, listing},
          {"POST",
           "/groups/{group}/dead-letters/resend",
           kJob,
           ResendDeadLetters,
           {topic,
            tag,
            sql,
            {"ids", Parameter::Type::kTextList},
            IntParameter("rate", 1, 100'000),
            BoolParameter("again")},
           "Resending dead letters"},
          {"POST",
           "/groups/{group}/dead-letters/discard",
           kJob,
           DiscardDeadLetters,
           {topic, tag, sql, {"ids", Parameter::Type::kTextList}},
           "Discarding dead letters"}};
}

}  // namespace orbitmq::tools::console
