// SPDX-License-Identifier: Apache-2.0
// Commands that change the offsets of consumer groups.
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/mqadmin/query/group_view.h"
#include "tools/mqadmin/session/session.h"
#include "tools/mqadmin/text/java_format.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kEndOfQueue = -1;  // Timestamp value that selects the end of the queue.
constexpr int64_t kByTime = -1;      // Offset value that selects a reset by timestamp.

constexpr TableFormat kOffsets = {"offsets", "%-40s  %-40s  %-40s%n", "%-40s  %-40s  %-40s%n",
                                  "#brokerName|#queueId|#offset"};
constexpr char kOldFormat[] = "%-20s  %-20s  %-20s  %-20s  %-20s  %-20s%n";
constexpr TableFormat kOldReset = {
    "offsets", kOldFormat, kOldFormat,
    "#brokerName|#queueId|#brokerOffset|#consumerOffset|#timestampOffset|#resetOffset"};
constexpr TableFormat kOldSkip = {
    "offsets", kOldFormat, kOldFormat,
    "#brokerName|#queueId|#brokerOffset|#consumerOffset|#timestampOffset|#rollbackOffset"};

// The parameters of a reset.
struct Reset {
  std::string group;
  std::string topic;
  std::string cluster;  // The cluster whose route is used; may be empty.
  std::string given{};  // The time as the user entered it.
  int64_t timestamp = kEndOfQueue;
  bool force = true;
};

Reset ResetFromOptions(const Arguments& args) {
  return {.group = args.Text("group"),
          .topic = args.Text("topic"),
          .cluster = args.Text("cluster"),
          .force = args.Bool("force", true)};
}

// The results of a reset on all brokers.
struct ResetResult {
  bool by_brokers = false;  // Some brokers performed the reset themselves.
  std::map<MessageQueue, int64_t> queues{};
  bool by_offsets = false;  // Some brokers had no members online, so mqadmin committed the offsets.
  std::vector<std::vector<Cell>> rows{};  // The queues of those brokers.
};

// Returns the queue offset that corresponds to `timestamp`.
Result<int64_t> OffsetAt(Session& session, const Endpoint& broker, const MessageQueue& queue,
                         int64_t timestamp) {
  if (timestamp == kEndOfQueue) {
    return session.admin().Call(&net::BrokerStub::GetMaxOffset, broker, queue.topic, queue.queue_id);
  }
  proto::SearchOffsetRequestHeader header;
  header.topic = queue.topic;
  header.queue_id = queue.queue_id;
  header.timestamp = timestamp;
  return session.admin().Call(&net::BrokerStub::SearchOffset, broker, header);
}

proto::UpdateConsumerOffsetRequestHeader Commit(const std::string& group, const MessageQueue& queue,
                                                int64_t offset) {
  proto::UpdateConsumerOffsetRequestHeader header;
  header.consumer_group = group;
  header.topic = queue.topic;
  header.queue_id = queue.queue_id;
  header.commit_offset = offset;
  return header;
}

// Resets a group that has no members online by computing and committing the offset of each queue on `broker`.
// As in Apache's mqadmin, an offset moves forward only with `force`.
Status ResetByOffsets(Session& session, const Reset& reset, const Endpoint& broker, ResetResult& moved) {
  proto::GetConsumeStatsRequestHeader header;
  header.consumer_group = reset.group;
  header.topic = reset.topic;
  const auto stats = session.admin().Call(&net::AdminStub::GetConsumeStats, broker, header);
  if (!stats.ok()) return stats.status();
  for (const auto& [queue, offset] : stats->offset_table) {
    const auto found = OffsetAt(session, broker, queue, reset.timestamp);
    if (!found.ok()) return found.status();
    const bool moves = reset.force || *found <= offset.committed();
    const int64_t target = moves ? *found : offset.committed();
    if (moves) {
      const auto written = session.admin().Call(&net::BrokerStub::UpdateConsumerOffset, broker,
                                                Commit(reset.group, queue, target));
      if (!written.ok()) return written.status();
    }
    moved.rows.push_back({Cell::Truncated(queue.broker_name, 32), queue.queue_id, offset.broker_offset,
                          offset.committed(), *found, target});
  }
  return {};
}

