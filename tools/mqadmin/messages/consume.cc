// SPDX-License-Identifier: Apache-2.0
// The consume command (an OrbitMQ extension): prints the messages of a topic, one per line.
//
// The command pulls the queues directly instead of joining a consumer group. As a result, --count is exact,
// no message has to be sent back, and without -g no state is left on the broker. With -g, the command resumes
// from the group's offsets and commits the messages that have reached the reader of its output.
#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "common/base/strings.h"
#include "common/filter/message_filter.h"
#include "common/message/lite_topic.h"
#include "remoting/protocol/bodies/groups/gap_list.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/messages/message_view.h"
#include "tools/admin/query/messages/queue_reading.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/messages/last_messages.h"
#include "tools/mqadmin/print/line_format.h"
#include "tools/mqadmin/print/message_printer.h"
#include "tools/mqadmin/session/election_wait.h"
#include "tools/mqadmin/session/session.h"
#include "tools/mqadmin/text/tool_time.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kPullCount = 1024;  // Brokers also limit the bytes of a response.
constexpr Millis kIdlePause{200};
constexpr Millis kRouteInterval{5000};
constexpr Duration kReaderPauseMin = std::chrono::microseconds(100);
constexpr Millis kReaderPauseMax{50};
constexpr Millis kReaderGrace{2000};  // How long the reader of the output may take after an interrupt.

// The read position in one queue.
struct OpenQueue {
  QueueSpan span;          // `begin` is the next offset to read, `end` is where --until-end stops.
  int64_t committed = -1;  // The group's committed offset; -1 if there is none yet.
  bool exhausted = false;  // With --until-end: the end has been reached.
  bool pull_failed = false;
  bool lost_master = false;  // The reader has moved to a slave.
};

struct ConsumeOptions {
  QueuePosition from = QueueEdge::kFirst;
  std::optional<int64_t> offset;  // Replaces `from`.
  std::optional<int64_t> last;    // So does this.
  QueuePosition end = QueueEdge::kEnd;
  std::string broker_name;  // Empty for all.
  std::optional<int32_t> queue_id;
  LineFormat format;
  std::string group;       // Empty without -g.
  std::string lite_topic;  // Empty without -l.
  std::string expression;
  FilterRef filter;  // Brokers compare only the hashes of tags, and need not support SQL.
  bool sql = false;
  int64_t left = INT64_MAX;
  bool until_end = false;
};

Status ParseConsumeRange(Session& session, ConsumeOptions& options) {
  const Arguments& args = session.args();
  if (args.Has("from") + args.Has("offset") + args.Has("last") > 1)
    return UsageError("--from, --offset and --last are mutually exclusive");
  const std::string from = args.Text("from", "first");
  if (from == "last") {
    options.from = QueueEdge::kEnd;
  } else if (from != "first") {
    const auto time = ParseToolTime(from, session.env().clock().WallMillis());
    if (!time.ok()) return UsageError(StrCat("--from must be first, last or a time: ", time.status().text()));
    options.from = *time;
  }
  options.offset = args.OptionalNumber<int64_t>("offset");
  options.last = args.OptionalNumber<int64_t>("last");
  options.broker_name = args.Text("brokerName");
  options.queue_id = args.OptionalNumber<int32_t>("queueId");
  if (options.offset.value_or(0) < 0) return UsageError("--offset must not be negative");
  if (options.last.value_or(1) < 1) return UsageError("--last must be at least 1");
  if ((options.offset || options.last) && args.Has("consumerGroup") && !session.dry_run())
    return UsageError("--offset and --last would move the group's offsets; omit -g, or add --dry-run");
  options.until_end = args.Has("until-end") || args.Has("before");
  if (!args.Has("before")) return {};
  const int64_t before_ms = args.Time("before", 0);
  const int64_t* const from_ms = std::get_if<int64_t>(&options.from);
  if (from == "last" || (from_ms != nullptr && *from_ms >= before_ms))
    return UsageError("--from must be earlier than --before");
  options.end = before_ms;
  return {};
}

