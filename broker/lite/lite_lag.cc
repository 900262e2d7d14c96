// SPDX-License-Identifier: Apache-2.0
#include "broker/lite/lite_lag.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <tuple>
#include <utility>

#include "broker/service/lite_subscriber_view.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"

namespace orbitmq::broker {
namespace {

// The work of a pass is counted in visits: one for each queue, and one for each group bound to its parent.
constexpr int64_t kLiteVisitsPerStep = 512;
constexpr int64_t kSmallPassVisitsMax = 5'000;
constexpr Duration kPausePerLiteVisit = std::chrono::microseconds(15);
constexpr uint64_t kLiteAgeLookupsPerPass = 2'500;

template <class Key>
void KeepSmallest(std::vector<proto::LiteTopicLag>& sorted, const proto::LiteTopicLag& entry, Key key) {
  if (std::ssize(sorted) == proto::kLiteTopKMax) {
    if (key(entry) >= key(sorted.back())) return;
    sorted.pop_back();
  }
  sorted.insert(std::ranges::upper_bound(sorted, key(entry), {}, key), entry);
}

}  // namespace

std::string ParentOfGroup(const GroupTable& groups, std::string_view group) {
  const GroupRef config = groups.Find(group);
  return config == nullptr ? "" : proto::LiteSettingsOf(*config).value_or(proto::LiteGroupSettings{}).parent;
}

LiteProgress LiteProgress::Of(const QueuePosition& position, const store::OffsetRange& range) {
  const int64_t end = range.max.value;
  const int64_t begin = std::clamp(position.committed.get().value_or(0), range.min.value, end);
  if (position.pop_in_flight == QueuePosition::kNotPopped) return {begin, begin, end, 0};
  const int64_t delivered = std::clamp(position.next_pull.get().value_or(begin), begin, end);
  return {begin, delivered, end, std::min<int64_t>(delivered - begin, position.pop_in_flight)};
}

const char* LiteProgress::State(bool subscribed) const {
  if (lag() == 0) return proto::lite_state::kConsumed;
  if (!subscribed) return proto::lite_state::kNoSubscriber;
  return in_flight > 0 ? proto::lite_state::kBlocked : proto::lite_state::kReady;
}

// Each step calls Collect, ReadSubscriptions and Sum. The second runs on the pop executor, while the admin
// executor leaves the object alone.
class LiteLag::Pass final {
 public:
  explicit Pass(LiteLag& owner) : owner_(owner), deps_(owner.deps_), result_(owner.ListSubjects()) {
    result_.began = deps_.clock.Monotonic();
    queues_ = deps_.store.Topics();
    AddNextLiteQueues();
    for (auto& [name, parent] : result_.parents) parent.received = owner.ReceivedBy(name);
    const auto previous = owner.snapshot();
    for (auto& [name, sums] : result_.groups) {
      const GroupRef config = deps_.groups.Find(name);
      Reader reader{name, &sums,
                    config != nullptr && config->attributes.contains(proto::lite_attribute::kWildcard)};
      if (const auto old = previous->groups.find(name); old != previous->groups.end()) {
        for (const auto& entry : old->second.largest) reader.listed.insert(entry.lite_topic);
        for (const auto& entry : old->second.oldest) reader.listed.insert(entry.lite_topic);
      }
      readers_[sums.parent].push_back(std::move(reader));
    }
  }

  bool done() const { return queues_.empty(); }
  bool needs_subscriptions() const { return !knows_online_ || !batch_.empty(); }

  void Collect() {
    for (const int64_t until = visits_ + kLiteVisitsPerStep; !done() && visits_ < until; queues_.pop_back()) {
      const std::string& name = *queues_.back();
      ++visits_;
      result_.light_queues += IsLightQueue(name);
      const auto parts = ParseLiteQueue(name);
      const auto parent = parts ? result_.parents.find(parts->parent) : result_.parents.end();
      if (parent == result_.parents.end()) continue;
      Unread unread{{name, 0}, &parent->second};
      const auto range = deps_.store.Range(unread.queue).value_or(store::OffsetRange{});
      unread.unclaimed = range.max.value - range.min.value;
      parent->second.lite_topics += unread.unclaimed > 0;
      for (Reader& reader : readers_[parent->first]) Visit(reader, range, unread);
      if (!unread.shares.empty()) batch_.push_back(std::move(unread));
    }
    if (queues_.empty()) AddNextLiteQueues();
  }

  void AddNextLiteQueues() {
    const auto page = deps_.store.LiteQueuesAfter(last_listed_, kLiteVisitsPerStep);
    for (const store::LiteQueueState& queue : page) queues_.push_back(queue.name);
    if (!page.empty()) last_listed_ = *page.back().name;
  }

