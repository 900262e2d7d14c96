// SPDX-License-Identifier: Apache-2.0
// The bench command (an OrbitMQ extension): generates load on one topic through the SDK, as an application
// would, and measures throughput and latency.
#include <algorithm>
#include <atomic>
#include <memory>

#include "common/base/strings.h"
#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "tools/admin/actions/sending.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"
#include "tools/load/load_generator.h"
#include "tools/mqadmin/print/send_report.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kBodyBytesMax = size_t{4} << 20;
constexpr int64_t kConnectionsMax = 64;
constexpr int64_t kInFlightMax = 65536;
constexpr int64_t kRateMax = 1'000'000;
constexpr int64_t kSecondsMax = 86400;
constexpr char kBenchGroup[] = "CLI_BENCH";
constexpr Millis kPollInterval{100};
constexpr Duration kRebalanceTimeout = std::chrono::seconds(30);
constexpr Duration kRebalanceGrace = std::chrono::seconds(2);
constexpr Duration kDrainTimeout = std::chrono::seconds(30);

constexpr char kBenchFormat[] = "%-8s %12s %12s %10s %9s %9s %10s %9s %8s%n";
constexpr TableFormat kLoads = {
    "loads", kBenchFormat, kBenchFormat,
    "#Load|#Messages|#Per Second|#MiB/s=mebibytesPerSecond|#p50(ms)=p50Ms|#p99(ms)=p99Ms|#p99.9(ms)=p999Ms|"
    "#Max(ms)=maxMs|#Errors"};

struct BenchPlan {
  std::string topic;
  std::string group;
  bool produce = true;
  bool consume = false;
  size_t body_bytes = 0;
  size_t queue_count = 0;
  int64_t connections = 1;
  int64_t in_flight = 1;  // Total across all connections.
  int64_t rate = 0;       // Messages per second; 0 = no limit.
  Duration duration{};
};

Result<int64_t> NumberInRange(const Arguments& args, std::string_view name, int64_t fallback, int64_t max) {
  const int64_t value = args.Number(name, fallback);
  if (value >= 1 && value <= max) return value;
  return UsageError(StrCat("--", name, " must be between 1 and ", max));
}

Result<BenchPlan> ReadPlan(const Arguments& args) {
  BenchPlan plan;
  plan.topic = args.Text("topic");
  plan.group = args.Text("consumerGroup", kBenchGroup);
  const std::string mode = args.Text("mode", "produce");
  plan.produce = mode != "consume";
  plan.consume = mode != "produce";
  const auto size = NumberInRange(args, "size", 1024, kBodyBytesMax);
  const auto connections = NumberInRange(args, "connections", 1, kConnectionsMax);
  const auto in_flight = NumberInRange(args, "in-flight", 64, kInFlightMax);
  const auto rate = NumberInRange(args, "rate", 1, kRateMax);
  const auto seconds = NumberInRange(args, "duration", 10, kSecondsMax);
  for (const auto* number : {&size, &connections, &in_flight, &rate, &seconds}) {
    if (!number->ok()) return number->status();
  }
  plan.body_bytes = static_cast<size_t>(*size);
  plan.connections = *connections;
  plan.in_flight = *in_flight * *connections;
  plan.rate = args.Has("rate") ? *rate : 0;
  plan.duration = std::chrono::seconds(*seconds);
  if (!plan.produce && (args.Has("size") || args.Has("rate") || args.Has("in-flight"))) {
    return UsageError("--size, --rate and --in-flight apply only to producing; use --mode both");
  }
  return plan;
}

// Runs one benchmark.
// Threads: the main thread, plus `loop_` for the load generator. SDK threads update the tallies.
class Bench final : private LoadGenerator::Transport {
 public:
  Bench(Session& session, BenchPlan plan)
      : session_(session),
        plan_(std::move(plan)),
        sent_(plan_.in_flight),
        loop_(session.env().NewExecutor({"bench", ExecutorKind::kMayBlock})),
        generator_(session.env().clock(), *loop_, *this,
                   {.in_flight_max = static_cast<size_t>(plan_.in_flight),
                    .rate = static_cast<double>(plan_.rate),
                    .duration = plan_.duration,
                    .exclude_own_delay = true}) {}
  ~Bench() override { loop_->Stop(); }

  Status Run() {
    if (plan_.produce) {
      if (Status started = StartProducers(); !started.ok()) return started;
    }
    if (plan_.consume) {
      if (Status started = StartConsumers(); !started.ok()) return started;
    }
    begin_ = Now();
    if (!plan_.produce) WaitUntil(begin_ + plan_.duration, [] { return false; });
    const double seconds = Seconds((plan_.produce ? GenerateLoad() : Now()) - begin_);
    if (plan_.produce && plan_.consume) {
      WaitUntil(Now() + kDrainTimeout, [this] { return received_.count() >= sent_.count(); });
    }
    for (PushConsumer& consumer : consumers_) (void)consumer.Shutdown(Millis(3000));
    session_.ClearProgress();
    return PrintResults(seconds);
  }