Result<ConsumeOptions> ParseConsumeOptions(Session& session) {
  const Arguments& args = session.args();
  ConsumeOptions options;
  if (Status range = ParseConsumeRange(session, options); !range.ok()) return range;
  auto format = LineFormat::Parse(args.Text("format", "%b\\n"));
  if (!format.ok()) return format.status().Annotate("--format");
  if (args.Has("format") && session.out().json())
    return UsageError("--format and --json are mutually exclusive");
  options.format = *std::move(format);
  options.group = args.Text("consumerGroup");
  if (args.Has("liteTopic")) {
    options.lite_topic = args.Text("liteTopic");
    if (Status valid = CheckLiteTopicName(options.lite_topic); !valid.ok()) return valid;
  }
  options.expression = args.Text("subExpression", "*");
  options.sql = args.Has("sql");
  if (options.sql && args.Has("subExpression")) return UsageError("use either --subExpression or --sql");
  if (options.sql && args.Text("sql").empty()) return UsageError("--sql must not be empty");
  auto filter = options.sql ? NewFilter(args.Text("topic"), args.Text("sql"), kExpressionTypeSql92)
                            : NewFilter(args.Text("topic"), options.expression, kExpressionTypeTag);
  if (!filter.ok()) return options.sql ? filter.status().Annotate("--sql") : filter.status();
  options.filter = *std::move(filter);
  if (args.Has("count")) options.left = args.Number("count", 0);
  if (options.left < 1) return UsageError("--count must be at least 1");
  return options;
}

bool IsSelected(const ConsumeOptions& options, const ShownMessage& message) {
  if (options.filter == nullptr) return true;
  // The view of a message in a batch has the properties of the batch.
  if (options.sql) return options.filter->MatchesProperties(PropertiesFromMap(message.properties));
  return options.filter->MatchesProperties(message.view.properties);
}

// Two readers that share a group's offsets would each miss the messages that the other commits.
Status CheckGroupOffline(Session& session, const std::string& group) {
  const auto members = ConsumersOfGroup(session.cluster(), group);
  if (!members.ok()) {
    if (AdminConnection::Unreachable(members.status())) return members.status();
    if (MembersAreUnknown(members.status()))
      session.Warn(members.status().Annotate("cannot check that the group has no members"));
    return {};
  }
  return {StatusCode::kFailedPrecondition,
          StrCat("group ", group, " has ", Pluralize(std::ssize(members->connection_set), "member"),
                 " online (for example ", members->connection_set.front().client_id,
                 ") reading the same queues; stop the group, or consume without -g")};
}

Status Open(Session& session, const ConsumeOptions& options, OpenQueue& queue) {
  if (options.until_end || options.last) {
    const auto end = OffsetAt(session.cluster(), queue.span, options.end);
    if (!end.ok()) return end.status();
    queue.span.end = *end;
  }
  if (options.offset) {
    const auto end = OffsetAt(session.cluster(), queue.span, QueueEdge::kEnd);
    if (!end.ok()) return end.status();
    queue.span.begin = *options.offset;
    if (*options.offset <= *end) return {};
    return {StatusCode::kNotFound,
            StrCat("offset ", *options.offset, " is past the end of the queue, which is at ", *end)};
  }
  if (!options.group.empty() && !options.last) {
    proto::QueryConsumerOffsetRequestHeader header;
    header.consumer_group = options.group;
    header.topic = queue.span.queue.topic;
    header.queue_id = queue.span.queue.queue_id;
    header.set_zero_if_not_found = false;
    // Otherwise this command would commit past the messages that the group is owed.
    if (options.from == QueuePosition(QueueEdge::kEnd)) header.orbitmq_from_last = true;
    const auto known = session.admin().Call(&net::BrokerStub::QueryConsumerOffset, queue.span.broker, header);
    if (!known.ok()) return known.status();
    if (known->has_value()) {
      queue.committed = queue.span.begin = **known;
      // A group that is already past --before must not be moved back.
      if (std::holds_alternative<int64_t>(options.end)) queue.span.end = std::max(queue.span.end, **known);
      return {};
    }
  }
  const auto begin = OffsetAt(session.cluster(), queue.span, options.from);
  if (!begin.ok()) return begin.status();
  queue.span.begin = *begin;
  return {};
}