bool NotOnline(const Status& status) { return status.wire_code() == proto::ResponseCode::kConsumerNotOnline; }

// Requests each master to reset the offsets and notify the members. If a master has no members to notify,
// commits the offsets directly instead.
Status ResetAll(Session& session, const Reset& reset, ResetResult& moved) {
  const auto route = session.cluster().Route(reset.cluster.empty() ? reset.topic : reset.cluster);
  if (!route.ok()) return route.status();
  proto::ResetOffsetRequestHeader header;
  header.topic = reset.topic;
  header.group = reset.group;
  header.timestamp = reset.timestamp;
  header.force = reset.force;
  const std::string what = StrCat("reset the offsets of group ", reset.group, " in ", reset.topic);
  const Status done =
      session.ApplyToEach(session.cluster().MastersOfRoute(*route), [&](const Endpoint& broker) -> Status {
        const auto reply = session.Change(what, &net::AdminStub::ResetOffset, broker, header);
        if (reply.ok()) {
          moved.by_brokers = !session.dry_run();
          moved.queues.insert(reply->offset_table.begin(), reply->offset_table.end());
          return {};
        }
        if (!NotOnline(reply.status())) return reply.status();
        moved.by_offsets = true;
        return ResetByOffsets(session, reset, broker, moved);
      });
  const bool nothing = moved.by_offsets && moved.rows.empty() && !moved.by_brokers;
  return done.ok() && nothing ? NoOffsetsError({.group = reset.group, .topic = reset.topic}) : done;
}

// Prints the new offsets, including those that were reset before a broker failed. A non-empty heading is
// printed above its table.
void PrintResetResult(Session& session, const ResetResult& moved, const TableFormat& by_offsets,
                      const std::string& head = {}, const std::string& head_by_offsets = {}) {
  if (moved.by_brokers) {
    if (!head.empty()) session.ReportSuccess(head);
    session.out().TableHeader(kOffsets);
    for (const auto& [queue, offset] : moved.queues) {
      session.out().Row(kOffsets, {Cell::Truncated(queue.broker_name, 32), queue.queue_id, offset});
    }
  }
  if (!moved.by_offsets) return;
  if (!head_by_offsets.empty()) session.ReportSuccess(head_by_offsets);
  session.out().TableHeader(by_offsets);
  for (const std::vector<Cell>& row : moved.rows) session.out().Row(by_offsets, row);
}

// Resets one queue in two steps:
//   1. Sends a reset request. The broker validates it, notifies the members and replaces any pending reset.
//   2. Commits the offset, for brokers that notify no members or can only reset entire topics.
// Such brokers must not change the other queues, so the request is not forced and its timestamp is the end of
// the queue. (Apache's mqadmin commits first and then sends timestamp 0, which causes them to rewind every
// queue to the beginning.)
Status SetQueueOffset(Session& session, const Reset& reset, const Endpoint& broker, const MessageQueue& queue,
                      int64_t offset) {
  proto::ResetOffsetRequestHeader header;
  header.topic = queue.topic;
  header.group = reset.group;
  header.queue_id = queue.queue_id;
  header.offset = offset;
  header.timestamp = kEndOfQueue;
  header.force = false;
  const auto moved = session.Change(
      StrCat("set the offset of group ", reset.group, ", queue ", queue.queue_id, " to ", offset),
      &net::AdminStub::ResetOffset, broker, header);
  if (!moved.ok() && !NotOnline(moved.status())) return moved.status();
  if (session.dry_run()) return {};
  const auto written = session.admin().Call(&net::BrokerStub::UpdateConsumerOffset, broker,
                                            Commit(reset.group, queue, offset));
  return written.ok() ? Status() : written.status();
}

