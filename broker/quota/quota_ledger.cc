// SPDX-License-Identifier: Apache-2.0
#include "broker/quota/quota_ledger.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <set>
#include <utility>

#include "common/base/reason.h"
#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

using proto::kConnectionsLimit;
using proto::kQuotaLimits;
using QuotaSeconds = std::chrono::duration<double>;

constexpr Duration kQuotaRateWindow = std::chrono::seconds(5);
// Rejected copies are tried again every second, which must fit between this debt and that of sends.
constexpr Duration kConsumerDebtMax = std::chrono::seconds(3);
constexpr Duration kThrottledGroupMemory = std::chrono::minutes(1);
// Per account. Further groups are throttled all the same, but have no share of their own, and `mqadmin why`
// does not report it.
constexpr size_t kThrottledGroupsMax = 256;
constexpr size_t kThrottledGroupBytesMax = 255;
constexpr size_t kInheritedQuotasListedMax = 1000;

size_t MessageLimitOf(QuotaLedger::Activity activity) {
  return activity == QuotaLedger::Activity::kSend ? proto::kSendMessagesLimit : proto::kConsumeMessagesLimit;
}

// The groups or topics that a quota has recently affected, and when it last did.
using RecentNames = std::map<std::string, MonoTime, std::less<>>;

void RememberName(RecentNames& names, std::string_view name, MonoTime now) {
  if (name.empty() || name.size() > kThrottledGroupBytesMax) return;
  if (names.size() < kThrottledGroupsMax || names.contains(name)) names[std::string(name)] = now;
}

}  // namespace

struct QuotaLedger::Account {
  proto::QuotaStatus status;
  // For each rate limit: the tokens that the bucket lacks as of `refilled_at`, and the use since the last
  // sample.
  using Tokens = std::array<double, kConnectionsLimit>;
  Tokens spent{};
  // The part of `spent` that each group has caused. The groups are repaid in equal shares.
  std::map<std::string, Tokens, std::less<>> spent_by_group;
  std::array<int64_t, kConnectionsLimit> unsampled{};
  MonoTime refilled_at{};
  std::set<uint64_t> peers;
  RecentNames throttled_groups;
  RecentNames rejected_topics;

  int64_t limit(size_t index) const { return status.quota.limits.*kQuotaLimits[index].value; }
  void Refill(MonoTime now) {
    const double elapsed = QuotaSeconds(now - std::exchange(refilled_at, now)).count();
    for (size_t i = 0; i < spent.size(); ++i)
      spent[i] = limit(i) == 0 ? 0 : std::max(0.0, spent[i] - elapsed * static_cast<double>(limit(i)));
    const double share = elapsed / static_cast<double>(std::max<size_t>(spent_by_group.size(), 1));
    for (auto& [group, tokens] : spent_by_group) {
      for (size_t i = 0; i < spent.size(); ++i)
        tokens[i] = std::clamp(tokens[i] - share * static_cast<double>(limit(i)), 0.0, spent[i]);
    }
    std::erase_if(spent_by_group, [](const auto& entry) { return entry.second == Tokens(); });
  }
  // The tokens that hold back `group`, which may be empty. One that uses less than its share is not held back
  // by the debt of the others.
  double SpentFor(std::string_view group, size_t index) const {
    if (group.empty() || spent_by_group.size() >= kThrottledGroupsMax) return spent[index];
    const auto own = spent_by_group.find(group);
    if (own == spent_by_group.end()) return 0;
    return std::min(spent[index], own->second[index] * static_cast<double>(spent_by_group.size()));
  }
  void Spend(const std::string& group, size_t index, int64_t amount) {
    unsampled[index] += amount;
    if (limit(index) == 0) return;
    spent[index] = std::max(0.0, spent[index] + static_cast<double>(amount));
    if (amount > 0 && !group.empty() &&
        (spent_by_group.size() < kThrottledGroupsMax || spent_by_group.contains(group)))
      spent_by_group[group][index] += static_cast<double>(amount);
  }
  void SetLimits(const proto::QuotaValues& values, MonoTime now) {
    Refill(now);
    // Traffic that a higher limit allowed must not take longer to repay under a lower one.
    for (size_t i = 0; i < spent.size(); ++i) {
      if (const int64_t lowered = values.*kQuotaLimits[i].value; lowered < limit(i))
        spent[i] *= static_cast<double>(lowered) / static_cast<double>(limit(i));
    }
    status.quota.limits = values;
  }
};