Result<std::vector<QueueSpan>> QueuesToRead(Cluster& cluster, const std::string& topic,
                                            const ConsumeOptions& options) {
  auto spans = options.lite_topic.empty() ? ReadableQueues(cluster, topic, topic)
                                          : ReadableLiteQueues(cluster, {topic, options.lite_topic});
  if (!spans.ok() || spans->empty()) return spans;
  std::erase_if(*spans, [&options](const QueueSpan& span) {
    return (options.queue_id && span.queue.queue_id != *options.queue_id) ||
           (!options.broker_name.empty() && span.queue.broker_name != options.broker_name);
  });
  if (spans->empty()) {
    return Status(StatusCode::kNotFound,
                  StrCat("topic ", topic, " has no readable queue",
                         options.queue_id ? StrCat(" ", *options.queue_id) : "",
                         options.broker_name.empty() ? "" : StrCat(" on broker ", options.broker_name),
                         "; see mqadmin topicStatus -t ", ShellWord(topic)));
  }
  if (options.offset && spans->size() > 1)
    return UsageError(
        StrCat("--offset needs one queue, but ", spans->size(),
               " are selected; add --queueId, and --brokerName if the topic is on several brokers"));
  return spans;
}

// Waits until the reader of the output has read what was flushed.
Status AwaitReader(Session& session) {
  const Clock& clock = session.env().clock();
  MonoTime deadline = clock.Monotonic() + kReaderGrace;
  for (Duration pause = kReaderPauseMin;; pause = std::min<Duration>(2 * pause, kReaderPauseMax)) {
    const PipeState state = session.process().output_state();
    if (state == PipeState::kRead) return {};
    if (!session.Interrupted()) deadline = clock.Monotonic() + kReaderGrace;
    if (state == PipeState::kAbandoned || clock.Monotonic() >= deadline) {
      return {StatusCode::kIoError,
              "the output was not read to its end, so the last messages were not committed; use --count to "
              "consume only a few"};
    }
    session.admin().Pause(pause);
  }
}

// An empty pipe does not prove that its reader has used the output: head, for example, reads ahead and exits.
// But a reader that empties the pipe and then returns for the withheld last byte wants everything before it.
Status HandOverOutput(Session& session) {
  Status read = session.out().Flush();
  if (read.ok()) read = AwaitReader(session);
  const Status written = session.out().ReleaseLastByte();
  if (!read.ok()) return read;
  return written.ok() ? AwaitReader(session) : written;
}

class TopicReader final {
 public:
  TopicReader(Session& session, ConsumeOptions options, const proto::TopicRouteData& route)
      : session_(session), options_(std::move(options)), election_(session, route) {}

  Status Run() {
    if (awaits_reader()) session_.out().HoldLastByte();
    if (!options_.group.empty()) {
      Status offline = CheckGroupOffline(session_, options_.group);
      while (!offline.ok() && election_.ShouldRetry(offline))
        offline = CheckGroupOffline(session_, options_.group);
      if (!offline.ok()) return offline;
    }
    if (Status opened = OpenQueues(); !opened.ok()) return opened;
    if (Status found = FindLastMessages(); !found.ok()) return found;
    while (options_.left > 0 && !session_.Interrupted()) {
      if (election_.possible() && session_.env().clock().Monotonic() >= next_route_) FollowMasters();
      const auto moved = Round();
      if (!moved.ok()) {
        if (!Retry(moved.status())) return moved.status();
        continue;
      }
      election_.Succeeded();
      if (options_.until_end && std::all_of(queues_.begin(), queues_.end(),
                                            [](const OpenQueue& queue) { return queue.exhausted; })) {
        break;
      }
      if (!*moved) Idle();
    }
    // The last round may have printed its messages and then failed to commit them.
    Status committed = Commit();
    while (!committed.ok() && Retry(committed)) committed = Commit();
    return committed;
  }

 private:
  std::string group() const { return options_.group.empty() ? kToolsGroup : options_.group; }
  bool commits() const { return !options_.group.empty() && !session_.dry_run(); }
  bool awaits_reader() const { return commits() && session_.process().output_state != nullptr; }

