// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/transactions.h"

#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;

constexpr Duration kRecoveryRetryDelay = std::chrono::seconds(1);

constexpr int32_t kCodes[] = {RequestCode::kEndTransaction, RequestCode::kResumeCheckHalfMessage,
                              RequestCode::kGetOpenTransactions};
constexpr ServiceTable kTables[] = {{RequestCode::kGetEndedTransactions, "ended transactions"}};

}  // namespace

Transactions::Transactions(Dependencies deps)
    : deps_(std::move(deps)),
      ended_on_slave_(deps_),
      tracker_(deps_, ended_on_slave_, [this] { step_task_.Signal(); }),
      checker_(deps_, tracker_),
      requests_(deps_, tracker_, ended_on_slave_),
      step_task_(deps_.executor, [this] { return Step(); }) {}

Result<std::unique_ptr<Transactions>> Transactions::Load(Dependencies deps) {
  auto loaded = std::make_unique<Transactions>(std::move(deps));
  if (Status read = loaded->ended_on_slave_.Load(loaded->deps_); !read.ok()) return read;
  return loaded;
}

void Transactions::Attach(store::MessageStore& store, store::LogAppender& copies) {
  store_ = &store;
  tracker_.Attach(store, copies);
  requests_.Attach(store);
  deps_.limits.OnRelease([this](const std::string& user) {
    deps_.executor.Post([this, user] { tracker_.DiscardAllOf(user); });
  });
}

// Arrived records new half messages from the start of the term, even while recovery is reading the log.
void Transactions::Begin() {
  deps_.executor.Post([this, term = deps_.terms.latest()] {
    term_ = term;
    TryRecover();
  });
}

void Transactions::TryRecover() {
  if (!term_->active()) return;
  const Status read = tracker_.Begin(*term_);
  if (read.ok()) return;
  deps_.env.log().Error("cannot recover open transactions from the log; retrying",
                        {{"error", read.ToString()}});
  timer_ =
      deps_.executor.PostAt(deps_.env.clock().Monotonic() + kRecoveryRetryDelay, [this] { TryRecover(); });
}

void Transactions::End() {
  deps_.executor.Post([this] {
    timer_.Cancel();
    tracker_.End();
  });
}

Progress Transactions::Step() {
  if (!tracker_.recovered()) return Progress::kIdle;
  tracker_.ProcessArrivals();
  tracker_.ShortenRecovery();
  const bool more = checker_.CheckDue(deps_.env.clock().Monotonic());
  tracker_.Write();
  timer_.Cancel();
  if (const auto due = checker_.NextDue())
    timer_ = deps_.executor.PostAt(*due, [this] { step_task_.Signal(); });
  return more ? Progress::kMore : Progress::kIdle;
}

SegmentUse Transactions::PrepareSegmentDeletion(const SegmentRange& file) {
  return tracker_.PrepareSegmentDeletion(file, *term_);
}
void Transactions::Arrived(const store::Arrival& arrival) { tracker_.Arrived(arrival); }
void Transactions::Serve(net::ServerRequest request) { requests_.Serve(std::move(request)); }

Status Transactions::ClampToLog(store::MessageStore& store) {
  const auto is_empty = [&store](std::string_view topic) {
    return store.Range({std::string(topic), 0}).value_or(store::OffsetRange{}).max.value == 0;
  };
  // Recovery takes its start from the last op message, and from these offsets only if there is none.
  const bool all_ops_lost =
      is_empty(names::kTransOpHalfTopic) &&
      deps_.offsets.Query({names::kTransConsumerGroup, names::kTransOpHalfTopic, 0}).value_or(0) > 0;
  if (all_ops_lost && !is_empty(names::kTransHalfTopic))
    (void)deps_.offsets.Commit({names::kTransConsumerGroup, names::kTransHalfTopic, 0}, 0);
  return ended_on_slave_.ClampToLog(store.watermarks().appended);
}

void Transactions::Save(Completion<Done> done) {
  deps_.executor.Post([this, done = std::move(done)]() mutable {
    tracker_.PublishScanStart();
    ended_on_slave_.Save(std::move(done));
  });
}

// The master is back, so it has fetched the transactions that this slave ended and marked them in the log.
Status Transactions::SyncFromMaster(int32_t /*code*/, const proto::Command& /*reply*/) {
  if (!deps_.terms.active()) ended_on_slave_.ClearLocallyEnded();
  return {};
}

size_t Transactions::MergeFromSlave(int32_t /*code*/, const proto::Command& reply) {
  auto ended = proto::DecodeBody<proto::EndedTransactions>(reply.JoinedBody().view());
  if (!ended.ok()) return 0;
  // A new half message may get the log offset of one that this broker has lost.
  const LogOffset end = store_->watermarks().appended;
  std::erase_if(ended->log_offsets, [end](int64_t half) { return half >= end.value; });
  ended_on_slave_.MergeFromSlave(*ended);
  return ended->log_offsets.size();
}

std::span<const int32_t> Transactions::codes() const { return kCodes; }
std::span<const ServiceTable> Transactions::tables() const { return kTables; }

// Apache's tools do not expect extra keys, so add them only when there is something to report.
std::map<std::string, std::string> Transactions::RuntimeInfo() const {
  std::map<std::string, std::string> info;
  if (const int64_t open = tracker_.metrics().open(); open > 0) {
    info = {{"transactionsOpen", StrCat(open)},
            {"transactionsWithoutProducer", StrCat(tracker_.metrics().without_producer())}};
  }
  if (const int64_t discarded = tracker_.metrics().discarded(); discarded > 0)
    info["transactionsDiscarded"] = StrCat(discarded);
  return info;
}

void Transactions::AddMetrics(Exposition& scrape, const MetricLabels& node) const {
  tracker_.metrics().AddTo(scrape, node);
}

}  // namespace orbitmq::broker
