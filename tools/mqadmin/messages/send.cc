// SPDX-License-Identifier: Apache-2.0
// Commands that send messages.
#include "common/base/base64.h"
#include "common/base/strings.h"
#include "common/message/priority.h"
#include "tools/admin/actions/sending.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/print/send_report.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kSentFormat[] = "%-32s  %-4s  %-20s    %s%n";
constexpr TableFormat kSent = {"sent", kSentFormat, kSentFormat,
                               "#Broker Name|#QID=queueId|#Send Result|#MsgId"};
constexpr TableFormat kTimed = {"sent", kSentFormat, kSentFormat,
                                "#Broker Name|#QID=queueId|#Send Result=succeeded|#RT=rtMs"};
constexpr TableFormat kRoundTrips = {"brokers", "%-24s  %-24s  %-4s  %-8s  %-8s%n",
                                     "%-24s  %-24s  %-8s  %-16s  %-16s%n",
                                     "#Cluster Name=cluster|#Broker Name|#RT=rtMs|#successCount|#failCount"};

// Accumulates send latencies. The first send is excluded from the mean, because it opens the connection.
struct Timing {
  int64_t total_ms = 0;
  int64_t sent = 0;
  int64_t failed = 0;
  void Add(bool first, int64_t ms, bool ok) {
    if (!first) total_ms += ms;
    ++(ok ? sent : failed);
  }
  double MeanMs() const {
    const int64_t counted = sent + failed - 1;
    return counted > 0 ? static_cast<double>(total_ms) / static_cast<double>(counted) : 0.0;
  }
};

int64_t MillisSince(Session& session, MonoTime begin) {
  return std::chrono::duration_cast<Millis>(session.env().clock().Monotonic() - begin).count();
}

Result<std::string> BodyOfSize(const Arguments& args, std::string_view option) {
  const int64_t bytes = args.Number(option, 128);
  if (bytes < 1 || bytes > (int64_t{4} << 20)) {
    return UsageError(StrCat("--", option, " must be between 1 and 4194304 bytes"));
  }
  return std::string(static_cast<size_t>(bytes), 'a');
}

// Prints the planned sends for --dry-run.
void PrintPlannedSends(Session& session, int64_t amount, const std::string& body, std::string_view to) {
  session.out().Message(StrCat("would send ", Pluralize(amount, "message"), " of ",
                               Pluralize(std::ssize(body), "byte"), " to ", to));
}

Result<QueueSpan> ChosenQueue(Session& session, const std::string& topic, const MessageToSend& message) {
  const Arguments& args = session.args();
  if (args.Has("qid") && !args.Has("broker")) {
    return UsageError("Broker name must be set if the queue is chosen!");
  }
  const auto queues = WritableQueues(session.cluster(), topic);
  if (!queues.ok()) return queues.status();
  if (!args.Has("broker") || !args.Has("qid")) {
    const auto millis = static_cast<size_t>(session.env().clock().WallMillis());
    return QueueToSendTo(session.cluster(), message, (*queues)[millis % queues->size()]);
  }
  for (const QueueSpan& queue : *queues) {
    if (queue.queue.broker_name == args.Text("broker") && queue.queue.queue_id == args.Number("qid", 0)) {
      return queue;
    }
  }
  return Status(StatusCode::kNotFound, StrCat("broker ", args.Text("broker"), " has no writable queue ",
                                              args.Text("qid"), " for topic ", topic));
}

Status RunSendMessage(Session& session) {
  const Arguments& args = session.args();
  const auto time = ReadDeliveryTime(args);
  if (!time.ok()) return time.status();
  if (args.Number("priority", 0) < 0) return UsageError("--priority must be 0 or more");
  if (args.Has("priority") && (args.Has("deliver-at") || args.Has("deliver-after")))
    return UsageError("--priority cannot be combined with a delivery time");
  auto body = args.Has("base64") ? FromBase64(args.Text("body")) : args.Text("body");
  if (!body) return UsageError("with --base64, the body must be in Base64");
  MessageToSend message{.body = *std::move(body)};
  const std::string properties = args.Text("user-properties", "{}");
  const auto document = proto::JsonDocument::Parse(properties);
  if (Status added = AddUserProperties(document.ok() ? document->root() : proto::JsonRef(), message);
      !added.ok())
    return added.Annotate("--user-properties");
  for (const auto& [option, name] : {std::pair{"key", property::kKeys}, std::pair{"tags", property::kTags}}) {
    if (!args.Has(option)) continue;
    if (Status valid = CheckProperty(name, args.Text(option)); !valid.ok()) return valid;
    message.properties[std::string(name)] = args.Text(option);
  }
  if (args.Has("priority")) message.properties.emplace(kPriorityProperty, StrCat(args.Number("priority", 0)));
  if (time->at != WallTime{}) {
    message.properties.emplace(property::kTimerDeliverMs, StrCat(ToEpochMillis(time->at)));
  } else if (time->after != Millis(0)) {
    message.properties.emplace(property::kTimerDelayMs, StrCat(time->after.count()));
  }
  const auto queue = ChosenQueue(session, args.Text("topic"), message);
  if (!queue.ok()) return queue.status();
  const auto sent = SendOnce(session.cluster(), *queue, std::move(message));
  if (!sent.ok()) return sent.status();
  if (session.dry_run()) return {};
  session.out().TableHeader(kSent);
  session.out().Row(kSent, {queue->queue.broker_name, sent->reply.header.queue_id,
                            SendStatusName(sent->reply.code), sent->id});
  if (const std::string& handle = sent->reply.header.recall_handle; !handle.empty()) {
    session.out().Field("recallHandle", handle, StrCat("recall handle: ", handle));
  } else if (args.Has("deliver-at") || args.Has("deliver-after")) {
    session.Warn(
        "no recall handle: the delivery time has already passed, or the broker does not support recall");
  }
  return {};
}