  Status OpenQueues() {
    auto spans = QueuesToRead(session_.cluster(), topic_, options_);
    if (!spans.ok()) return spans.status();
    if (spans->empty()) {
      return {
          StatusCode::kNotFound,
          StrCat("topic ", topic_, " has no readable queues; see mqadmin topicRoute -t ", ShellWord(topic_))};
    }
    for (QueueSpan& span : *spans) queues_.push_back({.span = std::move(span)});
    std::set<std::string> unreachable;  // Replica groups.
    for (OpenQueue& queue : queues_) {
      if (unreachable.contains(queue.span.queue.broker_name)) continue;
      Status opened = Open(session_, options_, queue);
      while (!opened.ok() && Retry(opened)) opened = Open(session_, options_, queue);
      if (opened.ok()) continue;
      // With --until-end, still print the messages from the other brokers. Without it, fail: the command
      // would otherwise miss new messages on this broker.
      if (!options_.until_end || !AdminConnection::Unreachable(opened)) return opened;
      session_.ReportServerFailure(opened);
      unreachable.insert(queue.span.queue.broker_name);
    }
    election_.Succeeded();
    std::erase_if(queues_,
                  [&](const OpenQueue& queue) { return unreachable.contains(queue.span.queue.broker_name); });
    return queues_.empty() ? session_.server_failure() : Status();
  }

  Status FindLastMessages() {
    if (!options_.last) return {};
    std::vector<QueueSpan*> spans;
    for (OpenQueue& queue : queues_) spans.push_back(&queue.span);
    const auto matches = [this](const ShownMessage& message) { return IsSelected(options_, message); };
    return NarrowToLastMessages(session_.cluster(), {*options_.last, group(), options_.expression, matches},
                                spans);
  }

  bool Retry(const Status& failure) {
    if (!election_.ShouldRetry(failure)) return false;
    FollowMasters();
    return true;
  }
  // Reads each queue from its current master, or from a slave while there is none. A former master can keep
  // serving pulls, so this is also called periodically. Without a route, the known addresses are still the
  // best.
  void FollowMasters() {
    next_route_ = session_.env().clock().Monotonic() + kRouteInterval;
    const auto route = session_.cluster().Route(topic_);
    if (!route.ok()) return;
    for (const proto::BrokerData& group : route->broker_datas) {
      const auto address = SelectAddress(group);
      for (OpenQueue& queue : queues_) {
        if (!address || queue.span.queue.broker_name != group.broker_name) continue;
        queue.lost_master = !MasterAddress(group) && (queue.lost_master || queue.span.broker != *address);
        queue.span.broker = *address;
      }
    }
  }

  void Idle() {
    if (session_.process().errors_are_terminal && !options_.until_end && !std::exchange(notified_, true)) {
      session_.Warn(
          "waiting for more messages; press Ctrl-C to exit, or use -e to stop at the end of the topic");
    }
    session_.admin().Pause(kIdlePause);
  }
  // Pulls once from every queue. Returns true if any queue advanced. Printed messages are committed even if
  // another queue failed.
  Result<bool> Round() {
    std::vector<OpenQueue*> polled;
    std::vector<std::pair<Endpoint, proto::PullMessageRequestHeader>> calls;
    for (OpenQueue& queue : queues_) {
      queue.exhausted = options_.until_end && queue.span.begin >= queue.span.end;
      // Always send a group's first pull: it causes the broker to create the group and accept its commits.
      const bool group_exists = options_.group.empty() || queue.committed >= 0;
      if (queue.exhausted && group_exists) continue;
      const int64_t count = std::min({kPullCount, options_.left});
      polled.push_back(&queue);
      calls.emplace_back(queue.span.broker, PullHeader({.queue = queue.span.queue,
                                                        .offset = queue.span.begin,
                                                        .count = static_cast<int32_t>(count),
                                                        .expression = options_.expression,
                                                        .group = group()}));
    }
    Status failure;
    bool moved = false;
    const auto replies = session_.admin().CallEach(&net::BrokerStub::Pull, calls);
    for (size_t i = 0; i < replies.size(); ++i) polled[i]->pull_failed = !replies[i].ok();
    for (size_t i = 0; i < replies.size() && options_.left > 0; ++i) {
      const int64_t before = polled[i]->span.begin;
      const Status handled = replies[i].ok() ? HandleReply(*polled[i], *replies[i]) : replies[i].status();
      if (!handled.ok() && failure.ok()) failure = handled;
      moved = moved || polled[i]->span.begin != before;
    }
    Status written = awaits_reader() ? HandOverOutput(session_) : session_.out().Flush();
    if (written.ok()) written = Commit();
    if (!written.ok()) return written;
    if (!failure.ok()) return failure;
    return moved;
  }

