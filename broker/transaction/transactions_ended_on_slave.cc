// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/transactions_ended_on_slave.h"

#include <utility>

namespace orbitmq::broker {

TransactionsEndedOnSlave::TransactionsEndedOnSlave(const MasterService::Dependencies& deps)
    : file_(deps.env, deps.disk, deps.path, [this] { return proto::EncodeBody(LocallyEnded()); }) {}

Status TransactionsEndedOnSlave::Load(const MasterService::Dependencies& deps) {
  return PersistedFile::Load(deps.env, deps.path, [this](std::string_view text) -> Status {
    const auto ended = proto::DecodeBody<proto::EndedTransactions>(text);
    if (!ended.ok()) return ended.status();
    const MutexLock lock(mutex_);
    locally_ended_ = {ended->log_offsets.begin(), ended->log_offsets.end()};
    return {};
  });
}

void TransactionsEndedOnSlave::Save(Completion<Done> done) {
  if (!dirty_.exchange(false)) {
    if (done) done(Done{});
    return;
  }
  file_.Save([this, done = std::move(done)](Result<Done> saved) mutable {
    if (!saved.ok()) dirty_.store(true);
    if (done) done(std::move(saved));
  });
}

Status TransactionsEndedOnSlave::ClampToLog(LogOffset end) {
  {
    const MutexLock lock(mutex_);
    const auto beyond_end = [end](int64_t half) { return half >= end.value; };
    if (std::erase_if(locally_ended_, beyond_end) > 0) dirty_.store(true);
    std::erase_if(ended_on_other_slaves_, beyond_end);
  }
  return file_.SaveNowIfStale(dirty_.exchange(false));
}

void TransactionsEndedOnSlave::Add(LogOffset half) {
  const MutexLock lock(mutex_);
  locally_ended_.insert(half.value);
  dirty_.store(true);
}

proto::EndedTransactions TransactionsEndedOnSlave::LocallyEnded() const {
  const MutexLock lock(mutex_);
  return {.log_offsets = {locally_ended_.begin(), locally_ended_.end()}};
}

void TransactionsEndedOnSlave::ClearLocallyEnded() {
  const MutexLock lock(mutex_);
  if (!locally_ended_.empty()) dirty_.store(true);
  locally_ended_.clear();
}

void TransactionsEndedOnSlave::MergeFromSlave(const proto::EndedTransactions& ended) {
  const MutexLock lock(mutex_);
  ended_on_other_slaves_.insert(ended.log_offsets.begin(), ended.log_offsets.end());
}

std::set<int64_t> TransactionsEndedOnSlave::TakeAllOnPromotion() {
  const MutexLock lock(mutex_);
  std::set<int64_t> all = locally_ended_;
  all.merge(std::exchange(ended_on_other_slaves_, {}));
  return all;
}

}  // namespace orbitmq::broker