Status RunCheckMsgSendRt(Session& session) {
  const auto body = BodyOfSize(session.args(), "size");
  if (!body.ok()) return body.status();
  const auto queues = WritableQueues(session.cluster(), session.args().Text("topic"));
  if (!queues.ok()) return queues.status();
  const int64_t amount = session.args().Number("amount", 100);
  if (session.dry_run()) {
    PrintPlannedSends(session, amount, *body, StrCat("topic ", session.args().Text("topic")));
    return {};
  }
  session.out().TableHeader(kTimed);
  Timing timing;
  for (int64_t i = 0; i < amount; ++i) {
    const QueueSpan& queue = (*queues)[static_cast<size_t>(i) % queues->size()];
    const MonoTime begin = session.env().clock().Monotonic();
    const auto sent = SendOnce(session.cluster(), queue, {.body = *body});
    const int64_t ms = MillisSince(session, begin);
    if (!sent.ok()) session.Warn(sent.status());
    timing.Add(i == 0, ms, sent.ok());
    session.out().Row(kTimed, {queue.queue.broker_name, queue.queue.queue_id, sent.ok(), ms});
  }
  const Cell mean = Cell::Fixed(timing.MeanMs(), 2);
  session.out().Field("averageRtMs", mean, StrCat("Avg RT: ", mean.text));
  if (timing.failed == 0) return {};
  return {StatusCode::kInternal, StrCat(timing.failed, " of ", amount, " sends failed")};
}

Status RunSendMsgStatus(Session& session) {
  const auto body = BodyOfSize(session.args(), "messageSize");
  if (!body.ok()) return body.status();
  const auto queues = WritableQueues(session.cluster(), session.args().Text("brokerName"));
  if (!queues.ok()) return queues.status();
  const int64_t count = session.args().Number("count", 50);
  for (int64_t i = 0; i < count; ++i) {
    const QueueSpan& queue = (*queues)[static_cast<size_t>(i) % queues->size()];
    const MonoTime begin = session.env().clock().Monotonic();
    const auto sent = SendOnce(session.cluster(), queue, {.body = *body, .group = "PID_SMSC"});
    const int64_t ms = MillisSince(session, begin);
    if (!sent.ok()) return sent.status();
    session.ReportSuccess(StrCat("rt=", ms, "ms, SendResult=", SendResultText(*sent, queue.queue)));
  }
  return {};
}

Status MeasureBroker(Session& session, const std::string& cluster, const std::string& broker,
                     const std::string& body) {
  const auto queues = WritableQueues(session.cluster(), broker);
  if (!queues.ok()) return queues.status();
  const int64_t amount = session.args().Number("amount", 100);
  if (session.dry_run()) {
    PrintPlannedSends(session, amount, body, StrCat(broker, " in cluster ", cluster));
    return {};
  }
  Timing timing;
  for (int64_t i = 0; i < amount; ++i) {
    const MonoTime begin = session.env().clock().Monotonic();
    const auto sent =
        SendOnce(session.cluster(), (*queues)[static_cast<size_t>(i) % queues->size()], {.body = body});
    timing.Add(i == 0, MillisSince(session, begin), sent.ok());
  }
  if (session.args().Bool("print", false)) {
    session.out().Line(StrCat(HumanSeconds(session.env().clock().WallMillis()), "|",
                              session.args().Text("machine", "noname"), "|", cluster, "|", broker, "|",
                              JavaFixed(timing.MeanMs(), 0)));
    return {};
  }
  session.out().Row(kRoundTrips,
                    {cluster, broker, Cell::Fixed(timing.MeanMs(), 2), timing.sent, timing.failed});
  return {};
}

