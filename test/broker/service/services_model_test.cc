// SPDX-License-Identifier: Apache-2.0
// Model-based test of transactions, delayed messages and timer messages. Runs random operations, interleaved
// with restarts, crashes, power losses, clock steps, segment expiry and master changes, and checks every
// delivery against a model. For a longer run, use test/campaign.sh services. ORBITMQ_TRACE=1 prints the
// operations along with the brokers' logs.
#include <algorithm>
#include <map>
#include <optional>

#include "common/base/random.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "test/broker/model_cluster.h"
#include "test/broker/service/services_model.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using std::chrono::hours;

constexpr int kOperationsPerSeed = 250;
constexpr Millis kFarthestTimer = hours(5 * 24);
constexpr Millis kOverdueAfter = seconds(1);
constexpr Millis kTableSyncInterval = seconds(5);

// One run with a single broker or a master and a slave, from the first start until no message is pending. Any
// twelve consecutive seeds cover all combinations of topology, segment expiry and roll window.
class ServicesScenario final : public ModelCluster<RoleChangeTest> {
 public:
  explicit ServicesScenario(uint64_t seed)
      : ModelCluster(seed), expiring_(seed % 4 >= 2), window_slots_(kWindows[seed % 3]) {
    NewProducer();
  }
  ~ServicesScenario() override { producer_.reset(); }

  // Returns the first failure, or an empty string if there was none.
  std::string RunScenario() {
    StartAll();
    Reconnect();
    EXPECT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
    if (has_slave_) Await("the topic at the slave", [this] { return SlaveHasTopic("T"); });
    for (int i = 0; i < kOperationsPerSeed && passing(); ++i) {
      MaybeSendHeartbeat();
      random_.Chance(1, 9) ? InjectFault() : Produce();
      RespondToChecks();
      if (random_.Chance(1, 4)) Consume();
    }
    if (passing()) Drain();
    return first_failure();
  }

  // The master re-appends a pending timer while partitioned from its slave, crashes, and soon becomes master
  // again.
  std::string LoseMasterWhileSegmentsExpire() {
    StartAll();
    EXPECT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
    Await("the topic at the slave", [this] { return SlaveHasTopic("T"); });
    Entry& entry = NewMessage();
    entry.second.wait = Wait::kTimer;
    entry.second.due = Now() + hours(24);
    Store(entry, StrCat(property::kTimerDelaySec, "\00186400\002"));
    for (int i = 0; i < 3; ++i) FillSegment();
    network_.Block(leader_.host, follower_.host);
    broker_host_.skew += hours(2);
    Run(seconds(11));
    KillMaster(scheduler_.now());
    Promote();
    network_.RemoveAllFaults();
    StartAt(follower_);
    AwaitMaster();
    SwitchMaster();
    AwaitMaster();
    Reconnect();
    if (passing()) Drain();
    return first_failure();
  }

  // The segment that holds a delayed message expires before the message is delivered.
  std::string ExpireSegmentOfDelayedMessage() {
    StartAll();
    EXPECT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
    const std::string ten_seconds = StrCat(property::kDelayTimeLevel, "\0014\002");
    Run(seconds(5));
    Entry& first = NewMessage();
    first.second.wait = Wait::kLevel;
    Store(first, ten_seconds);
    for (int i = 0; i < 3; ++i) FillSegment();
    StepClocks(hours(2));
    Run(seconds(15));
    Entry& later = NewMessage();
    later.second.wait = Wait::kLevel;
    Store(later, ten_seconds);
    if (passing()) Drain();
    return first_failure();
  }