void QuotaLedger::Configure(const proto::Quota& quota) {
  const MutexLock lock(mutex_);
  const MonoTime now = clock_.Monotonic();
  auto& accounts = accounts_[static_cast<size_t>(*proto::ParseQuotaKind(quota.kind))];
  const bool deleted = quota.limits == proto::QuotaValues();
  const bool is_default = quota.name == proto::kDefaultQuotaName;
  std::shared_ptr<Account>& account = accounts[quota.name];
  if (account == nullptr) account = std::make_shared<Account>();
  account->SetLimits(quota.limits, now);
  account->status.quota = quota;
  account->status.inherited = false;
  if (const auto fallback = accounts.find(proto::kDefaultQuotaName);
      deleted && !is_default && fallback != accounts.end()) {
    account->SetLimits(fallback->second->status.quota.limits, now);
    account->status.inherited = true;
  } else if (deleted) {
    accounts.erase(quota.name);
  }
  if (is_default) {
    for (auto& [name, heir] : accounts) {
      if (heir->status.inherited) heir->SetLimits(quota.limits, now);
    }
    if (deleted) std::erase_if(accounts, [](const auto& entry) { return entry.second->status.inherited; });
  }
  if (deleted) std::erase_if(connections_, [](const auto& entry) { return entry.second.expired(); });
  has_quotas_.store(std::ranges::any_of(accounts_, [](const auto& of_kind) { return !of_kind.empty(); }));
}

std::shared_ptr<QuotaLedger::Account> QuotaLedger::AccountOf(size_t kind, std::string_view name) {
  auto& accounts = accounts_[kind];
  if (name.empty()) return nullptr;
  if (const auto own = accounts.find(name); own != accounts.end()) return own->second;
  const auto fallback = accounts.find(proto::kDefaultQuotaName);
  if (fallback == accounts.end()) return nullptr;
  auto account = std::make_shared<Account>();
  account->status.quota = fallback->second->status.quota;
  account->status.quota.name = name;
  account->status.inherited = true;
  accounts.emplace(name, account);
  return account;
}

QuotaLedger::Admission QuotaLedger::Admit(const Request& request) {
  const std::string_view group = request.names[static_cast<size_t>(proto::QuotaKind::kGroup)];
  Admission admission;
  admission.ticket.activity = request.activity;
  std::vector<std::shared_ptr<Account>> joining;
  const MutexLock lock(mutex_);
  for (size_t kind = 0; kind < accounts_.size(); ++kind) {
    std::shared_ptr<Account> account = AccountOf(kind, request.names[kind]);
    if (account == nullptr) continue;
    const bool has_connections = kind >= static_cast<size_t>(proto::QuotaKind::kUser);
    if (has_connections && request.peer_id && !account->peers.contains(*request.peer_id)) {
      const int64_t connections_max = account->limit(kConnectionsLimit);
      if (connections_max != 0 && std::ssize(account->peers) >= connections_max)
        return {{}, Reject({account.get(), kConnectionsLimit, {}}, request), proto::kQuotaDelayMax};
      joining.push_back(account);
    }
    if (request.activity != Activity::kHeartbeat && kind != static_cast<size_t>(proto::QuotaKind::kAddress))
      admission.ticket.accounts.push_back(std::move(account));
  }
  for (const auto& account : joining) {
    account->peers.insert(*request.peer_id);
    connections_.emplace(*request.peer_id, account);
  }
  if (admission.ticket.accounts.empty()) return admission;
  admission.ticket.group = group.substr(0, kThrottledGroupBytesMax);
  const Duration debt_max = request.for_consumer ? kConsumerDebtMax : Duration(proto::kQuotaDelayMax);
  if (const Debt debt = LargestDebt(admission.ticket); debt.repaid_in > debt_max) {
    return {{}, Reject(debt, request), std::min<Duration>(debt.repaid_in - debt_max, proto::kQuotaDelayMax)};
  }
  Charge(admission.ticket, request.cost);
  return admission;
}

