// SPDX-License-Identifier: Apache-2.0
// The drainBroker command (an OrbitMQ extension): prepares a replica group to be taken out of service.
#include "common/base/strings.h"
#include "tools/admin/actions/drain_broker.h"
#include "tools/admin/text/durations.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kDrainItemFormat[] = "%-24s %-40s %-24s %-12s %s%n";
constexpr TableFormat kDrainItems = {"remaining", kDrainItemFormat, kDrainItemFormat,
                                     "#Kind|#Topic|#Group|#Messages|#Blocks"};

Result<Duration> ReadDrainSpan(const Arguments& args, std::string_view name, Duration fallback) {
  if (!args.Has(name)) return fallback;
  const auto span = ParseToolDuration(args.Text(name));
  if (!span || *span > std::chrono::hours(24 * 3650))
    return UsageError(StrCat("--", name, " must be an integer followed by s, m, h or d, such as 90s"));
  return Duration(*span);
}

Result<DrainOptions> ReadDrainOptions(const Arguments& args) {
  DrainOptions options{.broker_name = args.Text("brokerName"), .wait = args.Has("wait")};
  const auto after = ReadDrainSpan(args, "move-timers-after", *options.move_timers_after);
  if (!after.ok()) return after.status();
  if (*after < kMoveTimersAfterMin) return UsageError("--move-timers-after must be at least 1m");
  const auto quiet = ReadDrainSpan(args, "quiet-period", options.quiet_period);
  if (!quiet.ok()) return quiet.status();
  if (args.Has("keep-timers") && args.Has("move-timers-after"))
    return UsageError("--keep-timers and --move-timers-after are mutually exclusive");
  options.move_timers_after = args.Has("keep-timers") ? std::nullopt : std::optional(*after);
  options.quiet_period = *quiet;
  return options;
}

void WarnAboutDrainedTopics(Session& session, const DrainPlan& plan) {
  for (const std::string& warning : DrainWarnings(plan)) session.Warn(warning);
  for (const std::string& topic : plan.sole_topics) session.out().Append("soleTopics", topic);
  for (const std::string& topic : plan.ordered_topics) session.out().Append("orderedTopics", topic);
  for (const std::string& topic : plan.lite_parents) session.out().Append("orderedTopics", topic);
  if (HasArchive(plan.archive.state)) session.out().JsonField("archiveDirectory", plan.archive.directory);
  if (plan.timers_without_destination > 0)
    session.out().JsonField("timersWithoutDestination", plan.timers_without_destination);
}

void PrintDrainResult(Session& session, const std::string& name, const DrainResult& result) {
  Output& out = session.out();
  session.ClearProgress();
  int64_t moved = 0;
  for (const auto& [destination, count] : result.moved.by_destination) {
    out.Message(StrCat("moved ", Pluralize(count, "timer message"), " to ", destination));
    moved += count;
  }
  out.JsonField("timersMoved", moved);
  for (const auto& [topic, left] : result.moved.left_by_topic) {
    out.Append("timersNotMoved",
               Json::Object({{"topic", topic}, {"count", left.count}, {"error", left.first_error}}));
  }
  out.JsonFields(ToJson(result.status));
  if (!out.json() && !result.status.items.empty()) {
    out.TableHeader(kDrainItems);
    for (const DrainItem& item : result.status.items)
      out.Row(kDrainItems, {item.kind, item.topic, item.group, item.count, Cell::YesNo(item.blocks)});
  }
  for (const DrainItem& item : result.status.items) {
    if (!item.blocks) session.Warn(StrCat(item.kind, " stay on ", name, "; save any that you need"));
  }
  for (const std::string& obstacle : result.status.obstacles) out.Line(obstacle);
  out.Field("safeToStop", result.safe_to_stop,
            StrCat(name, result.safe_to_stop ? " is safe to stop" : " is not safe to stop yet"));
}

Status UndoDrain(Session& session) {
  for (const char* option : {"wait", "keep-timers", "move-timers-after", "quiet-period"}) {
    if (session.args().Has(option)) return UsageError(StrCat("--undo cannot be combined with --", option));
  }
  const auto target = FindDrainTarget(session.cluster(), session.args().Text("brokerName"));
  if (!target.ok()) return target.status();
  const std::string what = StrCat("the write permission of ", target->name, " on ",
                                  Pluralize(std::ssize(target->replicas), "replica"));
  if (Status s = SetWritePermission(session.cluster(), *target, WritePermission::kGranted); !s.ok()) return s;
  session.ReportSuccess(StrCat("restored ", what));
  return {};
}

Status RunDrainBroker(Session& session) {
  if (session.args().Has("undo")) return UndoDrain(session);
  auto options = ReadDrainOptions(session.args());
  if (!options.ok()) return options.status();
  const auto plan = PlanDrain(session.cluster(), *options);
  session.ClearProgress();
  // Planning polls for interrupts, but Ctrl-C must end the prompt below.
  if (session.process().release_interrupts != nullptr && session.process().release_interrupts())
    return {StatusCode::kCancelled, "interrupted"};
  if (!plan.ok()) return plan.status();
  if (plan->is_apache) options->move_timers_after.reset();
  WarnAboutDrainedTopics(session, *plan);
  const std::string& name = options->broker_name;
  const std::string permission = StrCat("the write permission of ", name, " on ",
                                        Pluralize(std::ssize(plan->target.replicas), "replica"));
  const std::string what = DescribeDrain(*plan);
  if (session.dry_run()) {
    session.out().Message(StrCat("would ", what));
    PrintDrainResult(session, name, {.status = InspectDrain(session.cluster(), name)});
    return {};
  }
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  if (Status s = SetWritePermission(session.cluster(), plan->target, WritePermission::kRevoked); !s.ok())
    return s.Annotate("not all replicas have stopped accepting writes; run the command again, or use --undo");
  session.out().Message(StrCat("revoked ", permission));
  const DrainResult result = AwaitDrained(session.cluster(), *options);
  PrintDrainResult(session, name, result);
  if (!result.safe_to_stop) session.ReportNegativeResult();
  return {};
}

constexpr CliOption kDrainBroker[] = {
    {"b", "brokerName", ValueKind::kBroker, Need::kRequired, "replica group name"},
    {"", "wait", ValueKind::kFlag, Need::kOptional, "keep checking until the group is safe to stop"},
    {"", "move-timers-after", ValueKind::kText, Need::kOptional,
     "move the timer messages that are due later than this, such as 2h (default: 10m; at least 1m)"},
    {"", "keep-timers", ValueKind::kFlag, Need::kOptional, "move no timer messages"},
    {"", "quiet-period", ValueKind::kText, Need::kOptional,
     "how long no message may arrive; must exceed the producers' route refresh interval (default: 35s)"},
    {"", "undo", ValueKind::kFlag, Need::kOptional,
     "restore the write permission; moved timer messages stay on their new groups"}};

constexpr CommandSpec kDrainCommands[] = {
    {"drainBroker", "Brokers", "Stop writes to a replica group and report when it is safe to stop",
     kDrainBroker, "mqadmin drainBroker -b broker-a --dry-run", ServerRequirement::kNameServer,
     RunDrainBroker},
};

}  // namespace

std::span<const CommandSpec> DrainCommands() { return kDrainCommands; }

}  // namespace orbitmq::tools
