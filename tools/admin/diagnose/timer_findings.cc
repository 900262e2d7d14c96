// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/timer_findings.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

// A healthy Apache broker runs one or two seconds behind.
constexpr int64_t kBehindMsMax = 10'000;

}  // namespace

TimerStats ParseTimerStats(const std::map<std::string, std::string>& runtime) {
  const auto text = [&runtime](const char* key) {
    const auto at = runtime.find(key);
    return at == runtime.end() ? std::string_view() : std::string_view(at->second);
  };
  const auto number = [&text](const char* key) {
    return std::clamp<int64_t>(ParseInt<int64_t>(text(key)).value_or(0), 0, INT64_MAX / 1000);
  };
  return {.pending = number("timerCongestNum"),
          .unindexed = number("timerOffsetBehind"),
          .behind_ms = std::max(number("timerLagMs"), number("timerReadBehind") * 1000),
          .in_per_second = ParseDouble(text("timerEnqueueTps")).value_or(0),
          .out_per_second = ParseDouble(text("timerDequeueTps")).value_or(0),
          .problem = std::string(text("timerError")),
          .lost = number("timersLost"),
          .rate_limit = number("timersRateLimit"),
          .delay_levels_behind_ms = number("delayLagMs")};
}

std::vector<Finding> ExamineTimers(const TimerStats& stats, const std::string& where) {
  std::vector<Finding> findings;
  if (!stats.problem.empty()) {
    findings.push_back({Severity::kError, where,
                        StrCat("cannot deliver timer messages: ", Printable(stats.problem, 1024)),
                        "check the broker's log and fix the cause; the messages are kept and delivery is "
                        "retried automatically"});
  } else if (stats.rate_limit > 0 && stats.behind_ms >= 1000) {
    findings.push_back(
        {Severity::kWarning, where,
         StrCat("throttling a burst of timer messages to ", stats.rate_limit,
                " per second to protect producers; delivery is ", stats.behind_ms / 1000, " s behind"),
         "wait (throttling stops once delivery is 18 s behind), or raise timerBurstPerSecond with mqadmin "
         "updateBrokerConfig"});
  } else if (stats.behind_ms > kBehindMsMax && stats.pending > 0) {
    findings.push_back(
        {Severity::kWarning, where, StrCat("timer message delivery is ", stats.behind_ms / 1000, " s behind"),
         "watch mqadmin timers; if delivery does not catch up, check the broker's disk and CPU, "
         "or spread the messages over more time or more brokers"});
  }
  if (stats.lost > 0) {
    findings.push_back(
        {Severity::kWarning, where, StrCat("lost ", Pluralize(stats.lost, "timer message"), " since startup"),
         "see the broker's log for the cause, check its store with mqstore verify, and resend the messages"});
  }
  return findings;
}

std::vector<Finding> ExamineDelayedDelivery(const BrokerSnapshot& broker, const std::string& where) {
  std::vector<Finding> findings;
  if (const int64_t lag_ms = ParseTimerStats(broker.runtime).delay_levels_behind_ms; lag_ms > kBehindMsMax) {
    findings.push_back(
        {Severity::kWarning, where,
         StrCat("retries and messages with a delay level are ", lag_ms / 1000, " s overdue"),
         "check the broker's log and disk; the messages are kept and delivery is retried automatically"});
  }
  const std::string topic = DlqTopic(names::kUndeliverableGroup);
  if (broker.topics.contains(topic) && broker.id == kMasterId) {
    findings.push_back(
        {Severity::kWarning, where,
         "delayed or transactional messages could not be delivered and were set aside",
         StrCat("see mqadmin deadLetters -g CID_RMQ_SYS_ORBITMQ_UNDELIVERABLE, send them again "
                "with shorter properties, and then delete the topic ",
                topic)});
  }
  return findings;
}

}  // namespace orbitmq::tools