Status QuotaLedger::AdmitBrokerWrite(std::string_view user, Cost cost) {
  if (user.empty() || !has_quotas()) return {};
  Request request{.cost = cost, .for_consumer = true};
  request.names[static_cast<size_t>(proto::QuotaKind::kUser)] = user;
  const Admission admission = Admit(request);
  if (admission.rejection.empty()) return {};
  return Status(StatusCode::kBusy, admission.rejection).WithReason(Reason::kQuotaExceeded);
}

QuotaLedger::Debt QuotaLedger::LargestDebt(const Ticket& ticket) {
  constexpr double kSecondsMax = 1e6;  // Avoids an overflow in the conversion.
  const MonoTime now = clock_.Monotonic();
  const size_t first = MessageLimitOf(ticket.activity);
  Debt largest;
  for (const auto& account : ticket.accounts) {
    account->Refill(now);
    for (const size_t i : {first, first + 1}) {
      if (account->limit(i) == 0) continue;
      const double seconds = account->SpentFor(ticket.group, i) / static_cast<double>(account->limit(i)) - 1;
      const auto repaid_in =
          std::chrono::duration_cast<Duration>(QuotaSeconds(std::min(seconds, kSecondsMax)));
      if (repaid_in > largest.repaid_in) largest = {account.get(), i, repaid_in};
    }
  }
  return largest;
}

void QuotaLedger::Charge(const Ticket& ticket, Cost cost) {
  const MonoTime now = clock_.Monotonic();
  const size_t first = MessageLimitOf(ticket.activity);
  for (const auto& account : ticket.accounts) {
    account->Refill(now);
    account->Spend(ticket.group, first, cost.messages);
    account->Spend(ticket.group, first + 1, cost.bytes);
  }
}

std::optional<MonoTime> QuotaLedger::Settle(const Ticket& ticket, Cost cost, Duration delay_max) {
  const MutexLock lock(mutex_);
  Charge(ticket, cost);
  const Debt debt = LargestDebt(ticket);
  const auto due = DelayLocked(std::min(debt.repaid_in, delay_max));
  if (due) Record(&proto::QuotaStatus::delayed, debt, ticket.group);
  return due;
}

void QuotaLedger::Refund(const Ticket& ticket, Cost cost) {
  const MutexLock lock(mutex_);
  Charge(ticket, {-cost.messages, -cost.bytes});
}

void QuotaLedger::Record(proto::QuotaValues proto::QuotaStatus::*counters, const Debt& debt,
                         std::string_view group) {
  Account& account = *debt.account;
  ++(account.status.*counters.*kQuotaLimits[debt.limit].value);
  if (account.status.inherited) {
    // The default quota has the totals, because inherited accounts come and go.
    const auto& accounts = accounts_[static_cast<size_t>(*proto::ParseQuotaKind(account.status.quota.kind))];
    if (const auto fallback = accounts.find(proto::kDefaultQuotaName); fallback != accounts.end())
      ++(fallback->second->status.*counters.*kQuotaLimits[debt.limit].value);
  }
  RememberName(account.throttled_groups, group, clock_.Monotonic());
}

std::string QuotaLedger::Reject(const Debt& debt, const Request& request) {
  const auto name_of = [&request](proto::QuotaKind kind) { return request.names[static_cast<size_t>(kind)]; };
  Record(&proto::QuotaStatus::rejected, debt, name_of(proto::QuotaKind::kGroup));
  if (request.activity == Activity::kSend)
    RememberName(debt.account->rejected_topics, name_of(proto::QuotaKind::kTopic), clock_.Monotonic());
  const proto::Quota& quota = debt.account->status.quota;
  return StrCat("[QUOTA]", quota.kind, " ", quota.name, " has exceeded its quota of ",
                debt.account->limit(debt.limit), " ", kQuotaLimits[debt.limit].unit,
                " on this broker; see mqadmin quotas");
}

std::optional<MonoTime> QuotaLedger::Delay(Duration delay) {
  const MutexLock lock(mutex_);
  return DelayLocked(delay);
}

std::optional<MonoTime> QuotaLedger::DelayLocked(Duration delay) {
  if (stopping_ || delay <= Duration::zero()) return std::nullopt;
  const MonoTime due = clock_.Monotonic() + delay;
  last_due_ = std::max(last_due_, due);
  return due;
}