  Status HandleReply(OpenQueue& queue, const net::PullReply& reply) {
    const int64_t next = reply.header.next_begin_offset;
    const bool advances = reply.status != net::PullStatus::kNoNewMessage && next > queue.span.begin;
    if (queue.lost_master && !advances) {
      // The slave may lack messages that the next master has, so its end and its corrections mean nothing.
      if (!options_.until_end || queue.exhausted) return {};
      return {StatusCode::kUnavailable,
              StrCat(queue.span.queue.broker_name, " has no master, and its slave lacks the rest of queue ",
                     queue.span.queue.queue_id)};
    }
    if (reply.status == net::PullStatus::kNoNewMessage) {
      // The messages that existed when --until-end recorded the end offset have since been deleted.
      if (options_.until_end) queue.span.end = std::min(queue.span.end, queue.span.begin);
      return {};
    }
    const bool has_gaps = WarnOfGaps(queue, reply);
    // After a reset, the offset may be unchanged.
    if (reply.status == net::PullStatus::kOffsetIllegal && next != queue.span.begin && !has_gaps) {
      session_.Warn(StrCat(queue.span.queue.broker_name, " queue ", queue.span.queue.queue_id, ": offset ",
                           queue.span.begin, reply.offset_reset ? " was reset" : " is out of range",
                           "; continuing at ", next));
    }
    if (reply.status != net::PullStatus::kFound) {
      queue.span.begin = next;
      return {};
    }
    const bool with_properties = session_.out().json() || options_.sql || options_.format.NeedsProperties();
    auto records = DecodeMessages(reply.body.view(), queue.span.queue.broker_name, kPlainBodyBytesMax,
                                  with_properties ? PropertyUse::kMap : PropertyUse::kNone);
    if (!records.ok()) return records.status();
    for (const ShownMessage& message : SplitBatches(*std::move(records), queue.span.begin)) {
      const int64_t offset = message.OffsetIn(queue.span.queue.topic);
      if (options_.left == 0) return {};
      if (options_.until_end && offset >= queue.span.end) break;
      if (!IsSelected(options_, message)) continue;
      Write(message);
      --options_.left;
      queue.span.begin = offset + 1;
    }
    if (options_.left > 0) queue.span.begin = std::max(queue.span.begin, next);
    return {};
  }

  bool WarnOfGaps(const OpenQueue& queue, const net::PullReply& reply) {
    if (reply.offset_reset) return false;
    const std::vector<proto::Gap> gaps = proto::GapsOfPull(reply.header, queue.span.begin);
    for (const proto::Gap& gap : gaps) {
      session_.Warn(StrCat(queue.span.queue.broker_name, " queue ", queue.span.queue.queue_id, ": skipping ",
                           Pluralize(gap.count, "deleted message"), " from offset ", gap.offset));
    }
    return !gaps.empty();
  }

  void Write(const ShownMessage& message) {
    if (session_.out().json()) {
      session_.out().JsonLine(MessageJson(message));
    } else {
      session_.out().Text(options_.format.Apply(message));
    }
  }

