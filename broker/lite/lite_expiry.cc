// SPDX-License-Identifier: Apache-2.0
#include "broker/lite/lite_expiry.h"

#include <algorithm>
#include <utility>

#include "common/message/lite_topic.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kLiteScanInterval = std::chrono::seconds(10);
constexpr Duration kLiteScanPause = std::chrono::milliseconds(5);
constexpr size_t kLiteQueuesPerPage = 512;
// Keeps the record small enough for the smallest segment.
constexpr size_t kLiteQueuesPerCommand = 64;
// Dispatch waits while their files are deleted, which can take milliseconds for each.
constexpr size_t kLiteQueuesPerForget = 16;
// Each removal of offsets waits for both journals.
constexpr size_t kLiteQueuesPerRemoval = 1024;

}  // namespace

LiteExpiry::LiteExpiry(Dependencies deps) : deps_(deps) {
  const auto options = deps_.options.Get();
  if (options->enable_lmq || options->lmq_follows_level) Spawn(deps_.worker, lifetime_.token(), Run());
}

Async<Done> LiteExpiry::Run() {
  for (;;) {
    (void)co_await SleepUntil(deps_.worker, deps_.env.clock().Monotonic() + kLiteScanInterval);
    if (auto latest = deps_.terms.latest(); latest != term_) {
      term_ = std::move(latest);
      term_seen_at_ = deps_.env.clock().Monotonic();
      previous_command_end_ = 0;
    }
    if (!CheckTerm().ok() || !deps_.options.Get()->HasLightQueues()) continue;
    // The measurement counts the messages that expired unread, which needs their queues and offsets.
    if (deps_.lag.snapshot()->began < last_expiry_at_) continue;
    const Result<Done> scanned = co_await Scan();
    if (!CheckTerm().ok()) continue;
    if (!scanned.ok())
      deps_.env.log().Warn("cannot expire lite topics; retrying", {{"status", scanned.status().ToString()}});
    AdvanceRemovalPosition();
  }
}

Status LiteExpiry::CheckTerm() const {
  if (term_->active() && !term_->acting()) return {};
  return {StatusCode::kUnavailable, "this broker is no longer the master"};
}

// The position trails by one scan, because a copy of the offset table is not atomic.
void LiteExpiry::AdvanceRemovalPosition() {
  constexpr OffsetKey kKey = ConsumerOffsets::kLiteRemovalPosition;
  const auto range = deps_.store.Range({std::string(kKey.topic), kKey.queue_id});
  const int64_t covered = std::exchange(previous_command_end_, range ? range->max.value : 0);
  if (covered > 0) (void)deps_.offsets.Commit(kKey, covered);
}

std::optional<Millis> LiteExpiry::ExpirationOf(const std::string& parent) const {
  const Millis least = deps_.options.Get()->lite_expiration_min;
  // Producers could not reach this broker before its term.
  if (deps_.env.clock().Monotonic() - term_seen_at_ < least) return std::nullopt;
  const TopicRef topic = deps_.topics.Find(parent);
  const auto expiration = topic == nullptr ? std::nullopt : proto::LiteExpirationOf(topic->config);
  return expiration ? std::optional(std::max<Millis>(*expiration, least)) : std::nullopt;
}

// The archive does not serve lite topics, so one that is never idle would hold the log until sends stop.
LogOffset LiteExpiry::TrimFloor(LogOffset idle_below) const {
  const auto options = deps_.options.Get();
  if (options->tiered_store_url.empty() ||
      100 * deps_.store.stats().disk_limited_ratio <= options->disk_max_used_space_ratio)
    return {};
  return {idle_below.value - idle_below.value % options->mapped_file_size_commit_log};
}

bool LiteExpiry::HasMessageBelow(const store::LiteQueueState& queue, LogOffset floor) const {
  if (floor <= deps_.store.watermarks().min) return false;
  const auto units = deps_.store.ReadUnits({*queue.name, 0}, queue.range.min, 1);
  return !units.empty() && units[0].log_offset < floor;
}

Async<Done> LiteExpiry::Scan() {
  for (std::string after;;) {
    const auto first = deps_.store.LiteQueuesAfter(after, 1);
    if (first.empty()) co_return Done{};
    const std::string parent(ParentOrSelf(*first[0].name));
    auto scan = ScanParent(parent);
    const Result<Done> scanned = co_await scan;
    if (!scanned.ok()) co_return scanned;
    after = std::max(*first[0].name, LiteQueueName(parent, "\xff"));
    (void)co_await SleepUntil(deps_.worker, deps_.env.clock().Monotonic());
  }
}