MonoTime QuotaLedger::StopDelaying() {
  const MutexLock lock(mutex_);
  stopping_ = true;
  return last_due_;
}

void QuotaLedger::PeerClosed(uint64_t peer_id) {
  const MutexLock lock(mutex_);
  const auto [begin, end] = connections_.equal_range(peer_id);
  for (auto it = begin; it != end; ++it) {
    if (const auto account = it->second.lock()) account->peers.erase(peer_id);
  }
  connections_.erase(begin, end);
}

void QuotaLedger::Sample() {
  const MutexLock lock(mutex_);
  const MonoTime now = clock_.Monotonic();
  if (now - sampled_at_ < kQuotaRateWindow) return;
  const double elapsed = QuotaSeconds(now - std::exchange(sampled_at_, now)).count();
  for (auto& accounts : accounts_) {
    for (auto it = accounts.begin(); it != accounts.end();) {
      Account& account = *it->second;
      account.Refill(now);
      bool idle = account.peers.empty() && it->second.use_count() == 1;
      for (RecentNames* names : {&account.throttled_groups, &account.rejected_topics}) {
        std::erase_if(*names,
                      [now](const auto& entry) { return now - entry.second > kThrottledGroupMemory; });
        idle = idle && names->empty();
      }
      for (size_t i = 0; i < account.spent.size(); ++i) {
        const int64_t amount = std::max<int64_t>(std::exchange(account.unsampled[i], 0), 0);
        account.status.used.*kQuotaLimits[i].value = std::llround(static_cast<double>(amount) / elapsed);
        idle = idle && amount == 0 && account.spent[i] <= 0;
      }
      it = idle && account.status.inherited ? accounts.erase(it) : std::next(it);
    }
  }
}

proto::QuotaStatusList QuotaLedger::List(const proto::GetQuotasRequestHeader& filter) const {
  const auto& [throttled_group, rejected_topic] = filter;
  proto::QuotaStatusList list;
  size_t inherited_count = 0;
  const MutexLock lock(mutex_);
  for (const auto& accounts : accounts_) {
    for (const auto& [name, account] : accounts) {
      if (!throttled_group.empty() && !account->throttled_groups.contains(throttled_group)) continue;
      if (!rejected_topic.empty() && !account->rejected_topics.contains(rejected_topic)) continue;
      if (account->status.inherited && ++inherited_count > kInheritedQuotasListedMax) {
        ++list.omitted;
        continue;
      }
      list.quotas.push_back(account->status);
      list.quotas.back().used.connections = std::ssize(account->peers);
    }
  }
  return list;
}

// Only configured limits have series, so clients cannot add label values.
void QuotaLedger::AddMetrics(Exposition& scrape, const MetricLabels& node) const {
  const proto::QuotaStatusList list = List({});
  const auto add_samples = [&](auto values_of) {
    for (const proto::QuotaStatus& status : list.quotas) {
      for (const proto::QuotaLimit& limit : kQuotaLimits) {
        if (status.inherited || status.quota.limits.*limit.value == 0) continue;
        MetricLabels labels = node;
        labels.emplace_back("kind", status.quota.kind);
        labels.emplace_back("name", status.quota.name);
        labels.emplace_back("limit", limit.name);
        scrape.Sample(labels, values_of(status).*limit.value);
      }
    }
  };
  using Type = Exposition::Type;
  scrape.Family("rocketmq_quota_limit", Type::kGauge,
                "The limit of a quota, in messages per second, bytes per second or connections.");
  add_samples([](const proto::QuotaStatus& status) { return status.quota.limits; });
  scrape.Family("rocketmq_quota_used", Type::kGauge,
                "The recent use of a quota, in the unit of its limit. It is 0 for a default quota.");
  add_samples([](const proto::QuotaStatus& status) { return status.used; });
  scrape.Family("rocketmq_quota_delayed_responses_total", Type::kCounter,
                "Total number of responses that were delayed because of a quota.");
  add_samples([](const proto::QuotaStatus& status) { return status.delayed; });
  scrape.Family("rocketmq_quota_rejected_requests_total", Type::kCounter,
                "Total number of requests that were rejected because of a quota, including one-way sends.");
  add_samples([](const proto::QuotaStatus& status) { return status.rejected; });
}

}  // namespace orbitmq::broker