// Runs one round. Apache's mqadmin repeats it indefinitely; this one repeats only with --interval.
Status MeasureClusters(Session& session) {
  const auto body = BodyOfSize(session.args(), "size");
  if (!body.ok()) return body.status();
  const auto view = session.cluster().View();
  if (!view.ok()) return view.status();
  if (!session.args().Bool("print", false) && !session.dry_run()) session.out().TableHeader(kRoundTrips);
  const std::string wanted = session.args().Text("cluster");
  bool any = false;
  Status failure;
  for (const auto& [cluster, brokers] : view->cluster_addr_table) {
    if (!wanted.empty() && cluster != wanted) continue;
    any = true;
    for (const std::string& broker : brokers) {
      const Status measured = MeasureBroker(session, cluster, broker, *body);
      if (measured.ok()) continue;
      session.Warn(measured);
      failure = measured;
    }
  }
  if (!any) return {StatusCode::kNotFound, StrCat("cluster [", wanted, "] not exist")};
  return failure;
}

Status RunClusterRt(Session& session) { return session.Repeat(MeasureClusters); }

constexpr CliOption kTargetTopic = {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"};
constexpr CliOption kAmount = {"a", "amount", ValueKind::kLong, Need::kOptional,
                               "number of messages to send (default: 100)"};
constexpr CliOption kSize = {"s", "size", ValueKind::kLong, Need::kOptional,
                             "message body size in bytes (default: 128)"};

constexpr CliOption kSendMessage[] = {
    kTargetTopic,
    {"p", "body", ValueKind::kText, Need::kRequired, "message body (UTF-8)"},
    {"", "base64", ValueKind::kFlag, Need::kOptional, "decode the body from Base64"},
    {"", "user-properties", ValueKind::kText, Need::kOptional,
     R"(user properties as JSON, such as {"region":"eu"})"},
    {"k", "key", ValueKind::kText, Need::kOptional, "space-separated message keys"},
    {"c", "tags", ValueKind::kText, Need::kOptional, "message tag"},
    {"b", "broker", ValueKind::kBroker, Need::kOptional, "with -i, send to the broker with this name"},
    {"i", "qid", ValueKind::kInt, Need::kOptional, "with -b, send to the queue with this id"},
    kDeliverAtOption,
    kDeliverAfterOption,
    {"", "priority", ValueKind::kInt, Need::kOptional,
     "message priority, from 0; it selects the queue and overrides -i"},
    {"m", "msgTraceEnable", ValueKind::kBool, Need::kOptional, "ignored; no message trace is written"}};
constexpr CliOption kCheckMsgSendRt[] = {kTargetTopic, kAmount, kSize};
constexpr CliOption kSendMsgStatus[] = {
    {"b", "brokerName", ValueKind::kBroker, Need::kRequired, "broker name, which is also used as the topic"},
    {"s", "messageSize", ValueKind::kLong, Need::kOptional, "message body size in bytes (default: 128)"},
    {"c", "count", ValueKind::kLong, Need::kOptional, "number of messages to send (default: 50)"}};
constexpr CliOption kClusterRt[] = {
    kAmount,
    kSize,
    {"c", "cluster", ValueKind::kCluster, Need::kOptional, "measure only this cluster"},
    {"p", "print", ValueKind::kBool, Need::kOptional,
     "print log lines of the form time|site|cluster|broker|ms (default: false)"},
    {"m", "machine", ValueKind::kText, Need::kOptional,
     "with -p, the site (data centre) name to print (default: noname)"},
    {"i", "interval", ValueKind::kSeconds, Need::kOptional, "repeat at this interval, in seconds"}};

constexpr CommandSpec kSendCommands[] = {
    {"sendMessage", "Messages", "Send one message", kSendMessage,
     "mqadmin sendMessage -t orders -p 'hello' -k order-4711 -c paid", ServerRequirement::kNameServer,
     RunSendMessage},
    {"checkMsgSendRT", "Messages", "Measure the send latency of a topic", kCheckMsgSendRt,
     "mqadmin checkMsgSendRT -t orders -a 10 -s 1024", ServerRequirement::kNameServer, RunCheckMsgSendRt},
    {"sendMsgStatus", "Messages", "Send test messages to one broker and print each result", kSendMsgStatus,
     "mqadmin sendMsgStatus -b broker-a -c 5", ServerRequirement::kNameServer, RunSendMsgStatus},
    {"clusterRT", "Clusters", "Measure the send latency of every broker", kClusterRt,
     "mqadmin clusterRT -a 10", ServerRequirement::kNameServer, RunClusterRt},
};

}  // namespace

std::span<const CommandSpec> SendCommands() { return kSendCommands; }

}  // namespace orbitmq::tools
