// SPDX-License-Identifier: Apache-2.0
#include "test/e2e/feature_clients.h"

#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "orbitmq/transaction_producer.h"

namespace orbitmq::e2e {
namespace {

constexpr int kQueueCount = 2;      // Per topic; feature_load.py creates them.
constexpr int kLedgerKeyCount = 3;  // As in feature_checker.py.
constexpr Millis kSendInterval{50};
// The time between receiving a message and acknowledging it, or between beginning a transaction and ending
// it. A fault that begins during this time makes the client send the second request to the failed master.
constexpr Millis kWorkTime{300};
// Longer than the broker's slaveTimeout, so that a client also sees the broker's reply to a replication
// timeout. With the default of 3 s, the client's own timeout would hide that reply.
constexpr Millis kLongTimeout{5000};
constexpr Millis kPopInvisibleTime{6000};
constexpr Millis kShortInvisibleTime{2000};
constexpr Millis kTimerDelay{5000};

// A text file of timestamped lines. Threads: any.
class LineFile final {
 public:
  explicit LineFile(const std::string& path) : file_(path) {}

  bool ok() const { return file_.good(); }

  template <typename... Fields>
  void Write(const Fields&... fields) {
    const std::lock_guard<std::mutex> lock(mutex_);
    file_ << std::chrono::steady_clock::now().time_since_epoch() / std::chrono::microseconds(1);
    ((file_ << ' ' << fields), ...);
    file_ << std::endl;
  }

 private:
  std::mutex mutex_;
  std::ofstream file_;
};

// Threads that each repeat one step until Stop().
class Loops final {
 public:
  // Waits for `pause` after each call of `step`.
  void Add(Millis pause, std::function<void()> step) {
    threads_.emplace_back([this, pause, step = std::move(step)] {
      do {
        step();
      } while (Pause(pause));
    });
  }

  // Returns false, immediately, once Stop() has been called. Threads: any.
  bool Pause(Millis time) {
    std::unique_lock<std::mutex> lock(mutex_);
    return !changed_.wait_for(lock, time, [this] { return stopping_; });
  }

  void Stop() {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      stopping_ = true;
    }
    changed_.notify_all();
    for (std::thread& thread : threads_) thread.join();
    threads_.clear();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool stopping_ = false;
  std::vector<std::thread> threads_;
};

// Returns the client, or exits: a client fails to start only if this test has a bug.
template <typename Client>
Client Started(Result<Client> client) {
  if (client.ok()) return std::move(*client);
  std::fprintf(stderr, "cannot start a client: %s\n", client.status().ToString().c_str());
  std::_Exit(1);
}

int64_t NumberOf(const ReceivedMessage& message) {
  int64_t number = -1;
  const std::string_view body = message.body();
  std::from_chars(body.data(), body.data() + body.size(), number);
  return number;
}

// The journal, log and options shared by all clients. Threads: any.
class Recorder final {
 public:
  explicit Recorder(const FeatureClientOptions& options)
      : namesrv_addr_(options.namesrv_addr), journal_(options.journal_path), log_(options.log_path) {}

  bool ok() const { return journal_.ok() && log_.ok(); }
  LineFile& journal() { return journal_; }

  // Each client has its own connections and routes, as if it ran in a separate process.
  template <typename Options>
  Options OptionsFor(const std::string& name) {
    Options options;
    options.group = name;
    options.client.namesrv_addr = namesrv_addr_;
    options.client.instance_name = name;
    options.client.allow_plaintext_credentials = true;  // The tests' machines are network namespaces.
    options.client.log = [this, name](ClientLogLevel, std::string_view line) { log_.Write(name, line); };
    return options;
  }