  Status Commit() {
    if (!commits()) return {};
    for (OpenQueue& queue : queues_) {
      // With --until-end, `begin` may be past messages that were not printed.
      const int64_t done = options_.until_end ? std::min(queue.span.begin, queue.span.end) : queue.span.begin;
      // A failed pull has not created the group, so the commit would fail too and hide the cause.
      if (done == queue.committed || (queue.pull_failed && queue.committed < 0)) continue;
      // Leave no offset on the replica groups that do not have the lite topic.
      if (done == 0 && !options_.lite_topic.empty()) continue;
      proto::UpdateConsumerOffsetRequestHeader header;
      header.consumer_group = options_.group;
      header.topic = queue.span.queue.topic;
      header.queue_id = queue.span.queue.queue_id;
      header.commit_offset = done;
      header.orbitmq_within_queue = true;
      const auto committed =
          session_.admin().Call(&net::BrokerStub::UpdateConsumerOffset, queue.span.broker, header);
      // The offset was reset, which the next pull follows.
      if (committed.status().code() == StatusCode::kFailedPrecondition && committed.status().wire_code() < 0)
        continue;
      if (!committed.ok()) return committed.status();
      queue.committed = done;
    }
    return {};
  }

  Session& session_;
  ConsumeOptions options_;
  const std::string topic_ = session_.args().Text("topic");
  ElectionWait election_;
  MonoTime next_route_ = session_.env().clock().Monotonic() + kRouteInterval;
  std::vector<OpenQueue> queues_;
  bool notified_ = false;  // The "waiting" notice has been printed.
};

Status RunConsume(Session& session) {
  session.out().BeginStreaming();
  auto options = ParseConsumeOptions(session);
  if (!options.ok()) return options.status();
  (void)session.Interrupted();  // From here on, SIGINT stops reading gracefully.
  const auto route = session.cluster().Route(session.args().Text("topic"));
  if (!route.ok()) return route.status();
  const Status read = TopicReader(session, *std::move(options), *route).Run();
  // Only the broker's remark, which has Apache's wording, tells which resource was denied.
  if (session.args().Has("consumerGroup") || read.code() != StatusCode::kPermissionDenied ||
      read.text().find(kToolsGroup) == std::string_view::npos) {
    return read;
  }
  return Status(
             read.code(),
             StrCat(
                 read.text(),
                 "; name one of the user's groups with -g, and add --dry-run to leave its offsets unchanged"))
      .WithWireCode(read.wire_code());
}

constexpr CliOption kConsume[] = {
    {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"},
    {"l", "liteTopic", ValueKind::kText, Need::kOptional, "read only this lite topic; -t names its parent"},
    {"g", "consumerGroup", ValueKind::kGroup, Need::kOptional,
     "resume from this group's offsets and commit progress (default: commit nothing)"},
    {"s", "from", ValueKind::kText, Need::kOptional,
     "start position if there is no committed offset: first, last or a time such as -10m (default: first)"},
    {"", "last", ValueKind::kLong, Need::kOptional, "start with this many of the newest matching messages"},
    {"b", "brokerName", ValueKind::kBroker, Need::kOptional, "read only the queues on this broker"},
    {"i", "queueId", ValueKind::kInt, Need::kOptional, "read only the queues with this id"},
    {"o", "offset", ValueKind::kLong, Need::kOptional, "start at this offset of a single queue"},
    {"", "before", ValueKind::kTime, Need::kOptional,
     "read only the messages stored before this time; implies --until-end"},
    {"c", "count", ValueKind::kLong, Need::kOptional, "exit after this many messages (default: unlimited)"},
    {"e", "until-end", ValueKind::kFlag, Need::kOptional, "exit at the current end of the topic"},
    {"x", "subExpression", ValueKind::kText, Need::kOptional,
     "tag filter, such as 'TagA || TagB' (default: all tags)"},
    {"", "sql", ValueKind::kText, Need::kOptional, "SQL92 filter on the properties, such as 'weight > 30'"},
    {"f", "format", ValueKind::kText, Need::kOptional,
     "output format: %t topic, %B broker, %q queue, %o offset, %k keys, %g tag, %p properties, %b body, %d "
     "store time, %s size, %i message id (default: %b\\n)"}};

constexpr CommandSpec kConsumeCommands[] = {
    {"consume", "Messages", "Print the messages of a topic, one per line, until interrupted", kConsume,
     "mqadmin consume -t orders --until-end -f '%q %o %k %b\\n'", ServerRequirement::kNameServer, RunConsume},
};

}  // namespace

std::span<const CommandSpec> ConsumeCommands() { return kConsumeCommands; }

}  // namespace orbitmq::tools
