// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/console_admin.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/replies.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kMomentsMax = proto::kHistorySpanMsMax / proto::kHistoryIntervalMs;
// A topic's size is extrapolated from this many runs of queue entries, but at least one per queue.
constexpr int64_t kSizeProbesPerTopic = 64;
constexpr int64_t kUnitsPerSizeProbe = 128;

// Interpolates between the snapshots, of which there must be at least one.
double CountAt(const std::vector<StatsItem::Snapshot>& snapshots, MonoTime time) {
  const auto after = std::ranges::upper_bound(snapshots, time, {}, &StatsItem::Snapshot::at);
  if (after == snapshots.begin()) return static_cast<double>(after->sum);
  const auto before = std::prev(after);
  if (after == snapshots.end()) return static_cast<double>(before->sum);
  const double part = std::chrono::duration<double>(time - before->at) / (after->at - before->at);
  return static_cast<double>(before->sum) + part * static_cast<double>(after->sum - before->sum);
}

double RateBefore(const std::vector<StatsItem::Snapshot>& snapshots, MonoTime end) {
  if (snapshots.empty()) return 0;
  const MonoTime begin = end - Millis(proto::kHistoryIntervalMs);
  return (CountAt(snapshots, end) - CountAt(snapshots, begin)) * 1000 / proto::kHistoryIntervalMs;
}

// Like ConsumerLag, but without the ages, which would need the disk.
int64_t MessagesBehind(const QueuePosition& position, const store::OffsetRange& range) {
  const int64_t end = range.max.value;
  const int64_t begin =
      std::clamp(position.committed ? *position.committed : *position.first_pull, range.min.value, end);
  if (position.pop_in_flight == QueuePosition::kNotPopped) return end - begin;
  const int64_t delivered = std::clamp(position.next_pull.get().value_or(begin), begin, end);
  return std::min(end - begin, end - delivered + position.pop_in_flight);
}

}  // namespace

void ConsoleAdmin::Sample() {
  if (moments_.size() == kMomentsMax) moments_.pop_front();
  moments_.push_back({.at = deps_.clock.Monotonic(),
                      .master = deps_.role_view.state() == RoleView::State::kMaster,
                      .in_per_second = deps_.stats.PerSecond(BrokerStats::Rate::kPut),
                      .out_per_second = deps_.stats.PerSecond(BrokerStats::Rate::kTransferred),
                      .store_latency_ms = deps_.stats.RecentPutMillis(0.99),
                      .lag = MeasureLag()});
}

LagSample ConsoleAdmin::MeasureLag() {
  const auto uncommitted_before = std::exchange(uncommitted_, {});
  LagSample sample;
  const auto lite = deps_.lite_lag.snapshot();
  for (const auto& [group, sums] : lite->groups)
    sample.Add(group, {std::make_shared<const std::string>(sums.parent), proto::kAllLiteTopicsQueueId,
                       sums.lag.messages});
  deps_.offsets.table().ForEach(
      [&](std::string_view group, std::string_view name, const TopicPositions& positions) {
        if (IsSystemGroup(group) || IsPredefinedGroup(group) || deps_.topics.Find(name) == nullptr) return;
        if (lite->groups.contains(group)) return;
        const auto shared_name = std::make_shared<const std::string>(name);
        QueueKey key{std::string(name), 0};
        for (const QueuePosition& position : positions.queues) {
          if (!position.committed && !(position.first_pull && deps_.clients.CommitsToBroker(group))) continue;
          key.queue_id = position.id;
          const int64_t lag = MessagesBehind(position, deps_.store.Range(key).value_or(store::OffsetRange{}));
          sample.Add(group, {shared_name, position.id, lag});
          if (lag > 0 && !position.committed && uncommitted_.size() < LagSample::kGroupsMax)
            uncommitted_.emplace(group, uncommitted_before.contains(group));
        }
      },
      OffsetTable::LiteQueues::kSkip);
  sample.Finish();
  return sample;
}

void ConsoleAdmin::History(net::ServerRequest request) {
  const proto::CommandView& command = request.command();
  const auto span_ms = ParseInt<int64_t>(command.Ext(proto::kHistorySpanField).value_or(""));
  if (!span_ms || *span_ms < 0) {
    return net::ReplyBadRequest(request,
                                {StatusCode::kInvalidArgument,
                                 StrCat(proto::kHistorySpanField, " must be a number of milliseconds")});
  }
  // The code selects the metrics, because it has determined which right was checked.
  const std::string group(command.Ext("consumerGroup").value_or(""));
  const MonoTime now = deps_.clock.Monotonic();
  proto::StatsHistory history;
  for (const Moment& moment : moments_) {
    proto::HistorySample sample{.age_ms = std::chrono::duration_cast<Millis>(now - moment.at).count(),
                                .master = moment.master};
    if (sample.age_ms >= *span_ms) continue;
    if (command.code == proto::RequestCode::kGetConsumeStats) AddGroupLag(moment.lag, group, sample);
    if (command.code == proto::RequestCode::kGetBrokerRuntimeInfo) {
      sample.in_per_second = moment.in_per_second;
      sample.out_per_second = moment.out_per_second;
      sample.store_latency_ms = moment.store_latency_ms;
      sample.lag = moment.lag.total();
    }
    history.samples.push_back(std::move(sample));
  }
  for (const auto& [name, persists] : uncommitted_) {
    if (persists && command.code == proto::RequestCode::kGetBrokerRuntimeInfo)
      history.uncommitted_groups.insert(name);
  }
  if (command.code == proto::RequestCode::kGetTopicStatsInfo)
    AddTopic(request, std::string(command.Ext("topic").value_or("")), history);
  net::ReplyBody(request, proto::EncodeBody(history));
}