 private:
  MonoTime Now() const { return session_.env().clock().Monotonic(); }
  static double Seconds(Duration span) { return std::chrono::duration<double>(span).count(); }

  Status StartProducers() {
    for (int64_t i = 0; i < plan_.connections; ++i) {
      ProducerOptions options;
      options.client = session_.SdkOptions();
      // The first producer gets this name. Each producer has its own client and therefore its own connection.
      options.group = "CLI_BENCH_PRODUCER";
      options.send_timeout = std::chrono::duration_cast<Millis>(session_.admin().timeout());
      options.async_timeout = options.send_timeout;
      options.batching = false;  // Each message is a request, whose latency is what this command reports.
      options.retries = 0;  // No retries, so that every failure is visible and every message is stored once.
      options.message_bytes_max = kBodyBytesMax;
      auto producer = Producer::Start(std::move(options));
      if (!producer.ok()) return producer.status();
      producers_.push_back(*std::move(producer));
    }
    return {};
  }

  Status StartConsumers() {
    begin_wall_ = session_.env().clock().Wall();
    for (int64_t i = 0; i < plan_.connections; ++i) {
      PushConsumerOptions options;
      options.client = session_.SdkOptions();
      options.group = plan_.group;
      options.subscriptions = {{.topic = plan_.topic}};
      options.consume_from = plan_.produce ? ConsumeFrom::kLastOffset : ConsumeFrom::kFirstOffset;
      options.consume_batch_size = 32;
      auto consumer = PushConsumer::Start(std::move(options),
                                          [this](std::span<const ReceivedMessage> messages, ConsumeContext&) {
                                            for (const ReceivedMessage& message : messages) Count(message);
                                            return ConsumeResult::kSuccess;
                                          });
      if (!consumer.ok()) return consumer.status();
      consumers_.push_back(*std::move(consumer));
    }
    // Start measuring only after the consumers have rebalanced.
    WaitUntil(Now() + kRebalanceTimeout, [this] {
      size_t queues = 0;
      size_t busy = 0;
      for (const PushConsumer& consumer : consumers_) {
        const size_t own = consumer.Assignment().size();
        queues += own;
        busy += own > 0 ? 1 : 0;
      }
      return queues == plan_.queue_count && busy == std::min(plan_.queue_count, consumers_.size());
    });
    // A consumer may have to retry, one second later, to acquire a queue that another has just released.
    if (plan_.produce && plan_.connections > 1) {
      WaitUntil(Now() + kRebalanceGrace, [] { return false; });
    }
    return {};
  }

  // If this run also produces, skip the messages that were in the topic before it started.
  void Count(const ReceivedMessage& message) {
    const Duration age = session_.env().clock().Wall() - message.born_time();
    if (plan_.produce && message.born_time() < begin_wall_) return;
    received_.Add(message.body().size(), std::max(age, Duration::zero()));
  }

  // Runs the load generator until the duration has elapsed and all sends have completed. Returns the end
  // time.
  MonoTime GenerateLoad() {
    message_.topic = plan_.topic;
    message_.body.assign(plan_.body_bytes, 'x');
    loop_->Post([this] {
      generator_.Start([this](const Result<Done>&) {
        end_.store(Now());
        end_.notify_one();
      });
    });
    const auto ended = [this] { return end_.load() != kNever; };
    WaitUntil(kNever, ended);
    loop_->Post([this] { generator_.Stop(); });  // Needed after an interrupt.
    end_.wait(kNever);
    return end_.load();
  }

  // Sends fail immediately on "connection refused". Without a pause, millions would fail.
  bool CanSend() const override { return Now() >= paused_until_; }

  void Send(MonoTime due, MonoTime /*now*/) override {
    (void)sent_.BeginSend();  // Keep sending after a failure; failures are counted too.
    Producer& producer = producers_[next_producer_++ % producers_.size()];
    producer.SendAsync(message_, {}, [this, due](const Result<SendResult>& result) {
      sent_.Complete(result, plan_.body_bytes, Now() - due);
      loop_->Post([this, ok = result.ok()] {
        if (!ok) {
          paused_until_ = Now() + kPollInterval;
          resume_ = loop_->PostAt(paused_until_, [this] { generator_.Pump(); });
        }
        generator_.OnSendDone();
        generator_.Pump();
      });
    });
  }

  template <class Predicate>
  void WaitUntil(MonoTime end, Predicate done) {
    while (Now() < end && !session_.Interrupted() && !done()) {
      session_.admin().Pause(kPollInterval);
      ShowProgress();
    }
  }

  void ShowProgress() {
    if (!session_.ProgressDue()) return;
    const double seconds = std::max(Seconds(Now() - begin_), 0.001);
    const auto side = [seconds](std::string_view name, int64_t count) {
      return StrCat(" ", count, " ", name, " (", JavaFixed(static_cast<double>(count) / seconds, 0), "/s)");
    };
    session_.ReportProgress(StrCat(JavaFixed(seconds, 0), " s",
                                   plan_.produce ? side("sent", sent_.count()) : "",
                                   plan_.consume ? side("received", received_.count()) : ""));
  }