 private:
  using State = ModelMessage::State;
  using Wait = ModelMessage::Wait;
  using Entry = std::pair<const std::string, ModelMessage>;
  static constexpr int32_t kWindows[] = {4, 30, 2 * 86'400};
  static constexpr Millis kStall{20};
  static constexpr std::string_view kStalled[] = {"store-dispatch", "store-log", "store-flush",
                                                  "bk-trans",       "bk-timer",  "bk-delay"};

  void AdjustOptions(BrokerOptions& options) const override {
    options.transaction_timeout = seconds(2);
    options.transaction_check_interval = seconds(5);
    options.transaction_check_max = 1'000'000;  // Keeps the checks from backing off.
    options.message_delay_level = "1s 2s 5s 10s";
    options.timer_roll_window_slot = window_slots_;
    options.mapped_file_size_timer_log = 4096;
    options.file_reserved_time = expiring_ ? 1 : 10'000;
    options.written.emplace("fileReservedTime");
    options.delete_when = "0";
    for (int hour = 1; hour < 24; ++hour) StrAppend(options.delete_when, ";", hour);
  }

  void Reconnect() {
    NewProducer();
    stable_since_ = scheduler_.now();
  }

  template <class Body>
  Body Query(int32_t code) {
    Command request;
    request.code = code;
    return BodyOf<Body>(CallLeader(std::move(request)));
  }
  // Sends without waiting. One broker receives one-way requests, as the Java client sends them, and the other
  // receives two-way requests.
  void SendAsync(Command request) {
    if (leader_ == kMaster) return producer_->Oneway(std::move(request));
    producer_->CallAsync(std::move(request), seconds(3), leader_);
  }
  void NewProducer() {
    producer_ = NewCaller("producer", "10.0.0.7");
    checks_ = producer_->RecordRequests(RequestCode::kCheckTransactionState, std::nullopt);
    next_heartbeat_ = MonoTime{};
  }
  void MaybeSendHeartbeat() {
    if (scheduler_.now() < next_heartbeat_) return;
    next_heartbeat_ = scheduler_.now() + seconds(20);
    producer_->CallAt(leader_, ProducerHeartbeat());
  }

  void Stall(std::string_view executor) {
    Trace("stall of ", executor);
    (leader_ == kMaster ? broker_env_ : slave_env_)->Stall(executor, kStall);
  }

  void Produce() {
    if (random_.Chance(1, 8)) Stall(kStalled[random_.Below(std::size(kStalled))]);
    const uint64_t draw = random_.Below(36);
    if (draw < 9) return SendHalf();
    if (draw < 18) return EndOne();
    if (draw < 19) return EndWithWrongOffset();
    if (draw < 21) return SendDelayed();
    if (draw < 30) return SendTimer();
    if (draw < 33) return Recall();
    if (draw < 34) return FillSegment();
    Run(milliseconds(random_.Between(1, 10'000)));
  }

  void InjectFault() {
    const uint64_t draw = random_.Below(has_slave_ ? 10 : 6);
    if (scheduler_.now() - stable_since_ > kTableSyncInterval) slave_may_have_rewound_ = false;
    if (draw < 2) return StepClock();
    StartOperations();
    if (draw < 3) {
      Restart();
    } else if (draw < 6) {
      KillMaster(scheduler_.now());
      StartAt(leader_);
    } else if (draw < 7) {
      KillAt(follower_);
      StartAt(follower_);
    } else {
      if (slave_may_have_rewound_) {
        for (auto& [key, sent] : sent_) sent.RewindDelayLevels();
      }
      random_.Chance(1, 2) ? SwitchMaster() : LoseMaster();
    }
    AwaitMaster();
    Reconnect();
  }

  // Starts some operations, so that the following fault interrupts them.
  void StartOperations() {
    if (random_.Chance(1, 2)) RunUntilNearlyDue(PickIf([this](const auto& m) { return DueSoon(m); }));
    if (random_.Chance(2, 3)) EndOne();
    if (Entry* any = AnyWithHandle(); any != nullptr && random_.Chance(1, 4)) {
      Trace("interrupted recall of ", any->first);
      if (any->second.state == State::kExpected) any->second.state = State::kUncertain;
      SendAsync(RecallRequest(any->second));
    }
    Run(std::chrono::microseconds(random_.Between(0, 3000)));
  }
  bool DueSoon(const ModelMessage& sent) { return sent.due > Now() && sent.due < Now() + seconds(5); }
  void RunUntilNearlyDue(const Entry* entry) {
    if (entry == nullptr || !DueSoon(entry->second)) return;
    Run(std::max<Duration>(Duration{}, entry->second.due - Now() + milliseconds(random_.Between(-4, 2))));
  }

  void KillMaster(MonoTime lost_from) {
    for (auto& [key, sent] : sent_) sent.Crash(Now(), lost_from);
    KillAt(leader_);
    MaybeDelayRestart();
  }
  void LoseMaster() {
    Trace("loss of the master");
    const MonoTime partitioned_at = scheduler_.now();
    if (random_.Chance(1, 2)) {
      // The master's last deliveries and timer rolls do not reach the slave.
      network_.Block(leader_.host, follower_.host);
      Run(milliseconds(random_.Between(1, 3000)));
    }
    KillMaster(partitioned_at);
    Promote();
    network_.RemoveAllFaults();
    StartAt(follower_);
    slave_may_have_rewound_ = true;
  }

  void StepClock() {
    const Millis step = hours(random_.Chance(1, 2) ? 1 : 24);
    SetClocks(random_.Chance(1, 2) ? step : -step);
  }
  void SetClocks(Millis step) {
    // The model lets only timer messages outlive their segment.
    if (expiring_) {
      EndAllButTimers();
      Consume();
    }
    if (step < Millis{}) {
      for (auto& [key, sent] : sent_) sent.SetClockBack(Now(), -step);
    }
    StepClocks(step);
    stable_since_ = scheduler_.now();
    if (expiring_) Consume();
  }
  // The active segment never expires, so fill it.
  void FillSegment() {
    for (int i = 0; expiring_ && i < 4; ++i) {
      SendAt(leader_, {.topic = "Other", .body = std::string(16'000, 'x')});
    }
  }

  Entry& NewMessage() { return *sent_.try_emplace(StrCat("m", sent_.size())).first; }
  template <class Fn>
  Entry* PickIf(Fn matches) {
    std::vector<Entry*> all;
    for (Entry& entry : sent_) {
      if (matches(entry.second)) all.push_back(&entry);
    }
    return all.empty() ? nullptr : all[random_.Below(all.size())];
  }
  void Store(Entry& entry, std::string properties) {
    auto& [key, sent] = entry;
    AppendProperty(properties, property::kUniqueKey, key);
    Trace("send ", Printable(properties));
    const Command reply = CallLeader(SendRequest({.body = key, .properties = std::move(properties)}));
    const auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(reply);
    if (reply.code != ResponseCode::kSuccess || !header.ok()) return Fail(StrCat(key, ": ", reply.remark));
    sent.state = State::kExpected;
    sent.handle = header->recall_handle;
  }

  void SendDelayed() {
    constexpr Millis kDelays[] = {seconds(1), seconds(2), seconds(5), seconds(10)};
    const auto level = static_cast<size_t>(random_.Between(1, 4));
    Entry& entry = NewMessage();
    entry.second = {.wait = Wait::kLevel, .due = Now() + kDelays[level - 1]};
    Store(entry, Delayed(static_cast<int32_t>(level)).properties);
  }

  // Turns `sent` into a random timer message and returns the corresponding property.
  std::string DrawTimer(ModelMessage& sent) {
    constexpr Millis kSpans[] = {Millis(50),  seconds(3),  seconds(10),
                                 seconds(20), seconds(60), kFarthestTimer};
    const Millis span(random_.Between(0, kSpans[random_.Below(std::size(kSpans))].count()));
    sent.wait = Wait::kTimer;
    std::string properties;
    if (random_.Chance(1, 2)) {
      sent.due = Now() + (random_.Chance(1, 10) ? -span : span);
      if (random_.Chance(1, 3)) sent.due = std::chrono::floor<seconds>(sent.due);  // A slot boundary.
      AppendProperty(properties, property::kTimerDeliverMs, StrCat(ToEpochMillis(sent.due)));
      return properties;
    }
    if (random_.Chance(1, 2)) {
      sent.delay = span;
      AppendProperty(properties, property::kTimerDelayMs, StrCat(span.count()));
    } else {
      sent.delay = std::chrono::floor<seconds>(span);
      AppendProperty(properties, property::kTimerDelaySec, StrCat(span / seconds(1)));
    }
    sent.due = Now() + *sent.delay;
    return properties;
  }
  void SendTimer() {
    Entry& entry = NewMessage();
    Store(entry, DrawTimer(entry.second));
    if (entry.second.handle.empty() && entry.second.due > Now()) Fail(StrCat(entry.first, " has no handle"));
  }

  // Usually picks a pending timer, but sometimes one that was already delivered or recalled.
  Entry* AnyWithHandle() {
    const bool pending = random_.Chance(3, 4);
    return PickIf([&](const ModelMessage& m) { return !m.handle.empty() && (!pending || m.missing()); });
  }
  static Command RecallRequest(const ModelMessage& sent) {
    const proto::RecallMessageRequestHeader header{
        .producer_group = "P", .topic = "T", .recall_handle = sent.handle};
    return proto::MakeRequest(RequestCode::kRecallMessage, header);
  }
  void Recall() {
    Entry* any = AnyWithHandle();
    if (any == nullptr) return;
    if (random_.Chance(1, 2)) RunUntilNearlyDue(any);
    auto& [key, sent] = *any;
    const Command reply = CallLeader(RecallRequest(sent));
    Trace("recall of ", key, ": ", reply.code);
    if (reply.code != ResponseCode::kSuccess) {
      if (!sent.was_due && Now() < sent.due) Fail(StrCat(key, " cannot be recalled: ", reply.remark));
    } else if (sent.was_due) {
      if (sent.state == State::kExpected)
        sent.state = State::kUncertain;  // Success proves nothing in this case.
    } else {
      if (sent.copies > 0) Fail(StrCat(key, " was recalled after its delivery"));
      sent.state = State::kRecalled;
    }
  }

  void SendHalf() {
    auto& [key, sent] = NewMessage();
    sent.state = State::kOpen;
    const std::string timer = random_.Chance(1, 4) ? DrawTimer(sent) : "";
    const int times = random_.Chance(1, 10) ? 2 : 1;  // Twice simulates a retry after a timeout.
    // A send is acknowledged before it is dispatched, so an end request may overtake the dispatcher.
    const bool overtakes = times == 2 && random_.Chance(1, 2);
    if (overtakes) Stall("store-dispatch");
    for (int i = 0; i < times; ++i) {
      Trace("half ", key, " ", Printable(timer));
      sent.half = HalfMessageOf(key, CallLeader(SendRequest(HalfArguments(key, timer))));
    }
    if (!overtakes) return;
    End(sent);
    Run(2 * kStall);
    if (sent.state != State::kOpen) End(sent);
  }
  // May pick a transaction that has already ended.
  Entry* AnyTransaction() {
    return PickIf([](const ModelMessage& m) { return m.half.has_value(); });
  }
  static int32_t OutcomeOf(State state) {
    return state == State::kOpen ? kUnknown : state == State::kExpected ? kCommit : kRollback;
  }
  void End(ModelMessage& sent) {
    if (sent.state == State::kOpen && random_.Chance(2, 3)) sent.Commit(Now());
    if (sent.state == State::kOpen) sent.state = State::kRolledBack;
    Trace(sent.state == State::kExpected ? "commit " : "rollback ", sent.half->key);
    SendAsync(proto::MakeRequest(RequestCode::kEndTransaction, EndHeader(*sent.half, OutcomeOf(sent.state))));
  }
  void EndOne() {
    Entry* any = AnyTransaction();
    if (any == nullptr) return;
    for (uint64_t times = random_.Chance(1, 5) ? 3 : 1; times > 0; --times) End(any->second);
    if (random_.Chance(1, 2)) Run(milliseconds(random_.Between(0, 5)));
  }
  void EndWithWrongOffset() {
    const Entry* any = AnyTransaction();
    if (any == nullptr) return;
    HalfMessage other = *any->second.half;
    ++other.queue_offset;
    const auto header = EndHeader(other, any->second.state == State::kExpected ? kRollback : kCommit);
    if (CallLeader(proto::MakeRequest(RequestCode::kEndTransaction, header)).code == ResponseCode::kSuccess) {
      Fail(StrCat(any->first, " was ended by a request with a wrong offset"));
    }
  }
  void RespondToChecks() {
    for (const Command& check : std::exchange(*checks_, {})) {
      const auto message = Decode(check);
      if (message.size() != 1) return Fail("cannot decode a transaction check");
      const auto found = sent_.find(message[0].body);
      if (found == sent_.end())
        return Fail(StrCat("transaction check for unknown message ", message[0].body));
      SendAsync(CheckResponse(check, OutcomeOf(found->second.state)));
    }
  }

  // Pulls new messages and checks them against the model.
  void Consume() {
    Run(milliseconds(20));
    while (passing()) {
      const Command reply = CallLeader(PullRequest({.offset = next_offset_}));
      if (reply.code == ResponseCode::kPullNotFound) break;
      if (reply.code != ResponseCode::kSuccess)
        return Fail(StrCat("pull failed at offset ", next_offset_, ": ", reply.remark));
      Compare(reply.JoinedBody().view());
    }
    // Wait for replication. Otherwise a failover could lose consumed messages and reuse their offsets.
    Run(milliseconds(20));
    if (has_slave_)
      Await("the slave to replicate the consumed messages",
            [this] { return MaxOffsetAt(follower_, 0) >= next_offset_; });
    // A broker needs a moment to notice a clock step.
    if (scheduler_.now() - stable_since_ < 2 * kOverdueAfter) return;
    for (const auto& [key, sent] : sent_) {
      if (sent.wait != Wait::kTimer || sent.half || !sent.missing()) continue;
      if (!sent.handle.empty() && sent.due + kOverdueAfter < Now()) Fail(StrCat(key, " is overdue"));
    }
  }
  void Compare(std::string_view records) {
    while (!records.empty()) {
      const auto message = DecodeMessage(records, BodyCheck::kVerifyCrc);
      const auto sent = message.ok() ? sent_.find(std::string(message->body)) : sent_.end();
      if (sent == sent_.end()) return Fail("received a message that was never sent");
      Trace("received ", sent->first, " at log offset ", message->log_offset.value, ", stored at ",
            ToEpochMillis(message->store_time));
      const std::string violation = sent->second.RecordDelivery(message->store_time, scheduler_.now());
      if (!violation.empty()) return Fail(StrCat(sent->first, " ", violation));
      next_offset_ = message->queue_offset.value + 1;
      records.remove_prefix(static_cast<size_t>(message->total_bytes));
    }
  }

  void EndAllButTimers() {
    for (auto& [key, sent] : sent_) {
      if (sent.state != State::kOpen) continue;
      // Decide without sending an end request, so that the broker must run a transaction check.
      sent.state = State::kRolledBack;
      if (random_.Chance(2, 3)) sent.Commit(Now());
    }
    Await("the end of all transactions", [this] {
      MaybeSendHeartbeat();
      RespondToChecks();
      Run(milliseconds(500));
      return Query<proto::OpenTransactionList>(RequestCode::kGetOpenTransactions).count == 0;
    });
    Await("delayed and committed messages", [this] {
      Run(milliseconds(500));
      Consume();
      return PickIf([](const ModelMessage& m) { return m.wait != Wait::kTimer && m.missing(); }) == nullptr;
    });
  }

  void Drain() {
    EndAllButTimers();
    SetClocks(hours(39 * 24));
    Run(seconds(15));
    Consume();
    if (const Entry* lost = PickIf([](const ModelMessage& m) { return m.missing(); })) {
      Fail(StrCat(lost->first, " was never delivered"));
    }
    const auto metrics = Query<proto::TimerMetricsSerializeWrapper>(RequestCode::kGetTimerMetrics);
    for (const auto& [topic, metric] : metrics.timing_count) {
      if (metric.count != 0) Fail(StrCat(metric.count, " timers of ", topic, " are still pending"));
    }
    auto runtime_info = Query<proto::KVTable>(RequestCode::kGetBrokerRuntimeInfo).table;
    if (runtime_info["timerCongestNum"] != "0")
      Fail(StrCat(runtime_info["timerCongestNum"], " timers are still pending"));
    for (const char* name : {"timersLost", "timerError"}) {
      if (runtime_info.contains(name)) Fail(StrCat(name, ": ", runtime_info[name]));
    }
  }

  const bool expiring_;  // If set, a forward clock step makes log segments expire.
  const int32_t window_slots_;
  std::unique_ptr<Caller> producer_;
  std::shared_ptr<std::vector<Command>> checks_;
  MonoTime next_heartbeat_{};
  MonoTime stable_since_{};
  // A former master that truncates its log rewinds its delay offsets until it has copied its successor's.
  bool slave_may_have_rewound_ = false;
  std::map<std::string, ModelMessage> sent_;
  int64_t next_offset_ = 0;
};

TEST(ServicesModel, TransactionsDelaysAndTimers_DeliveriesMatchModel) {
  RunSeeds<ServicesScenario>(kOperationsPerSeed, 16);
}

TEST(ServicesModel, MasterIsLostWhileSegmentsExpire_KeepsPendingTimers) {
  constexpr uint64_t kPairedAndExpiring = 2;
  EXPECT_EQ(ServicesScenario(kPairedAndExpiring).LoseMasterWhileSegmentsExpire(), "");
}

TEST(ServicesModel, SegmentOfADelayedMessageExpires_ItAndLaterMessagesAreDelivered) {
  constexpr uint64_t kAloneAndExpiring = 3;
  EXPECT_EQ(ServicesScenario(kAloneAndExpiring).ExpireSegmentOfDelayedMessage(), "");
}

}  // namespace
}  // namespace orbitmq::broker