  template <typename Options>
  Options ConsumerOptionsFor(const std::string& name, const std::string& topic) {
    auto options = OptionsFor<Options>(name);
    options.subscriptions = {{topic, "*"}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    return options;
  }

  // Records that a send begins, and returns its message.
  Message Begin(const std::string& topic, int64_t number) {
    journal_.Write(topic, "try", number);
    Message message;
    message.topic = topic;
    message.body = std::to_string(number);
    return message;
  }

  // Every ok() counts as an acknowledgement, whatever its SendStatus: applications treat it as one.
  void Sent(std::string_view topic, int64_t number, const Result<SendResult>& result) {
    if (!result.ok()) return Outcome(topic, "sent", number, result.status());
    journal_.Write(topic, "sent", number, result->queue.queue_id, result->queue_offset);
  }

  // Records `event` if `status` is OK, and a failure otherwise.
  void Outcome(std::string_view client, std::string_view event, int64_t number, const Status& status) {
    if (status.ok()) return journal_.Write(client, event, number);
    journal_.Write(client, "failed", number, event);
    log_.Write(client, "failed", number, event, status.ToString());
  }

  void Got(std::string_view client, const ReceivedMessage& message) {
    const bool is_retry = message.queue().topic != message.topic();
    journal_.Write(client, "got", NumberOf(message), is_retry ? -1 : message.queue().queue_id,
                   message.queue_offset());
  }

 private:
  const std::string namesrv_addr_;
  LineFile journal_;
  LineFile log_;
};

// Models an application that deletes a transaction's row once the broker has acknowledged its commit or
// rollback. If the broker loses that outcome and checks the transaction again, the response is a rollback.
// Threads: any.
class ForgetfulDatabase final {
 public:
  void Set(int64_t number, TransactionState state) {
    const std::lock_guard<std::mutex> lock(mutex_);
    rows_[number] = state;
  }

  void Forget(int64_t number) {
    const std::lock_guard<std::mutex> lock(mutex_);
    rows_.erase(number);
  }

  TransactionState Check(int64_t number) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto row = rows_.find(number);
    return row == rows_.end() ? TransactionState::kRollback : row->second;
  }

 private:
  std::mutex mutex_;
  std::map<int64_t, TransactionState> rows_;
};

// One producer per topic. Only `ledger` repeats failed sends.
class Producers final {
 public:
  Producers(Recorder& recorder, int64_t slowdown)
      : recorder_(recorder),
        plain_(StartProducer("plain")),
        keyed_(StartProducer("keyed")),
        ledger_(StartProducer("ledger")),
        timers_(StartProducer("timers")),
        requests_(StartProducer("requests")),
        transactions_(Started(TransactionProducer::Start(
            recorder.OptionsFor<ProducerOptions>("transactions"),
            [this](const ReceivedMessage& message) { return database_.Check(NumberOf(message)); }))) {
    const Millis interval = slowdown * kSendInterval;
    loops_.Add(interval, [this] { SendPlain(); });
    loops_.Add(2 * interval, [this] { SendLedgerBurst(); });
    loops_.Add(2 * interval, [this] { SendRequest(); });
    for (int queue = 0; queue < kQueueCount; ++queue) {
      loops_.Add(2 * interval, [this, queue] { SendKeyed(queue); });
    }
    for (int i = 0; i < 4; ++i) loops_.Add(interval / 5, [this] { RunTransaction(); });
    for (int i = 0; i < 3; ++i) loops_.Add(4 * interval, [this] { SendTimer(); });
  }

  // Waits for the outcome of every send. The transaction producer keeps responding to checks.
  void Stop() {
    loops_.Stop();
    (void)plain_.Shutdown(2 * kLongTimeout);
    (void)ledger_.Shutdown(2 * kLongTimeout);
    (void)requests_.Shutdown(2 * kLongTimeout);
  }

 private:
  Producer StartProducer(const std::string& name) {
    auto options = recorder_.OptionsFor<ProducerOptions>(name);
    if (name == "plain") options.send_timeout = kLongTimeout;
    // A retry stores a second copy that is due at another time, which the recall handle does not cover.
    if (name == "timers") options.retries = 0;
    options.ordered = name == "ledger";
    return Started(Producer::Start(std::move(options)));
  }

  void SendPlain() {
    const int64_t number = next_plain_++;
    plain_.SendAsync(recorder_.Begin("plain", number), {}, [this, number](const Result<SendResult>& result) {
      recorder_.Sent("plain", number, result);
    });
  }