  void Row(std::string_view name, const MessageTally::Metrics& metrics, double seconds, bool timed) {
    constexpr double kMebibyte = 1 << 20;
    const double span = std::max(seconds, 0.001);
    const auto shown = [&](double micros) {
      return timed && metrics.count > 0 ? Cell::Fixed(micros / 1000, 3) : Cell::Null();
    };
    const Histogram& latency = metrics.latency;
    session_.out().Row(
        kLoads, {name, metrics.count, Cell::Fixed(static_cast<double>(metrics.count) / span, 0),
                 Cell::Fixed(static_cast<double>(metrics.bytes) / kMebibyte / span, 2),
                 shown(latency.QuantileMicros(0.5)), shown(latency.QuantileMicros(0.99)),
                 shown(latency.QuantileMicros(0.999)), shown(latency.QuantileMicros(1)), metrics.failed});
  }

  Status PrintResults(double seconds) {
    const MessageTally::Metrics sent = sent_.Read();
    Output& out = session_.out();
    out.JsonField("seconds", seconds);
    out.TableHeader(kLoads);
    if (plan_.produce) Row("produce", sent, seconds, true);
    // The age of messages that predate this run is not a broker latency, so it is not shown.
    if (plan_.consume) Row("consume", received_.Read(), seconds, plan_.produce);
    if (plan_.produce) ReportNotDurable(session_, sent.not_durable);
    if (sent.failed == 0) return {};
    const Status& first = sent.first_failure;
    const std::string text =
        StrCat(sent.failed, " of ", sent.failed + sent.count, " sends failed; first error: ", first.text());
    return {IsUsageError(first) ? StatusCode::kFailedPrecondition : first.code(), text};
  }

  Session& session_;
  const BenchPlan plan_;
  MessageTally sent_;
  MessageTally received_;
  const std::unique_ptr<Executor> loop_;
  LoadGenerator generator_;
  Message message_;
  size_t next_producer_ = 0;
  MonoTime paused_until_{};
  Timer resume_;
  std::atomic<MonoTime> end_{kNever};  // When the load generator finished.
  MonoTime begin_{};
  WallTime begin_wall_{};
  // Declared last so that they are destroyed first; they use the members above.
  std::vector<Producer> producers_;
  std::vector<PushConsumer> consumers_;
};

Status RunBench(Session& session) {
  auto plan = ReadPlan(session.args());
  if (!plan.ok()) return plan.status();
  // Fail early if the topic or the NameServer is unavailable.
  const auto queues = WritableQueues(session.cluster(), plan->topic);
  if (!queues.ok()) return queues.status();
  if (plan->consume) {
    // A topic that the first send would auto-create cannot be consumed yet.
    if (const auto route = session.cluster().Route(plan->topic); !route.ok()) return route.status();
  }
  plan->queue_count = queues->size();
  if (session.dry_run()) {
    const std::string load = StrCat(plan->produce ? StrCat("send messages of ", plan->body_bytes, " bytes to")
                                                  : std::string("consume as group "),
                                    plan->produce ? "" : plan->group, plan->produce ? "" : " from");
    session.out().Message(StrCat("would ", load, " topic ", plan->topic, " for ",
                                 std::chrono::duration_cast<std::chrono::seconds>(plan->duration).count(),
                                 " s over ", Pluralize(plan->connections, "connection")));
    return {};
  }
  (void)session.Interrupted();  // From here on, SIGINT stops the load and the results are still printed.
  return Bench(session, *std::move(plan)).Run();
}

constexpr CliOption kBench[] = {
    {"t", "topic", ValueKind::kTopic, Need::kRequired,
     "topic name; the benchmark's messages remain in the topic"},
    {"m", "mode", ValueKind::kChoice, Need::kOptional,
     "workload to run; 'both' also measures end-to-end latency (default: produce)", "produce|consume|both"},
    {"s", "size", ValueKind::kLong, Need::kOptional, "message body size in bytes (default: 1024)"},
    {"c", "connections", ValueKind::kLong, Need::kOptional,
     "number of clients, each with its own connection (default: 1)"},
    {"f", "in-flight", ValueKind::kLong, Need::kOptional,
     "maximum number of in-flight sends per connection (default: 64)"},
    {"r", "rate", ValueKind::kLong, Need::kOptional,
     "total send rate in messages per second (default: unlimited)"},
    {"d", "duration", ValueKind::kSeconds, Need::kOptional, "duration in seconds (default: 10)"},
    {"g", "consumerGroup", ValueKind::kGroup, Need::kOptional,
     "consumer group, which remains on the brokers afterwards (default: CLI_BENCH)"}};

constexpr CommandSpec kBenchCommands[] = {
    {"bench", "Messages", "Measure the throughput and latency of a topic under load", kBench,
     "mqadmin bench -t load-test -s 512 -c 4 -d 30", ServerRequirement::kNameServer, RunBench},
};

}  // namespace

std::span<const CommandSpec> BenchCommands() { return kBenchCommands; }

}  // namespace orbitmq::tools