// Every record of a lite queue is also in a queue of its parent. One search there therefore turns the
// expiration into a log offset, and the lite queues need no reads.
Async<Done> LiteExpiry::ScanParent(std::string parent) {
  const auto expiration = ExpirationOf(parent);
  LogOffset idle_below{0};
  if (expiration)
    idle_below = deps_.store.topic_retention()
                     .FloorAt(parent, deps_.store.ExpiryTime() - *expiration)
                     .value_or(idle_below);
  const bool forgets = deps_.format_level.active() >= proto::kLiteFormatLevel;
  const LogOffset trim_below = TrimFloor(idle_below);
  // Read before the queues, so that one that is found empty has no visible message below it.
  const LogOffset dispatched = deps_.store.watermarks().dispatched;
  store::TopicFloors expired;
  std::vector<std::string> empty;
  std::string after = LiteQueueName(parent, "");
  for (bool more = idle_below.value > 0 || forgets; more;) {
    more = false;
    for (const store::LiteQueueState& queue : deps_.store.LiteQueuesAfter(after, kLiteQueuesPerPage)) {
      more = ParentOrSelf(*queue.name) == parent;
      if (!more || expired.size() == kLiteQueuesPerCommand) break;
      after = *queue.name;
      // Only Apache's broker accepts such a name, and a command cannot hold it.
      if (after.find(' ') != std::string::npos) continue;
      if (queue.range.min == queue.range.max) {
        if (forgets) empty.push_back(after);
      } else if (queue.end <= idle_below) {
        expired.emplace(after, queue.end);
      } else if (HasMessageBelow(queue, trim_below)) {
        expired.emplace(after, trim_below);
      }
    }
    if (ExpirationOf(parent) != expiration) break;
    if (expired.size() >= (more ? kLiteQueuesPerCommand : 1)) {
      auto write = Write({.action = store::TopicCommand::Action::kExpire,
                          .topic = {},
                          .floors = std::exchange(expired, {})});
      const Result<Done> written = co_await write;
      last_expiry_at_ = deps_.env.clock().Monotonic();
      if (!written.ok()) co_return written;
    }
    if (empty.size() >= (more ? kLiteQueuesPerRemoval : 1)) {
      auto forget = Forget(std::exchange(empty, {}), dispatched);
      const Result<Done> forgotten = co_await forget;
      if (!forgotten.ok()) co_return forgotten;
    }
    if (more) (void)co_await SleepUntil(deps_.worker, deps_.env.clock().Monotonic() + kLiteScanPause);
  }
  co_return Done{};
}

Async<Done> LiteExpiry::Forget(std::vector<std::string> names, LogOffset floor) {
  ConsumerOffsets::GroupsAndTopics removed;
  const auto remove_offsets = [&] {
    if (Status master = CheckTerm(); !master.ok()) return master;
    std::erase_if(names, [this](const std::string& name) {
      const auto range = deps_.store.Range({name, 0});
      return !range || range->min < range->max;
    });
    removed = deps_.offsets.RemoveLiteQueues(names);
    return Status();
  };
  // Both journals must record the removal earlier in the log than the command.
  Result<Done> result = co_await Await<Done>([&](Completion<Done> done) {
    deps_.offsets.Request(
        {.group = {}, .apply = remove_offsets, .done = std::move(done), .removed = &removed});
  });
  if (result.ok() && deps_.durable != nullptr)
    result =
        co_await Await<Done>([&](Completion<Done> done) { deps_.durable->journal.Barrier(std::move(done)); });
  for (auto next = names.begin(); result.ok() && next != names.end();) {
    const auto first = next;
    store::TopicCommand command{.action = store::TopicCommand::Action::kForget, .topic = {}};
    while (next != names.end() && command.floors.size() < kLiteQueuesPerForget)
      command.floors.emplace(*next++, floor);
    SetForgetting({first, next});
    auto write = Write(std::move(command));
    result = co_await write;
    SetForgetting({});
  }
  co_return result;
}

// Completes once the store has executed the command and called Arrived.
Async<Done> LiteExpiry::Write(store::TopicCommand command) {
  if (Status master = CheckTerm(); !master.ok()) co_return master;
  const Result<Done> written = co_await Await<Done>([&](Completion<Done> done) {
    if (deps_.durable != nullptr)
      return deps_.durable->topic_commands.Run(std::move(command), std::move(done));
    CommitTopicCommand(
        deps_.store, std::move(command),
        {deps_.env.clock().Wall(), deps_.identity.store_host, RecordCrcOf(*deps_.options.Get())},
        std::move(done));
  });
  const LogOffset end = deps_.store.watermarks().appended;
  while (written.ok() && term_->active() && deps_.store.watermarks().dispatched < end)
    (void)co_await SleepUntil(deps_.worker, deps_.env.clock().Monotonic() + kLiteScanPause);
  co_return written;
}

void LiteExpiry::SetForgetting(std::vector<std::string> names) {
  const MutexLock lock(mutex_);
  forgetting_ = std::move(names);
}

// A client may have committed the old end again since Forget removed it. This runs on the dispatch executor,
// so no message of a successor is visible yet.
void LiteExpiry::Arrived(const store::Arrival& arrival) {
  if (!store::IsTopicCommandQueue(arrival.queue.topic, arrival.queue.queue_id)) return;
  std::vector<std::string> names;
  {
    const MutexLock lock(mutex_);
    names = forgetting_;
  }
  std::erase_if(names, [this](const std::string& name) { return deps_.store.Range({name, 0}).has_value(); });
  deps_.offsets.RemoveLiteQueues(names);
}

}  // namespace orbitmq::broker
