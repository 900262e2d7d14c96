// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/metadata/persisted_file.h"
#include "broker/metadata/replicated_table.h"
#include "common/base/ids.h"
#include "common/env/format_level.h"
#include "common/limits/shared_limit.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::broker {

// A transparent hash for looking up std::string keys by std::string_view.
struct NameHash {
  using is_transparent = void;
  size_t operator()(std::string_view name) const noexcept { return std::hash<std::string_view>()(name); }
};
template <class V>
using NameMap = std::unordered_map<std::string, V, NameHash, std::equal_to<>>;

// The number of queues, starting at queue 0, that are both writable and readable. The broker stores messages
// of its own only in these, because consumers do not read the others.
int32_t ReadWriteQueueCount(const proto::TopicConfig& topic);
// The number of queues, starting at queue 0, that accept messages from producers.
int32_t QueuesAcceptingSends(const proto::TopicConfig& topic);

// The topic's dedup.window; zero on a broker without a key index, which cannot deduplicate.
Duration DedupWindowInEffect(const proto::TopicConfig& topic, const BrokerOptions& options);

struct StatsItem;
struct TopicIngress;

// A topic's BrokerStats counters, cached to avoid a lookup per message. Threads: any; initialized under
// `once`.
struct TopicTraffic {
  std::once_flag once;
  std::shared_ptr<StatsItem> messages;
  std::shared_ptr<StatsItem> bytes;
  std::shared_ptr<TopicIngress> ingress;
};

// A topic's configuration; immutable. `change_seq` is the sequence number of the TopicTable change that
// created this entry. `advertised_queues_max` is the largest queue count that clients may still have in their
// routes.
struct TopicEntry {
  TopicEntry(proto::TopicConfig topic, uint64_t number, int32_t queues = 0)
      : config(std::move(topic)),
        change_seq(number),
        advertised_queues_max(std::max({queues, config.read_queue_nums, config.write_queue_nums})) {}
  const proto::TopicConfig config;
  const uint64_t change_seq;
  const int32_t advertised_queues_max;
  mutable TopicTraffic traffic;  // A cache; not part of the entry's value.
};
using TopicRef = std::shared_ptr<const TopicEntry>;