void ConsoleAdmin::AddGroupLag(const LagSample& lag, const std::string& group,
                               proto::HistorySample& sample) const {
  const auto found = lag.Find(group);
  if (!found) return;
  sample.lag = found->lag;
  for (const LagSample::Queue& queue : found->queues)
    sample.queues[StrCat(*queue.topic, "/", deps_.identity.name, "/", queue.id)] = queue.lag;
}

void ConsoleAdmin::AddTopic(const net::ServerRequest& request, const std::string& topic,
                            proto::StatsHistory& history) const {
  const MonoTime now = deps_.clock.Monotonic();
  history.stored_bytes = EstimateStoredBytes(topic);
  // The outgoing rate describes the groups, so the right on the topic does not cover it.
  const bool with_groups =
      !history.samples.empty() && deps_.permits(request, {.code = proto::RequestCode::kViewBrokerStatsData});
  const auto stored = deps_.stats.HistoryOf("TOPIC_PUT_NUMS", topic);
  for (proto::HistorySample& sample : history.samples) {
    sample.in_per_second = RateBefore(stored, now - Millis(sample.age_ms));
    if (with_groups) sample.out_per_second = 0;
  }
  if (!with_groups) return;
  auto groups = deps_.offsets.GroupsOf(topic);
  const auto lite = deps_.lite_lag.snapshot();
  for (const auto& [group, sums] : lite->groups) {
    if (sums.parent == topic) groups.insert(group);
  }
  for (const std::string& group : groups) {
    const auto delivered = deps_.stats.HistoryOf("GROUP_GET_NUMS", StrCat(topic, '@', group));
    for (proto::HistorySample& sample : history.samples)
      *sample.out_per_second += RateBefore(delivered, now - Millis(sample.age_ms));
  }
}

int64_t ConsoleAdmin::EstimateStoredBytes(const std::string& topic) const {
  const TopicRef entry = deps_.topics.Find(topic);
  if (entry == nullptr) return 0;
  const int32_t queue_count = std::max(entry->config.read_queue_nums, entry->config.write_queue_nums);
  int64_t total = 0;
  for (QueueKey queue{topic, 0}; queue.queue_id < queue_count; ++queue.queue_id) {
    store::OffsetRange range = deps_.store.Range(queue).value_or(store::OffsetRange{});
    range.min = deps_.store.archive().TiersOf(queue).local_min;
    const int64_t probes = std::max<int64_t>(1, kSizeProbesPerTopic / queue_count);
    const int64_t stride = std::max(kUnitsPerSizeProbe, (range.max.value - range.min.value) / probes + 1);
    for (int64_t from = range.min.value; from < range.max.value; from += stride) {
      const auto units = deps_.store.ReadUnits(queue, QueueOffset{from}, kUnitsPerSizeProbe);
      // A batch counts where it begins.
      const auto before = deps_.store.ReadUnits(queue, QueueOffset{from - 1}, 1);
      LogOffset previous = before.empty() ? LogOffset{-1} : before[0].log_offset;
      int64_t bytes = 0;
      for (const store::QueueUnit& unit : units) {
        if (std::exchange(previous, unit.log_offset) != unit.log_offset) bytes += unit.record_bytes;
      }
      if (!units.empty()) total += bytes * std::min(stride, range.max.value - from) / std::ssize(units);
    }
  }
  return total;
}

void ConsoleAdmin::LogIn(net::ServerRequest request) {
  const std::string_view body = request.command().body;
  if (body.empty()) return net::ReplyOk(request);
  const Status too_large(StatusCode::kInvalidArgument, "too many questions; send several requests");
  if (body.size() > proto::kRightsQueryBytesMax) return net::ReplyBadRequest(request, too_large);
  auto query = proto::DecodeBody<proto::RightsQuery>(body);
  if (!query.ok()) return net::ReplyBadRequest(request, query.status());
  if (query->questions.size() > proto::kRightsQuestionsMax) return net::ReplyBadRequest(request, too_large);
  std::erase_if(query->questions, [&](const auto& question) { return !deps_.permits(request, question); });
  net::ReplyBody(request, proto::EncodeBody(*query));
}

}  // namespace orbitmq::broker
