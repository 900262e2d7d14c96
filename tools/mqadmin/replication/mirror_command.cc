// SPDX-License-Identifier: Apache-2.0
// The mirror command (an OrbitMQ extension): copies topics and consumer offsets to a second site.
#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/runtime/blocking_wait.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/http/metrics_server.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/mirror/copy_format.h"
#include "tools/admin/mirror/site_switch.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/session/connection_choice.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr Duration kMirrorRoundInterval = std::chrono::seconds(2);
constexpr Duration kMirrorReportInterval = std::chrono::seconds(10);
// With --once, how long problems may last while nothing is copied. Longer than a lease and a failover.
constexpr Duration kMirrorStallTimeout = std::chrono::seconds(40);

// Serves the metrics of the last round on a thread of its own.
class MirrorMetricsServer final {
 public:
  explicit MirrorMetricsServer(Env& env) : env_(env) {}
  ~MirrorMetricsServer() {
    if (loop_ == nullptr) return;
    client::BlockingWait<Done> closed;
    loop_->Post([this, done = closed.done()]() mutable {
      server_.reset();
      done(Done{});
    });
    (void)closed.Wait();
    loop_->Stop();
  }
  Status Start(const Endpoint& address) {
    loop_ = env_.NewExecutor({.name = "metrics", .kind = ExecutorKind::kIo});
    auto server = net::StartMetricsServer(
        env_, {.exporter = net::MetricsExporter::kProm, .host = {}, .port = address.port},
        {.host = address.host, .io = loop_.get(), .worker = loop_.get()}, [this] { return text_; });
    if (server.status().code() == StatusCode::kAlreadyExists)
      return {StatusCode::kAlreadyExists, StrCat("--metrics: ", address.ToString(), " is in use")};
    if (!server.ok()) return server.status().Annotate("--metrics");
    server_ = *std::move(server);
    return {};
  }
  void Publish(const MirrorStatus& status) {
    if (loop_ != nullptr) loop_->Post([this, text = MirrorMetricsText(status)] { text_ = text; });
  }

 private:
  Env& env_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::HttpServer> server_;
  std::optional<std::string> text_;  // Owned by the loop.
};

// Prints each problem when it begins and ends, and the lag and the rate while they are not 0.
class MirrorPrinter final {
 public:
  explicit MirrorPrinter(Session& session) : session_(session), printed_at_(Now()) {}

  void Update(const MirrorStatus& status) {
    for (const auto& [subject, problem] : status.problems) {
      const auto known = problems_.find(subject);
      if (known == problems_.end() || known->second.code() != problem.code())
        session_.Warn(problem.Annotate(subject));
    }
    for (const auto& [subject, problem] : std::exchange(problems_, status.problems)) {
      if (!problems_.contains(subject)) session_.ReportStep(StrCat(subject, ": working again"));
    }
    const MirrorStatus::Topic total = status.Total();
    if (Now() - printed_at_ < kMirrorReportInterval) return;
    if (total.lag > 0 || total.counts.messages > printed_.messages) Print(status);
    printed_at_ = Now();
  }
  void Print(const MirrorStatus& status) {
    const MirrorStatus::Topic total = status.Total();
    const int64_t elapsed_ms = std::max<int64_t>((Now() - printed_at_) / Millis(1), 1);
    const int64_t rate = (total.counts.messages - printed_.messages) * 1000 / elapsed_ms;
    const int64_t byte_rate = (total.counts.bytes - printed_.bytes) * 1000 / elapsed_ms;
    printed_ = total.counts;
    Output& out = session_.out();
    out.Line(StrCat("copied ", Pluralize(total.counts.messages, "message"), ", ", rate, "/s, ",
                    byte_rate / 1024, " KiB/s; lag ", total.lag));
    if (out.json()) {
      out.JsonLine(Json::Object({{"copied", total.counts.messages},
                                 {"messagesPerSecond", rate},
                                 {"bytesPerSecond", byte_rate},
                                 {"lag", total.lag},
                                 {"lost", total.counts.lost},
                                 {"rewinds", total.counts.rewinds}}));
    }
    (void)out.Flush();  // The mirror continues without its log.
  }

 private:
  MonoTime Now() const { return session_.env().clock().Monotonic(); }

  Session& session_;
  MonoTime printed_at_;
  CopyCounts printed_;
  std::map<std::string, Status> problems_;
};

// The problem for which a single pass gives up. Waiting cures neither a denial nor a missing topic.
Status FatalProblem(const MirrorStatus& status, bool timed_out) {
  for (const auto& [subject, problem] : status.problems) {
    if (timed_out || problem.code() == StatusCode::kPermissionDenied ||
        problem.code() == StatusCode::kInvalidArgument ||
        (problem.wire_code() == proto::ResponseCode::kTopicNotExist && !status.problems.contains("source")))
      return problem.Annotate(subject);
  }
  if (timed_out && !status.active)
    return {StatusCode::kAlreadyExists, "another instance is running this mirror"};
  return {};
}