// The broker's topics. Sends and pulls are validated against this table, and it is registered with the
// NameServers.
//
// Threads: any. One leaf lock guards the map; entries are immutable and are used outside the lock. The table
// itself is not an immutable snapshot because, as in Apache, any send may create a topic, which requires an
// atomic check and insert. Format: Apache's config/topics.json.
// Invariant: every writable queue is readable, whatever counts a request, a file or a master has given.
class TopicTable final : public ReplicatedTable {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk;
    const SnapshotCell<BrokerOptions>& options;
    const FormatLevel& format_level;
    SharedLimit& limit;
    std::string path;
  };
  // Reads the file and adds Apache's system topics. kCorrupt names the file. Blocks.
  static Result<std::unique_ptr<TopicTable>> Load(Dependencies deps);
  explicit TopicTable(Dependencies deps);

  // Returns null if the topic does not exist. With enableLmq, every light message queue exists implicitly.
  // A lite queue has the permission of its parent.
  TopicRef Find(std::string_view topic) const;
  // Maps a queue id, possibly from before the topic was resized, to a current queue. Returns `requested` if
  // that queue is writable and readable or the topic is unknown; otherwise a queue that is, chosen
  // deterministically.
  QueueId CurrentQueueId(std::string_view topic, QueueId requested) const;

  struct AutoCreateRequest {
    std::string topic;
    std::string default_topic;
    int32_t queue_nums = 0;
    int32_t sys_flag = 0;
    Holder creator;
  };
  // Creates a topic for a send by copying the template topic (usually TBW102). Errors: kNotFound if the
  // template lacks the INHERIT permission, or is one of the broker's own while autoCreateTopicEnable is
  // false; the limit's kResourceExhausted.
  Result<TopicRef> CreateForSend(const AutoCreateRequest& request);
  // Creates a retry, DLQ or other topic that needs no template. Errors: kInvalidArgument if the name is too
  // long, or the limit's kResourceExhausted.
  Result<TopicRef> CreateWithoutTemplate(std::string_view topic, int32_t queue_nums, int32_t perm,
                                         int32_t sys_flag, Holder creator = kPrivileged);
  // Like CreateWithoutTemplate, but also adds queues to an existing topic that has fewer than `queue_nums`,
  // which cancels a pending removal of queues.
  Result<TopicRef> CreateOrGrow(std::string_view topic, int32_t queue_nums, Holder creator = kPrivileged);

  // For DrainingQueues. DrainingTopics returns the topics that have queues pending removal. FinishDraining
  // removes those queues from one topic, and returns false if the topic has changed in the meantime.
  std::vector<TopicRef> DrainingTopics() const;
  bool FinishDraining(const TopicEntry& entry);

  // Creates or updates a topic for an administrator. If the number of read queues shrinks, the removed queues
  // stay readable until they are drained, and kept_queue_nums holds the final count (see DrainingQueues).
  // `changes` has the form "+key=value,-key"; a kInvalidArgument error describes what is wrong with it.
  Status Update(proto::TopicConfig config, std::string_view changes, Holder creator = kPrivileged);
  // Returns false if the topic did not exist.
  bool Delete(std::string_view topic);

  // For ConsumerDiscovery, which does not yet know all groups that must read the topic's queues from
  // `first_queue` on. nullopt withdraws that. The table itself sets it for the queues that a file or a master
  // has left unreadable. Not persisted.
  void SetUnknownConsumers(const std::string& topic, std::optional<QueueId> first_queue);
  bool HasUnknownConsumers(std::string_view topic, QueueId queue) const;
  std::map<std::string, QueueId> TopicsWithUnknownConsumers() const;

  // Whether this entry has been persisted. Messages are not acknowledged before that, because
  // they would be unreadable if a crash lost their topic.
  bool IsDurable(const TopicEntry& entry) const {
    return entry.change_seq <= persisted_change_seq_.load(std::memory_order_acquire);
  }
  // Calls `done` on the disk executor once all earlier changes are on disk.
  void WhenDurable(Completion<Done> done) { Save(std::move(done)); }

  void SetFollower(bool follower) override { version_.SetFollower(follower); }
  void BeginEpoch(int64_t epoch) override;
  void Flush(Completion<Done> done) override;
  std::vector<CopyStep> CopyFrom(const CopySource& source) override;
  proto::DataVersion version() const override { return version_.Get(); }
  std::vector<TableChange> TakeChanges() override { return version_.TakeChanges(); }
  Status Apply(std::string_view operation, std::string_view body) override;
  using Copy = PagedCopy<proto::TopicConfigAndMappingSerializeWrapper>;
  // `listener` is called on the worker after the master's table has been read and applied. Set it before use.
  void OnCopiedFromMaster(UniqueFunction<void(Copy::Pages& pages, SnapshotOutcome outcome)> listener) {
    on_copied_ = std::move(listener);
  }

  proto::TopicConfigSerializeWrapper All() const;
  std::vector<TopicRef> List() const;  // Sorted by name.
  size_t size() const;

  // Increments the version without changing a topic, to make the NameServers reload the table; they ignore a
  // version that they already have. Needed when brokerPermission changes; Apache's broker does the same.
  void RaiseVersion();

  // Called after every change, on the thread that made it; must not block. Set before use.
  void OnChange(UniqueFunction<void()> listener) { on_change_ = std::move(listener); }
  // Likewise, after a send or an administrator has created a topic.
  void OnCreated(UniqueFunction<void(const std::string&)> listener) { on_created_ = std::move(listener); }

 private:
  void RevealUnreadableQueues(proto::TopicConfig& config) ORBITMQ_REQUIRES(mutex_);
  Status Read(std::string_view text);
  void AddSystemTopics();
  void AddSystemTopic(std::string_view name, int32_t queues, int32_t perm);
  TopicRef Insert(proto::TopicConfig config) ORBITMQ_REQUIRES(mutex_);
  // `step` is the result of TableVersion::Record, and `put` the new entry if that is the only change.
  void RecordChange(const std::optional<TableVersion::Step>& step, const proto::TopicConfig* put = nullptr)
      ORBITMQ_REQUIRES(mutex_);
  Status Admit(Holder creator) const ORBITMQ_REQUIRES(mutex_);
  Status ReplayJournal();
  void AddLoaded(proto::TopicConfig config) ORBITMQ_REQUIRES(mutex_);
  // A master that lost its disk or came back with an old one must not delete its slave's topics, so an older
  // table is merged instead and the version is kept.
  SnapshotOutcome InstallSnapshot(const proto::TopicConfigAndMappingSerializeWrapper& master);
  void Save(Completion<Done> done);
  void SaveAndNotify();

  Dependencies deps_;
  TableVersion version_{deps_.env.clock(), *deps_.options.Get(), TableVersion::Counter::kChanges};
  Copy copy_{deps_.env.log(), "topics"};
  UniqueFunction<void(Copy::Pages&, SnapshotOutcome)> on_copied_;
  mutable Mutex mutex_;
  NameMap<TopicRef> topics_ ORBITMQ_GUARDED_BY(mutex_);
  uint64_t last_change_seq_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  std::atomic<uint64_t> persisted_change_seq_{0};
  UniqueFunction<void()> on_change_;
  UniqueFunction<void(const std::string&)> on_created_ = [](const std::string&) {};
  NameMap<QueueId> unknown_consumers_ ORBITMQ_GUARDED_BY(mutex_);
  // Whether a topic has draining queues, or had some at the last call to DrainingTopics().
  mutable std::atomic<bool> any_draining_{false};
  PersistedFile file_;
};

// Returns `remark`, followed by the reason if a limit prevented the creation of a topic or group.
std::string WithLimitReason(std::string remark, const Status& creation);

// The remark for a read from an unknown topic. It starts with the same text as Apache's.
std::string TopicNotFoundRemark(std::string_view topic);

}  // namespace orbitmq::broker