  void SendKeyed(int queue) {
    const int64_t number = next_keyed_++;
    SendOptions options;
    options.selector = [queue](const std::vector<MessageQueue>&, const Message&) {
      return static_cast<size_t>(queue);
    };
    recorder_.Sent("keyed", number, keyed_.Send(recorder_.Begin("keyed", number), std::move(options)));
  }

  void SendLedgerBurst() {
    const std::lock_guard<std::mutex> lock(ledger_mutex_);
    for (int i = 0; i <= kLedgerKeyCount; ++i) SendToLedger(recorder_.Begin("ledger", next_ledger_++));
  }

  // Requires ledger_mutex_, so that no new message comes between ResumeKey and the repeated ones.
  void SendToLedger(Message message) {
    const int64_t number = std::stoll(message.body);
    const std::string key = std::to_string(number % kLedgerKeyCount);
    ledger_.SendAsync(std::move(message), {.sharding_key = key}, [this, number, key](SendOutcome outcome) {
      recorder_.Sent("ledger", number, outcome);
      if (outcome.ok()) return;
      const std::lock_guard<std::mutex> lock(ledger_mutex_);
      std::vector<Message>& failed = handed_back_[number % kLedgerKeyCount];
      failed.push_back(std::move(outcome.messages.at(0)));
      if (!ledger_.ResumeKey("ledger", key).ok()) return;
      for (Message& again : std::exchange(failed, {})) SendToLedger(std::move(again));
    });
  }

  void SendRequest() {
    const int64_t number = next_request_++;
    requests_.RequestAsync(
        recorder_.Begin("requests", number), {}, [this, number](const Result<ReceivedMessage>& reply) {
          recorder_.Outcome("requests", "answered", number, reply.ok() ? Status() : reply.status());
        });
  }

  // In every four messages, one has a delay level, one is a plain timer, and two are recalled.
  void SendTimer() {
    const int64_t number = next_timer_++;
    Message message = recorder_.Begin("timers", number);
    if (number % 4 == 0) {
      message.delay_level = 1;
    } else {
      message.deliver_after = kTimerDelay;
    }
    const auto sent = timers_.Send(std::move(message));
    recorder_.Sent("timers", number, sent);
    if (!sent.ok() || number % 2 == 0) return;
    loops_.Pause(kWorkTime + kSendInterval * (number % 7));
    recorder_.journal().Write("timers", "recalling", number);
    recorder_.Outcome("timers", "recalled", number, timers_.Recall("timers", sent->recall_handle));
  }

  // Two in three transactions commit. One in five is resolved by the broker's transaction check.
  void RunTransaction() {
    const int64_t number = next_transaction_++;
    database_.Set(number, TransactionState::kUnknown);
    auto transaction = transactions_.Begin(recorder_.Begin("transactions", number));
    recorder_.Outcome("transactions", "begun", number, transaction.ok() ? Status() : transaction.status());
    if (!transaction.ok()) return database_.Forget(number);
    // Varying delays desynchronize the threads, so that some transaction is always open.
    loops_.Pause(kWorkTime + kSendInterval * (number % 7));
    const bool commit = number % 3 != 0;
    recorder_.journal().Write("transactions", commit ? "committing" : "rolling-back", number);
    database_.Set(number, commit ? TransactionState::kCommit : TransactionState::kRollback);
    if (number % 5 == 0) return;
    const Status ended = commit ? transaction->Commit() : transaction->Rollback();
    recorder_.Outcome("transactions", commit ? "committed" : "rolled-back", number, ended);
    if (ended.ok()) database_.Forget(number);
  }