Status RunMirrorRounds(Session& session, Mirror& mirror, MirrorMetricsServer& metrics,
                       MirrorPrinter& printer) {
  const bool once = session.args().Has("once");
  const Clock& clock = session.env().clock();
  MonoTime progress_at = clock.Monotonic();
  for (int64_t copied = 0; !session.Interrupted();) {
    const MonoTime began = clock.Monotonic();
    const bool was_caught_up = mirror.CaughtUp();
    if (Status s = mirror.RunRound(); !s.ok()) return s;
    const MirrorStatus& status = mirror.status();
    metrics.Publish(status);
    if (once) {
      if (was_caught_up && mirror.CaughtUp() && mirror.Settled())
        return status.topics.empty() ? Status(StatusCode::kNotFound, "no topic of the source matches -t")
                                     : Status();
      if (std::exchange(copied, status.Total().counts.messages) != copied || mirror.Settled())
        progress_at = began;
      if (Status s = FatalProblem(status, began - progress_at > kMirrorStallTimeout); !s.ok()) return s;
    }
    printer.Update(status);
    while (clock.Monotonic() < began + kMirrorRoundInterval && !session.Interrupted() &&
           !(once && status.problems.empty() && mirror.CaughtUp()))
      session.admin().Pause(Millis(20));
  }
  return once ? Status(StatusCode::kCancelled, "interrupted; run the command again to continue") : Status();
}

Status RunMirrorProcess(Session& session, Cluster& source, const MirrorOptions& options) {
  if (session.dry_run()) return UsageError("run has no --dry-run; mirror check shows what is not copied yet");
  MirrorMetricsServer metrics(session.env());
  if (session.args().Has("metrics")) {
    const auto address = session.Address("metrics");
    if (Status s = address.ok() ? metrics.Start(*address) : address.status(); !s.ok()) return s;
  }
  session.out().BeginStreaming();
  // The mirror reports a replica group that is down as a problem, and only while it is.
  Cluster target(session.admin(), source.observer());
  Mirror mirror(source, target, options);
  MirrorPrinter printer(session);
  const Status ran = RunMirrorRounds(session, mirror, metrics, printer);
  const Status stopped = mirror.Stop();
  if (!ran.ok()) return ran;
  printer.Print(mirror.status());
  if (session.args().Has("once") && mirror.status().Total().counts.lost > 0) session.ReportNegativeResult();
  return stopped;
}

Status RunMirrorCheck(Session& session, Cluster& source, const MirrorOptions& options) {
  static constexpr char kFormat[] = "%-16s %-40s %-24s %s%n";
  constexpr TableFormat kItems = {"remaining", kFormat, kFormat, "#Kind|#Topic|#Group|#Messages"};
  const auto status = InspectSwitch(source, session.cluster(), options);
  if (!status.ok()) return status.status();
  Output& out = session.out();
  out.JsonFields(ToJson(*status));
  if (!out.json() && !status->items.empty()) {
    out.TableHeader(kItems);
    for (const DrainItem& item : status->items)
      out.Row(kItems, {item.kind, item.topic, item.group, item.count});
  }
  for (const std::string& obstacle : status->obstacles) out.Line(obstacle);
  out.Field("readyToSwitch", status->clear(),
            status->clear() ? "the target has everything" : "not ready to switch");
  if (!status->clear()) session.ReportNegativeResult();
  return {};
}

Status RunMirrorMove(Session& session, Cluster& source, const MirrorOptions& options) {
  static constexpr char kFormat[] = "%-32s %-20s %-6s %-14s %-14s %s%n";
  constexpr TableFormat kOffsets = {"offsets", kFormat, kFormat,
                                    "#Topic|#Broker Name|#QID|#Before|#After|#Lag"};
  const auto moved = MoveGroupToTarget(source, session.cluster(), options, session.args().Text("group"));
  session.ClearProgress();
  if (!moved.ok()) return moved.status();
  session.out().TableHeader(kOffsets);
  for (const auto& [queue, before, after, end] : *moved)
    session.out().Row(kOffsets, {queue.topic, queue.broker_name, queue.queue_id,
                                 before ? Cell(*before) : Cell::Null(), after, end - after});
  return {};
}

