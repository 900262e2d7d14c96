// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/metrics/exposition.h"
#include "orbitmq/status.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"

namespace orbitmq::broker {

// Tracks what each topic, group, user and address with a quota has used on this broker, and decides which
// requests to delay or reject (decision 0137).
//
// Each rate limit is a token bucket that holds one second's worth and may go into debt. A request is admitted
// unless a debt would take longer than proto::kQuotaDelayMax to repay, whatever the request's own size.
// The groups that consume under one quota are each guaranteed an equal share of it.
//
// Threads: any; one leaf lock.
// Invariant: a rejected request is charged to no account.
class QuotaLedger final {
 public:
  enum class Activity : uint8_t { kSend, kConsume, kHeartbeat };
  struct Cost {
    int64_t messages = 0;
    int64_t bytes = 0;
  };
  struct Request {
    Activity activity = Activity::kSend;
    std::array<std::string_view, 4> names{};  // Indexed by proto::QuotaKind; empty if it does not apply.
    std::optional<uint64_t> peer_id{};        // Absent if the connection does not count.
    Cost cost{};                              // As far as it is known in advance.
    // Whether it writes for a consumer. It then tolerates more debt, so that the user's producers, which keep
    // the debt at their own limit, cannot starve it.
    bool for_consumer = false;
  };
  struct Account;
  // An admitted request's accounts with a rate limit.
  struct Ticket {
    Activity activity = Activity::kSend;
    std::vector<std::shared_ptr<Account>> accounts{};
    std::string group{};
  };
  struct Admission {
    Ticket ticket{};
    std::string rejection{};  // The text for the client; empty if the request is admitted.
    Duration retry_after{};   // How long the request would be rejected, at most proto::kQuotaDelayMax.
  };

  explicit QuotaLedger(const Clock& clock) : clock_(clock) {}

  // Sets a valid quota, or deletes it if all limits are 0. An existing debt is repaid at the new rate.
  void Configure(const proto::Quota& quota);
  bool has_quotas() const { return has_quotas_.load(std::memory_order_relaxed); }

  Admission Admit(const Request& request);
  // Charges `cost` in addition to what Admit has charged, and returns when to send the response, if not now.
  std::optional<MonoTime> Settle(const Ticket& ticket, Cost cost, Duration delay_max);
  void Refund(const Ticket& ticket, Cost cost);
  // Charges a user's send quota for the retries, dead letters and other records that the broker is about to
  // store for them. Fails with kBusy and Reason::kQuotaExceeded, charging nothing, if the debt is too large.
  // Without a cost it only checks.
  Status AdmitBrokerWrite(std::string_view user, Cost cost);
  // Returns the end of `delay`, or nullopt after StopDelaying.
  std::optional<MonoTime> Delay(Duration delay);
  void PeerClosed(uint64_t peer_id);
  // For shutdown. Returns the time at which the last delayed response is due.
  MonoTime StopDelaying();

  // Measures the rates and forgets idle accounts. Call it about once per second.
  void Sample();
  proto::QuotaStatusList List(const proto::GetQuotasRequestHeader& filter) const;
  void AddMetrics(Exposition& scrape, const MetricLabels& node) const;

 private:
  template <class T>
  using ByKindAndName = std::array<std::map<std::string, T, std::less<>>, proto::kQuotaKindNames.size()>;
  struct Debt {
    Account* account = nullptr;
    size_t limit = 0;
    Duration repaid_in{};
  };
  std::shared_ptr<Account> AccountOf(size_t kind, std::string_view name) ORBITMQ_REQUIRES(mutex_);
  Debt LargestDebt(const Ticket& ticket) ORBITMQ_REQUIRES(mutex_);
  void Charge(const Ticket& ticket, Cost cost) ORBITMQ_REQUIRES(mutex_);
  void Record(proto::QuotaValues proto::QuotaStatus::*counters, const Debt& debt, std::string_view group)
      ORBITMQ_REQUIRES(mutex_);
  std::string Reject(const Debt& debt, const Request& request) ORBITMQ_REQUIRES(mutex_);
  std::optional<MonoTime> DelayLocked(Duration delay) ORBITMQ_REQUIRES(mutex_);

  const Clock& clock_;
  std::atomic<bool> has_quotas_{false};
  mutable Mutex mutex_;
  // One account per quota, and one per active user or address that inherits a default quota.
  ByKindAndName<std::shared_ptr<Account>> accounts_ ORBITMQ_GUARDED_BY(mutex_);
  // The accounts that count each connection.
  std::multimap<uint64_t, std::weak_ptr<Account>> connections_ ORBITMQ_GUARDED_BY(mutex_);
  MonoTime sampled_at_ ORBITMQ_GUARDED_BY(mutex_) = clock_.Monotonic();
  MonoTime last_due_ ORBITMQ_GUARDED_BY(mutex_){};
  bool stopping_ ORBITMQ_GUARDED_BY(mutex_) = false;
};

}  // namespace orbitmq::broker