  Recorder& recorder_;
  ForgetfulDatabase database_;
  Loops loops_;
  std::atomic<int64_t> next_plain_{0};
  std::atomic<int64_t> next_keyed_{0};
  std::atomic<int64_t> next_request_{0};
  std::atomic<int64_t> next_timer_{0};
  std::atomic<int64_t> next_transaction_{0};
  int64_t next_ledger_ = 0;
  std::mutex ledger_mutex_;
  std::array<std::vector<Message>, kLedgerKeyCount> handed_back_;  // Guarded by ledger_mutex_.
  Producer plain_;
  Producer keyed_;
  Producer ledger_;
  Producer timers_;
  Producer requests_;
  TransactionProducer transactions_;
};

// One consumer group per kind of consumer, named after it.
class Consumers final {
 public:
  explicit Consumers(Recorder& recorder)
      : recorder_(recorder),
        replies_(Started(Producer::Start(recorder.OptionsFor<ProducerOptions>("replies")))),
        pull_(StartPull()),
        pop_(StartPop()),
        fifo_(StartFifo()) {
    StartPushConsumers();
    loops_.Add(Millis(0), [this] { Poll(); });
    loops_.Add(kWorkTime, [this] { CommitOffsets(); });
    loops_.Add(kSendInterval, [this] { Pop(); });
    loops_.Add(kWorkTime, [this] { AckPopped(); });
    loops_.Add(kSendInterval, [this] { PopInOrder(); });
  }

  void Stop() { loops_.Stop(); }

 private:
  using Handler = std::function<ConsumeResult(const ReceivedMessage&, ConsumeContext&)>;

  PullConsumer StartPull() {
    auto options = recorder_.ConsumerOptionsFor<PullConsumerOptions>("pull", "plain");
    options.auto_commit = false;
    return Started(PullConsumer::Start(std::move(options)));
  }

  SimpleConsumer StartPop() {
    auto options = recorder_.ConsumerOptionsFor<SimpleConsumerOptions>("pop", "plain");
    options.client.request_timeout = kLongTimeout;
    return Started(SimpleConsumer::Start(std::move(options)));
  }

  SimpleConsumer StartFifo() {
    auto options = recorder_.ConsumerOptionsFor<SimpleConsumerOptions>("fifo", "keyed");
    options.fifo = true;
    return Started(SimpleConsumer::Start(std::move(options)));
  }

  void StartPushConsumers() {
    auto push = recorder_.ConsumerOptionsFor<PushConsumerOptions>("push", "plain");
    push.reconsume_times_max = 1;
    push.client.request_timeout = kLongTimeout;
    StartPush(std::move(push), std::bind_front(&Consumers::ConsumeOrReject, this));

    auto ordered = recorder_.ConsumerOptionsFor<PushConsumerOptions>("ordered", "keyed");
    ordered.ordered = true;
    StartPush(std::move(ordered), {});

    // The consume mode of the first group is POP; that of the second one changes throughout the run.
    for (const char* name : {"push-pop", "switching"}) {
      auto popping = recorder_.ConsumerOptionsFor<PushConsumerOptions>(name, "plain");
      popping.allow_pop = true;
      popping.pop_invisible_time = kShortInvisibleTime;
      if (popping.group == "switching") popping.rebalance_interval = Millis(1000);
      StartPush(std::move(popping), {});
    }

    StartPush(recorder_.ConsumerOptionsFor<PushConsumerOptions>("responder", "requests"),
              [this](const ReceivedMessage& request, ConsumeContext&) {
                Message reply;
                reply.body = request.body();
                replies_.ReplyAsync(request, std::move(reply), [](const Result<SendResult>&) {});
                return ConsumeResult::kSuccess;
              });
  }

  // An empty `handler` accepts every message.
  void StartPush(PushConsumerOptions options, Handler handler) {
    auto listener = [this, name = options.group, handler = std::move(handler)](
                        std::span<const ReceivedMessage> messages, ConsumeContext& context) {
      recorder_.Got(name, messages.front());
      return handler ? handler(messages.front(), context) : ConsumeResult::kSuccess;
    };
    push_consumers_.push_back(Started(PushConsumer::Start(std::move(options), std::move(listener))));
  }

  // In every five messages, one fails its first delivery, and one always fails and becomes a dead letter.
  ConsumeResult ConsumeOrReject(const ReceivedMessage& message, ConsumeContext& context) {
    const int64_t number = NumberOf(message);
    const bool always_fails = number % 5 == 3;
    if (!always_fails && (number % 5 != 1 || message.reconsume_times() > 0)) {
      recorder_.journal().Write("push", "accepted", number);
      return ConsumeResult::kSuccess;
    }
    loops_.Pause(kWorkTime);
    recorder_.journal().Write("push", always_fails ? "poisoned" : "rejected", number);
    context.delay_level = 1;
    return ConsumeResult::kReconsumeLater;
  }