Result<MirrorOptions> ReadMirrorOptions(const Arguments& args) {
  const std::vector<std::string>& words = args.words();
  if (words.size() != 2 || (words[0] != "run" && words[0] != "check" && words[0] != "move"))
    return UsageError("expected run, check or move, and the mirror's name, as in: mirror run east-to-west");
  if (words[1].empty() || !CheckGroupName(MirrorObjectName(words[1])).ok())
    return UsageError("a mirror's name has up to 100 letters, digits, '-' and '_'");
  for (const char* option : {"once", "max-rate", "metrics", "skip"}) {
    if (args.Has(option) && words[0] != "run")
      return UsageError(StrCat("--", option, " applies only to run"));
  }
  if (args.Has("group") != (words[0] == "move"))
    return UsageError("-g is required by move, and applies only to it");
  if (args.Has("watch") && words[0] != "check") return UsageError("--watch applies only to check");
  const int64_t kib_per_second = args.Number("max-rate", 0);
  if (args.Has("max-rate") && kib_per_second < 1)
    return UsageError("--max-rate must be at least 1 (KiB per second)");
  const std::string skip_list = args.Text("skip");
  SkippedMessages skipped;
  for (const std::string_view message :
       args.Has("skip") ? Split(skip_list, ',') : std::vector<std::string_view>()) {
    const auto parts = Split(Trim(message), '/');
    const auto queue_id = parts.size() == 4 ? ParseInt<int32_t>(parts[2]) : std::nullopt;
    const auto offset = queue_id ? ParseInt<int64_t>(parts[3]) : std::nullopt;
    if (!offset || *offset < 0 || *queue_id < 0 || parts[0].empty() || parts[1].empty()) {
      return UsageError(
          StrCat("--skip must be TOPIC/BROKER/QUEUE/OFFSET, as the mirror has printed it, not '",
                 Printable(message), "'"));
    }
    skipped.emplace(MessageQueue{std::string(parts[0]), std::string(parts[1]), *queue_id}, *offset);
  }
  auto topics = ParseTopicPatterns(args.Text("topics"));
  if (!topics.ok()) return topics.status();
  return MirrorOptions{words[1], *std::move(topics), args.Text("clusterName"), kib_per_second * 1024,
                       skipped};
}

// Passes on what the library says, except that servers are missing: a mirror retries, and the other actions
// fail.
class MirrorObserver final : public AdminObserver {
 public:
  explicit MirrorObserver(Session& session) : session_(session) {}
  void Warn(std::string_view text) override { session_.Warn(text); }
  void ReportIncomplete(const std::string& /*what*/) override {}
  void ReportServerFailure(const Status& /*status*/) override {}
  void ReportProgress(std::string_view text) override { session_.ReportProgress(text); }
  void ReportStep(std::string_view text) override { session_.ReportStep(text); }
  bool Interrupted() const override { return session_.Interrupted(); }

 private:
  Session& session_;
};

Status RunMirror(Session& session) {
  const auto options = ReadMirrorOptions(session.args());
  if (!options.ok()) return options.status();
  auto connection = ConnectionOfContext(session, session.args().Text("from"));
  if (!connection.ok()) return connection.status().Annotate("--from");
  AdminConnection admin(session.env(), *std::move(connection));
  MirrorObserver observer(session);
  Cluster source(admin, observer);
  const std::string& action = session.args().words().front();
  if (action == "run") return RunMirrorProcess(session, source, *options);
  return action == "check" ? RunMirrorCheck(session, source, *options)
                           : RunMirrorMove(session, source, *options);
}

constexpr CliOption kMirrorOptions[] = {
    {"", "from", ValueKind::kContext, Need::kRequired,
     "context of the source; the target is the cluster that --context or -n selects"},
    {"t", "topics", ValueKind::kText, Need::kRequired,
     "comma-separated topics; a trailing * matches any rest"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional, "the target's cluster, if it has several"},
    {"", "once", ValueKind::kFlag, Need::kOptional, "run: copy what the source has now, then exit"},
    {"", "max-rate", ValueKind::kInt, Need::kOptional, "run: copy at most this many KiB per second"},
    {"", "metrics", ValueKind::kAddress, Need::kOptional, "run: serve Prometheus metrics at this address"},
    {"", "skip", ValueKind::kText, Need::kOptional,
     "run: comma-separated messages to leave out, as TOPIC/BROKER/QUEUE/OFFSET"},
    {"g", "group", ValueKind::kGroup, Need::kOptional,
     "move: the consumer group whose offsets to set at the target"}};
constexpr WordSpec kMirrorWords[] = {{ValueKind::kChoice, "run|check|move"}, {ValueKind::kText}};

constexpr CommandSpec kMirrorCommands[] = {
    {"mirror", "Topics", "Copy topics and consumer offsets to a second site, or prepare a switch to it",
     kMirrorOptions, "mqadmin mirror run east-to-west --from east --context west -t 'orders,audit-*'",
     ServerRequirement::kNameServer, RunMirror, "run|check|move NAME", kMirrorWords},
};

}  // namespace

std::span<const CommandSpec> MirrorCommands() { return kMirrorCommands; }

}  // namespace orbitmq::tools