// With -b and -q: resets one queue to the given offset, or to the offset for the given time.
Status ResetOneQueue(Session& session, const Reset& reset, int32_t queue_id) {
  const auto broker = session.Address("broker");
  if (!broker.ok()) return broker.status();
  session.ReportSuccess(StrCat("start reset consumer offset by specified, group[", reset.group, "], topic[",
                               reset.topic, "], queueId[", queue_id, "], broker[", broker->ToString(),
                               "], timestamp(string)[", reset.given, "], timestamp(long)[", reset.timestamp,
                               "]"));
  const MessageQueue queue{reset.topic, "", queue_id};
  const int64_t given = session.args().Number("offset", kByTime);
  const auto offset =
      given != kByTime ? Result<int64_t>(given) : OffsetAt(session, *broker, queue, reset.timestamp);
  if (!offset.ok()) return offset.status();
  if (Status moved = SetQueueOffset(session, reset, *broker, queue, *offset); !moved.ok()) return moved;
  session.ReportSuccess(StrCat("reset consumer offset to ", *offset));
  return {};
}

Status RunResetOffsetByTime(Session& session) {
  const Arguments& args = session.args();
  Reset reset = ResetFromOptions(args);
  reset.given = args.Text("timestamp");
  if (reset.given == "now") {
    reset.timestamp = session.env().clock().WallMillis();
  } else {
    const auto time = ParseToolTime(reset.given);
    if (!time.ok()) return UsageError(StrCat("option -s/--timestamp: ", time.status().text(), ", or now"));
    reset.timestamp = *time;
  }
  const auto queue_id = static_cast<int32_t>(args.Number("queue", 0));
  if (queue_id < 0) return UsageError(StrCat("option -q/--queue: ", queue_id, " is not a valid queue id"));
  if (Status confirmed = session.Confirm(StrCat("reset the offsets of group ", reset.group, " in topic ",
                                                reset.topic, " to time ", reset.given));
      !confirmed.ok()) {
    return confirmed;
  }
  if (args.Has("broker") && args.Has("queue")) return ResetOneQueue(session, reset, queue_id);
  ResetResult moved;
  const Status done = ResetAll(session, reset, moved);
  const std::string rest =
      StrCat("group[", reset.group, "], topic[", reset.topic, "], force[", reset.force,
             "], timestamp(string)[", reset.given, "], timestamp(long)[", reset.timestamp, "]");
  PrintResetResult(session, moved, kOldReset, StrCat("start reset consumer offset by specified, ", rest),
                   StrCat("reset consumer offset by specified ", rest));
  return done;
}

Status RunSkipAccumulatedMessage(Session& session) {
  const Reset reset = ResetFromOptions(session.args());
  if (Status confirmed = session.Confirm(
          StrCat("skip all unconsumed messages of topic ", reset.topic, " for group ", reset.group));
      !confirmed.ok()) {
    return confirmed;
  }
  ResetResult moved;
  const Status done = ResetAll(session, reset, moved);
  PrintResetResult(session, moved, kOldSkip);
  return done;
}

// Copies the offsets of one broker's queues to another group.
Status CloneAt(Session& session, const Endpoint& broker, const std::string& name, const std::string& to,
               const proto::ConsumeStats& stats) {
  for (const auto& [queue, offset] : stats.offset_table) {
    if (queue.broker_name != name || offset.consumer_offset < 0) continue;
    const auto written = session.Change(
        StrCat("set the offset of group ", to, ", queue ", queue.queue_id, " to ", offset.committed()),
        &net::BrokerStub::UpdateConsumerOffset, broker, Commit(to, queue, offset.committed()));
    if (!written.ok()) return written.status();
  }
  return {};
}