  void Poll() {
    const auto polled = pull_.Poll(kWorkTime);
    if (!polled.ok()) return;
    for (const ReceivedMessage& message : polled->messages) {
      recorder_.Got("pull", message);
      const std::lock_guard<std::mutex> lock(mutex_);
      int64_t& offset = polled_to_[message.queue()];
      if (offset <= message.queue_offset()) offset = message.queue_offset() + 1;
    }
  }

  // Reads each offset back first, because the next commit would hide the loss of the previous one.
  void CommitOffsets() {
    std::unique_lock<std::mutex> lock(mutex_);
    const std::map<MessageQueue, int64_t> offsets = polled_to_;
    lock.unlock();
    for (const auto& [queue, offset] : offsets) {
      const auto stored = pull_.Committed(queue);
      if (!stored.ok()) continue;
      recorder_.journal().Write("pull", "offset-read", stored->value_or(-1), queue.queue_id);
      if (!pull_.Commit({{queue, offset}}).ok()) continue;
      recorder_.journal().Write("pull", "offset-committed", offset, queue.queue_id);
    }
  }

  std::vector<ReceivedMessage> Receive(SimpleConsumer& consumer, std::string_view name, Millis invisible) {
    auto messages = consumer.Receive({.messages_max = 32, .invisible_time = invisible, .wait = Millis(1000)});
    if (!messages.ok()) return {};
    for (const ReceivedMessage& message : *messages) recorder_.Got(name, message);
    return std::move(*messages);
  }

  void Ack(SimpleConsumer& consumer, std::string_view name, std::span<const ReceivedMessage> messages,
           Millis invisible) {
    if (messages.empty()) return;
    const Status acked = consumer.Ack(messages);
    if (!acked.ok()) return recorder_.Outcome(name, "acked", NumberOf(messages.front()), acked);
    for (const ReceivedMessage& message : messages) {
      recorder_.journal().Write(name, "acked", NumberOf(message), invisible.count());
    }
  }

  // One message of seven gets no ack at its first delivery, so the broker must deliver it again.
  void Pop() {
    for (ReceivedMessage& message : Receive(pop_, "pop", kPopInvisibleTime)) {
      if (NumberOf(message) % 7 == 0 && message.reconsume_times() == 0) continue;
      recorder_.journal().Write("pop", "accepted", NumberOf(message));
      const std::lock_guard<std::mutex> lock(mutex_);
      popped_.push_back(std::move(message));
    }
  }

  void AckPopped() {
    std::unique_lock<std::mutex> lock(mutex_);
    const std::vector<ReceivedMessage> messages = std::exchange(popped_, {});
    lock.unlock();
    Ack(pop_, "pop", messages, kPopInvisibleTime);
  }

  void PopInOrder() { Ack(fifo_, "fifo", Receive(fifo_, "fifo", kShortInvisibleTime), kShortInvisibleTime); }

  Recorder& recorder_;
  Loops loops_;
  std::mutex mutex_;  // Guards the next two members.
  std::map<MessageQueue, int64_t> polled_to_;
  std::vector<ReceivedMessage> popped_;
  Producer replies_;
  PullConsumer pull_;
  SimpleConsumer pop_;
  SimpleConsumer fifo_;
  std::vector<PushConsumer> push_consumers_;  // Last, because their listeners use the other members.
};

void Announce(const char* line) {
  std::puts(line);
  std::fflush(stdout);
}

}  // namespace

int RunFeatureClients(const FeatureClientOptions& options) {
  Recorder recorder(options);
  if (!recorder.ok()) {
    std::fprintf(stderr, "cannot write %s or %s\n", options.journal_path.c_str(), options.log_path.c_str());
    return 1;
  }
  Consumers consumers(recorder);
  Producers producers(recorder, options.slowdown);
  Announce("started");
  for (int c = 0; c != EOF && c != '\n';) c = std::getchar();
  producers.Stop();
  Announce("stopped");
  while (std::getchar() != EOF) {
  }
  consumers.Stop();
  return 0;
}

}  // namespace orbitmq::e2e