  void ReadSubscriptions(const LiteSubscriberView* view) {
    const bool first = !std::exchange(knows_online_, true);
    result_.knows_subscriptions &= view != nullptr;
    if (view == nullptr) return;
    if (first) {
      for (auto& [name, sums] : result_.groups) sums.online = view->IsOnline(name, sums.parent);
    }
    for (Unread& unread : batch_) {
      for (Share& share : unread.shares) {
        const Reader& reader = *share.reader;
        share.subscribed = reader.wildcard ? reader.sums->online
                                           : !view->ClientsOf(reader.group, unread.queue.topic).empty();
      }
    }
  }

  void Sum() {
    for (Unread& unread : batch_) {
      for (const Share& share : unread.shares) {
        if (!share.has_offset && !share.subscribed && !share.reader->wildcard) continue;
        unread.unclaimed = 0;
        if (!share.has_offset)
          starts_without_offset_[LossKey(*share.reader, unread.queue)] = share.progress.begin;
        Add(unread.queue, share);
      }
      unread.parent->unclaimed_messages += unread.unclaimed;
    }
    batch_.clear();
  }

  void Publish() {
    owner_.large_ = visits_ > kSmallPassVisitsMax;
    owner_.pause_end_ = deps_.clock.Monotonic() + visits_ * kPausePerLiteVisit;
    owner_.lookup_stride_ = 1 + wanted_lookups_ / kLiteAgeLookupsPerPass;
    ++owner_.pass_count_;
    owner_.starts_without_offset_ = std::move(starts_without_offset_);
    owner_.snapshot_.Set(std::move(result_));
  }

 private:
  struct Reader {
    std::string group;
    LiteGroupLag* sums = nullptr;
    bool wildcard = false;
    std::set<std::string> listed{};
  };
  struct Share {
    const Reader* reader = nullptr;
    LiteProgress progress;
    bool has_offset = false;
    bool subscribed = false;
  };
  // A lite queue with messages that some groups have not consumed.
  struct Unread {
    QueueKey queue;
    LiteLagSnapshot::Parent* parent = nullptr;
    int64_t unclaimed = 0;
    std::vector<Share> shares{};
  };

  void Visit(const Reader& reader, const store::OffsetRange& range, Unread& unread) {
    ++visits_;
    const QueuePosition position = deps_.offsets.Position({reader.group, unread.queue.topic, 0});
    const LiteProgress progress = LiteProgress::Of(position, range);
    if (progress.lag() > 0) unread.shares.push_back({&reader, progress, bool{position.committed}});
    if (range.min.value > 0) CountLoss(reader, unread.queue, position, range.min);
    if (!position.committed) return;
    unread.unclaimed = 0;
    if (progress.lag() == 0) reader.sums->end += progress.end;
  }

  static size_t LossKey(const Reader& reader, const QueueKey& queue) {
    return NameHash()(StrCat(queue.topic, '@', reader.group));
  }
  void CountLoss(const Reader& reader, const QueueKey& queue, const QueuePosition& position,
                 QueueOffset start) {
    GapLedger& gaps = deps_.offsets.gaps();
    if (position.committed && *position.committed < start.value)
      gaps.CountAhead({reader.group, queue}, *position.committed);
    // Without an offset, only a queue that was in the group's lag at the last pass counts, so a new group has
    // lost nothing.
    const auto before = owner_.starts_without_offset_.find(LossKey(reader, queue));
    if (before != owner_.starts_without_offset_.end() && deps_.services.active())
      gaps.CountPoppedToStart({reader.group, queue}, before->second);
  }

  void Add(const QueueKey& queue, const Share& share) {
    const LiteProgress& progress = share.progress;
    LiteGroupLag& sums = *share.reader->sums;
    proto::LiteTopicLag entry{.lag_count = progress.lag(),
                              .lite_topic = std::string(ParseLiteQueue(queue.topic)->name),
                              .state = progress.State(share.subscribed)};
    Lag lag{.messages = progress.lag(),
            .ready = progress.end - progress.delivered,
            .in_flight = progress.in_flight};
    if (TakeLookupTurn() || sums.largest.empty() || share.reader->listed.contains(entry.lite_topic)) {
      entry.earliest_unconsumed_timestamp = StoredMs(queue, progress.begin);
      lag.oldest_age_ms = AgeMs(entry.earliest_unconsumed_timestamp);
      if (lag.ready > 0)
        lag.oldest_ready_age_ms =
            lag.in_flight == 0 ? lag.oldest_age_ms : AgeMs(StoredMs(queue, progress.delivered));
    }
    sums.end += progress.end;
    sums.lag.Add(lag);
    ++sums.summary.lagging_topics;
    sums.summary.blocked_topics += lag.in_flight > 0;
    if (!share.subscribed) sums.summary.unsubscribed_messages += lag.messages;
    KeepSmallest(sums.largest, entry,
                 [](const auto& e) { return std::tuple(-e.lag_count, std::string_view(e.lite_topic)); });
    if (entry.earliest_unconsumed_timestamp < 0) return;
    KeepSmallest(sums.oldest, entry,
                 [](const auto& e) { return std::tie(e.earliest_unconsumed_timestamp, e.lite_topic); });
  }