Status RunCloneGroupOffset(Session& session) {
  const std::string from = session.args().Text("srcGroup");
  const std::string to = session.args().Text("destGroup");
  const std::string topic = session.args().Text("topic");
  const auto stats = ConsumeStatsOfGroup(session, {.group = from, .topic = topic, .committed_only = true});
  if (!stats.ok()) return stats.status();
  const auto route = session.cluster().Route(topic);
  if (!route.ok()) return route.status();
  if (Status confirmed =
          session.Confirm(StrCat("set the offsets of group ", to, " to those of group ", from));
      !confirmed.ok()) {
    return confirmed;
  }
  std::map<Endpoint, std::string> names;
  for (const proto::BrokerData& broker : route->broker_datas) {
    if (const auto master = MasterAddress(broker)) names.emplace(*master, broker.broker_name);
  }
  const Status cloned = session.ApplyToEach(
      session.cluster().MastersOfRoute(*route),
      [&](const Endpoint& broker) { return CloneAt(session, broker, names.at(broker), to, *stats); });
  if (!cloned.ok()) return cloned;
  session.ReportSuccess(
      StrCat("clone group offset success. srcGroup[", from, "], destGroup=[", to, "], topic[", topic, "]"));
  return {};
}

constexpr OptionSpec kGroup = {"g", "group", ValueKind::kGroup, Need::kRequired, "consumer group name"};
constexpr OptionSpec kTopic = {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"};
constexpr OptionSpec kForce = {"f", "force", ValueKind::kBool, Need::kOptional,
                               "also move offsets forward, skipping messages (default: true)"};
constexpr OptionSpec kCluster = {"c", "cluster", ValueKind::kCluster, Need::kOptional,
                                 "look up the brokers in the route of this cluster or parent topic"};

constexpr OptionSpec kResetOffsetByTime[] = {
    kGroup,
    kTopic,
    {"s", "timestamp", ValueKind::kText, Need::kRequired,
     "target time: 'now', epoch milliseconds, or a local time such as 2026-01-31#13:45:10:000"},
    kForce,
    {"", "cplus", ValueKind::kFlag, Need::kOptional, "ignored; brokers detect C++ clients automatically"},
    {"b", "broker", ValueKind::kAddress, Need::kOptional, "with -q, the address of the queue's broker"},
    {"q", "queue", ValueKind::kInt, Need::kOptional, "with -b, reset only the queue with this id"},
    {"o", "offset", ValueKind::kLong, Need::kOptional,
     "with -b and -q, reset to this offset (default: -1, which uses the timestamp)"},
    kCluster};
constexpr OptionSpec kSkip[] = {kGroup, kTopic, kForce, kCluster};
constexpr OptionSpec kClone[] = {
    {"s", "srcGroup", ValueKind::kGroup, Need::kRequired, "source consumer group"},
    {"d", "destGroup", ValueKind::kGroup, Need::kRequired,
     "destination consumer group, which must not be consuming"},
    kTopic,
    {"o", "offline", ValueKind::kText, Need::kOptional, "ignored, as in Apache's mqadmin"}};

constexpr CommandSpec kOffsetCommands[] = {
    {"resetOffsetByTime", "Offsets", "Reset a consumer group's offsets to a point in time",
     kResetOffsetByTime, "mqadmin resetOffsetByTime -g billing -t orders -s 2026-01-31#13:45:10:000",
     ServerRequirement::kNameServer, RunResetOffsetByTime},
    {"skipAccumulatedMessage", "Offsets", "Skip a consumer group's backlog in a topic", kSkip,
     "mqadmin skipAccumulatedMessage -g billing -t orders --yes", ServerRequirement::kNameServer,
     RunSkipAccumulatedMessage},
    {"cloneGroupOffset", "Offsets", "Copy offsets from one consumer group to another", kClone,
     "mqadmin cloneGroupOffset -s billing -d billing2 -t orders", ServerRequirement::kNameServer,
     RunCloneGroupOffset},
};

}  // namespace

std::span<const CommandSpec> OffsetCommands() { return kOffsetCommands; }

}  // namespace orbitmq::tools