  bool TakeLookupTurn() {
    return (wanted_lookups_++ + owner_.pass_count_) % owner_.lookup_stride_ == 0 &&
           lookups_++ < kLiteAgeLookupsPerPass;
  }
  int64_t StoredMs(const QueueKey& queue, int64_t offset) const {
    const auto stored = deps_.store.StoreTimeAt(queue, QueueOffset{offset});
    return stored ? ToEpochMillis(*stored) : -1;
  }
  int64_t AgeMs(int64_t stored_ms) const {
    return stored_ms < 0 ? 0 : std::max<int64_t>(deps_.clock.WallMillis() - stored_ms, 0);
  }

  LiteLag& owner_;
  const Dependencies& deps_;
  LiteLagSnapshot result_;
  std::string last_listed_;
  std::vector<std::shared_ptr<const std::string>> queues_;  // Still to visit.
  std::map<std::string, std::vector<Reader>> readers_;      // By parent.
  std::vector<Unread> batch_;
  bool knows_online_ = false;
  int64_t visits_ = 0;
  uint64_t wanted_lookups_ = 0;
  uint64_t lookups_ = 0;
  std::unordered_map<size_t, int64_t> starts_without_offset_;
};

LiteLag::LiteLag(Dependencies deps) : deps_(deps) {}
LiteLag::~LiteLag() = default;

int64_t LiteLag::ReceivedBy(const std::string& parent) const {
  const TopicRef topic = deps_.topics.Find(parent);
  int64_t count = 0;
  for (QueueKey key{parent, 0}; topic != nullptr && key.queue_id < std::max(topic->config.write_queue_nums,
                                                                            topic->config.read_queue_nums);
       ++key.queue_id)
    count += deps_.store.Range(key).value_or(store::OffsetRange{}).max.value;
  return count;
}

LiteLagSnapshot LiteLag::ListSubjects() const {
  LiteLagSnapshot subjects;
  if (!deps_.options.Get()->HasLightQueues()) return subjects;
  for (const TopicRef& topic : deps_.topics.List()) {
    if (proto::IsLiteParent(topic->config)) subjects.parents[topic->config.topic_name] = {};
  }
  for (const GroupRef& group : deps_.groups.List()) {
    const auto settings = proto::LiteSettingsOf(*group);
    if (settings && subjects.parents.contains(settings->parent))
      subjects.groups[group->group_name].parent = settings->parent;
  }
  return subjects;
}

void LiteLag::Poll() {
  if (pass_ != nullptr || deps_.clock.Monotonic() < pause_end_) return;
  if (!snapshot()->parents.empty() || !ListSubjects().parents.empty()) Start();
}

void LiteLag::WhenMeasured(Task then) {
  if (!deps_.options.Get()->HasLightQueues()) return then();
  if (large_) {
    const LiteLagSnapshot subjects = ListSubjects();
    const auto known = snapshot();
    const auto same_name = [](const auto& a, const auto& b) { return a.first == b.first; };
    const auto same_binding = [](const auto& a, const auto& b) {
      return a.first == b.first && a.second.parent == b.second.parent;
    };
    if (std::ranges::equal(subjects.parents, known->parents, same_name) &&
        std::ranges::equal(subjects.groups, known->groups, same_binding)) {
      if (pass_ == nullptr && deps_.clock.Monotonic() >= pause_end_) Start();
      return then();
    }
  }
  after_next_pass_.push_back(std::move(then));
  if (pass_ == nullptr) Start();
}

void LiteLag::Start() {
  CHECK_ON(deps_.admin);
  after_this_pass_ = std::exchange(after_next_pass_, {});
  pass_ = std::make_unique<Pass>(*this);
  Step();
}

void LiteLag::Step() {
  pass_->Collect();
  const auto resume = [this] {
    pass_->Sum();
    pass_->done() ? Finish() : Step();
  };
  if (!pass_->needs_subscriptions()) {
    deps_.admin.Post(resume);
    return;
  }
  deps_.services.ReadLiteSubscribers([this, resume](const LiteSubscriberView* view) {
    pass_->ReadSubscriptions(view);
    deps_.admin.Post(resume);
  });
}

void LiteLag::Finish() {
  std::exchange(pass_, nullptr)->Publish();
  for (Task& then : std::exchange(after_this_pass_, {})) then();
  if (!after_next_pass_.empty() && !large_) return Start();
  for (Task& then : std::exchange(after_next_pass_, {})) WhenMeasured(std::move(then));
}

}  // namespace orbitmq::broker
