// SPDX-License-Identifier: Apache-2.0
#include "broker/standby/standby_sync.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "common/base/injected_bug.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/bodies/topics/unsupported_topics.h"
#include "remoting/stubs/broker_stub.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker {

using proto::RequestCode;

namespace {

// The completions run on a store executor, which may outlive the StandbySync.
Completion<Done> LogDeletionOutcome(Logger& log, const std::string& topic) {
  return [&log, topic](const Result<Done>& dropped) {
    if (dropped.ok())
      return log.Info("deleted the queues of a topic that the master deleted", {{"topic", topic}});
    log.Warn("failed to delete the queues of a topic that the master deleted; retrying",
             {{"topic", topic}, {"status", dropped.status().ToString()}});
  };
}

Completion<Done> LogPurgeOutcome(Logger& log, const std::string& topic) {
  return [&log, topic](const Result<Done>& purged) {
    if (purged.ok()) return log.Info("purged a topic that the master purged", {{"topic", topic}});
    log.Warn("failed to purge a topic that the master purged; retrying",
             {{"topic", topic}, {"status", purged.status().ToString()}});
  };
}

using OffsetsByTopic = std::map<std::string, int64_t>;

OffsetsByTopic MissingTombstones(const OffsetsByTopic& masters, const OffsetsByTopic& own,
                                 LogOffset log_min) {
  OffsetsByTopic missing;
  for (const auto& [topic, below] : masters) {
    const auto known = own.find(topic);
    if (below > log_min.value && (known == own.end() || known->second < below)) missing.emplace(topic, below);
  }
  return missing;
}

}  // namespace

StandbySync::StandbySync(Dependencies deps)
    : deps_(deps), fetch_({deps_.loop, deps_.worker, deps_.rpc, kTimeout}) {
  deps_.topics.OnCopiedFromMaster(std::bind_front(&StandbySync::OnTopicsCopied, this));
  deps_.offsets.OnAheadOfMaster(std::bind_front(&StandbySync::ForwardOffsets, this));
}

void StandbySync::SetMaster(const std::string& address) {
  CHECK_ON(deps_.loop);
  if (stopped_) return;
  Endpoint next;
  bool valid = false;
  if (!address.empty()) {
    auto parsed = ParseEndpoint(address);
    if (!parsed.ok()) {
      deps_.env.log().Warn("invalid master address",
                           {{"address", address}, {"error", parsed.status().ToString()}});
    } else {
      next = *std::move(parsed);
      valid = true;
    }
  }
  if (valid == has_master_ && next == master_) return;
  ApplyTombstones();
  has_master_ = valid;
  master_ = next;
  ++master_generation_;
  fetch_.Stop();
  failing_ = false;
  in_flight_ = false;
  timer_.Cancel();
  if (!has_master_) return;
  // Runs after any tables from the previous master that the worker is still applying.
  (void)deps_.worker.Post([&services = deps_.services] { services.OnMasterChanged(); });
  StartRound();
}

void StandbySync::SyncNow() {
  CHECK_ON(deps_.loop);
  if (stopped_ || !has_master_) return;
  if (in_flight_) {
    sync_again_ = true;
    return;
  }
  ScheduleRound(round_started_at_ + kSyncIntervalMin);
}

void StandbySync::ScheduleRound(MonoTime when) {
  timer_ = deps_.loop.PostAt(std::max(when, deps_.env.clock().Monotonic()), [this] { StartRound(); });
}

void StandbySync::Stop() {
  stopped_ = true;
  tombstone_timer_.Cancel();
  fetch_.Stop();
  timer_.Cancel();
}

void StandbySync::StartRound() {
  CHECK_ON(deps_.loop);
  const HaSlaveStatus slave = deps_.ha.status().slave;
  if (!slave.overlap_matches) return ScheduleRound(deps_.env.clock().Monotonic() + kSyncIntervalMin);
  in_flight_ = true;
  sync_again_ = false;
  round_started_at_ = deps_.env.clock().Monotonic();
  // Read the generation first. If the log is truncated between the two reads, the generation is stale and
  // `end` is not used.
  LogSnapshot log_snapshot;
  log_snapshot.generation = deps_.store.replication().generation();
  log_snapshot.end = deps_.store.watermarks().appended;
  log_snapshot.following = slave.state == HaSlaveState::kFollowing;
  log_snapshot.follow_count = slave.follow_count;
  log_snapshot.master_generation = master_generation_;
  // Runs after whatever the worker is still applying from the previous round.
  deps_.worker.Post([this, master = master_, log_snapshot] {
    applying_from_ = master;
    applying_log_snapshot_ = log_snapshot;
  });
  std::vector<CopyStep> steps =
      CopySteps(deps_.tables, {CopySource::Kind::kMaster, master_, deps_.store, master_generation_});
  if (log_snapshot.generation != copied_generation_.load()) steps.push_back(CopyExpiredQueues());
  for (const ServiceTable& table : deps_.services.tables()) steps.push_back(CopyServiceTable(table));
  fetch_.Start(master_, std::move(steps),
               [this, generation = log_snapshot.generation](const Status& status, std::string_view table) {
                 if (status.ok()) copied_generation_.store(generation);
                 EndRound(status, table);
               });
}

CopyStep StandbySync::CopyServiceTable(const ServiceTable& table) {
  return {table.code, table.name, [&services = deps_.services, table](const proto::Command& reply) -> Status {
            if (reply.code == proto::ResponseCode::kRequestCodeNotSupported) return {};
            if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) {
              return table.optional ? Status() : rejected;
            }
            return services.SyncFromMaster(table.code, reply);
          }};
}

CopyStep StandbySync::CopyExpiredQueues() {
  // nullopt after the last page.
  const auto next_header =
      std::make_shared<std::optional<proto::GetExpiredQueuesRequestHeader>>(std::in_place);
  CopyStep table;
  table.name = "expired queues";
  table.next = [&store = deps_.store, next_header]() -> std::optional<proto::Command> {
    const int64_t begin = store.watermarks().min.value;
    if (!*next_header || begin == 0) return std::nullopt;
    (*next_header)->log_begin = begin;
    return proto::MakeRequest(RequestCode::kGetExpiredQueues, **next_header);
  };
  table.apply = [&store = deps_.store, next_header](const proto::Command& reply) -> Status {
    const std::string after = std::exchange(*next_header, std::nullopt)->after_topic;
    if (reply.code == proto::ResponseCode::kRequestCodeNotSupported) return {};
    if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) return rejected;
    auto page = proto::DecodeBody<proto::ExpiredQueuesBody>(reply.JoinedBody().view());
    if (!page.ok()) return page.status();
    if (!page->ends.empty() && page->ends.rbegin()->first > after)
      *next_header = {{page->ends.rbegin()->first}};
    return store.replication().AddExpiredQueues({{page->log_begin}, std::move(page->ends)});
  };
  return table;
}

void StandbySync::EndRound(const Status& status, std::string_view table) {
  if (status.ok()) {
    if (std::exchange(failing_, false)) {
      deps_.env.log().Info("resumed copying tables from the master", {{"master", master_.ToString()}});
    }
  } else if (!std::exchange(failing_, true)) {
    deps_.env.log().Warn("cannot fetch the master's tables; keeping the local copies and retrying",
                         {{"master", master_.ToString()}, {"table", table}, {"error", status.ToString()}});
  }
  in_flight_ = false;
  on_round_();
  ScheduleRound(sync_again_ ? round_started_at_ + kSyncIntervalMin
                            : deps_.env.clock().Monotonic() + kSyncInterval);
}

void StandbySync::OnTopicsCopied(TopicTable::Copy::Pages& pages, SnapshotOutcome outcome) {
  if (!pages.unchanged()) {
    const auto& table = pages.table();
    // Replication continues, because the master's other topics depend on it.
    std::string unsupported = proto::DescribeUnsupportedTopicsOf(table);
    if (!unsupported.empty() && unsupported != unsupported_topics_) {
      deps_.env.log().Error(
          "the master has topics that OrbitMQ cannot serve; delete them before this broker becomes master",
          {{"topics", unsupported}, {"master", applying_from_.ToString()}});
    }
    unsupported_topics_ = std::move(unsupported);
    const auto is_parent = [](const auto& entry) { return proto::IsLiteParent(entry.second); };
    // With enableLmq, the table has every light queue.
    if (deps_.topics.Find(names::kLmqPrefix) == nullptr &&
        std::ranges::any_of(table.topic_config_table, is_parent)) {
      deps_.env.log().Error(
          "the master has lite topics, whose sends this broker would reject after a failover; "
          "set enableLmq=true and enableMultiDispatch=true");
    }
    if (outcome == SnapshotOutcome::kMerged) return;
    masters_topics_.clear();
    for (const auto& [name, topic] : table.topic_config_table)
      masters_topics_.insert(masters_topics_.end(), name);
  }
  DropDeletedTopics();
  // The master sends them with every reply.
  if (applying_log_snapshot_.following) PostMissingTombstones(pages.table());
}

void StandbySync::PostMissingTombstones(const proto::TopicConfigAndMappingSerializeWrapper& table) {
  const store::TombstoneOffsets own = deps_.store.ListTombstones();
  const LogOffset log_min = deps_.store.watermarks().min;
  store::TombstoneOffsets missing;
  if (table.deleted_topics && !BugInjected(Bug::kKeepDeletedTopic))
    missing.deleted = MissingTombstones(*table.deleted_topics, own.deleted, log_min);
  if (table.purged_topics) missing.purged = MissingTombstones(*table.purged_topics, own.purged, log_min);
  if (missing.deleted.empty() && missing.purged.empty()) return;
  deps_.loop.Post(
      lifetime_.Guard([this, missing = std::move(missing), snapshot = applying_log_snapshot_]() mutable {
        pending_tombstones_ = std::move(missing);
        tombstones_log_snapshot_ = snapshot;
        ApplyTombstones();
      }));
}

void StandbySync::ApplyTombstones() {
  CHECK_ON(deps_.loop);
  store::ReplicatedLog& log = deps_.store.replication();
  const LogOffset end = deps_.store.watermarks().appended;
  // The offsets hold for one connection only: a master that has lost its log tail reuses them for new
  // messages.
  if (const LogSnapshot& fetched = tombstones_log_snapshot_;
      stopped_ || fetched.master_generation != master_generation_ || fetched.generation != log.generation() ||
      fetched.follow_count != deps_.ha.status().slave.follow_count) {
    pending_tombstones_ = {};
  }
  auto& [deleted, purged] = pending_tombstones_;
  for (const auto& [topic, below] : deleted) {
    if (below <= end.value) log.DropTopic(topic, {below}, LogDeletionOutcome(deps_.env.log(), topic));
  }
  for (const auto& [topic, below] : purged) {
    if (below <= end.value) log.PurgeTopic(topic, {below}, LogPurgeOutcome(deps_.env.log(), topic));
  }
  const auto reached = [end](const auto& tombstone) { return tombstone.second <= end.value; };
  std::erase_if(deleted, reached);
  std::erase_if(purged, reached);
  if (deleted.empty() && purged.empty()) return;
  tombstone_timer_ =
      deps_.loop.PostAt(deps_.env.clock().Monotonic() + kSyncIntervalMin, [this] { ApplyTombstones(); });
}

void StandbySync::DropDeletedTopics() {
  const LogSnapshot& log_snapshot = applying_log_snapshot_;
  if (BugInjected(Bug::kKeepDeletedTopic)) return;
  if (!log_snapshot.following || log_snapshot.generation != deps_.store.replication().generation()) return;
  std::set<std::string> deleted;
  for (const auto& topic : deps_.store.Topics()) {
    const bool kept = masters_topics_.contains(*topic) || IsSystemTopic(*topic) || IsLightQueue(*topic);
    if (!kept) deleted.insert(*topic);
  }
  for (const std::string& topic : deleted)
    deps_.store.replication().DropTopic(topic, log_snapshot.end, LogDeletionOutcome(deps_.env.log(), topic));
}

void StandbySync::ForwardOffsets(const std::vector<ConsumerOffsets::OffsetAheadOfMaster>& ahead) {
  if (ahead.empty() || BugInjected(Bug::kForgetStandbyOffsets)) return;
  deps_.env.log().Info(
      "forwarding consumer offsets committed on this slave to the master",
      {{"master", applying_from_.ToString()}, {"count", static_cast<uint64_t>(ahead.size())}});
  for (const auto& offset : ahead) CommitAtMaster(applying_from_, offset);
}

// Never commits beyond the end of the master's queue. The master may have lost its last messages, and the
// consumer would skip the new messages that reuse their offsets.
void StandbySync::CommitAtMaster(const Endpoint& master, const ConsumerOffsets::OffsetAheadOfMaster& ahead) {
  auto commit = std::make_shared<ForwardedCommit>();
  commit->master = master;
  commit->header.consumer_group = ahead.group;
  commit->header.topic = ahead.topic;
  commit->header.queue_id = ahead.queue_id;
  commit->header.commit_offset = ahead.offset;
  net::BrokerStub(deps_.rpc).GetMaxOffset(master, ahead.topic, ahead.queue_id, kTimeout,
                                          lifetime_.Guard([this, commit](const Result<int64_t>& end) {
                                            if (!end.ok() || !IsCurrentMaster(commit->master)) return;
                                            if (*end < commit->header.commit_offset)
                                              commit->clamped_to = *end;
                                            commit->header.commit_offset =
                                                std::min(commit->header.commit_offset, *end);
                                            CommitUnlessMasterIsAhead(commit);
                                          }));
}

// The consumer may have returned to the master since the table was read, and its offset must not move
// backwards. An OrbitMQ master also rejects a forwarded commit that is behind its offset. On an Apache
// master, a commit between this query and the slave's commit goes unnoticed.
void StandbySync::CommitUnlessMasterIsAhead(const std::shared_ptr<const ForwardedCommit>& commit) {
  proto::QueryConsumerOffsetRequestHeader query;
  query.consumer_group = commit->header.consumer_group;
  query.topic = commit->header.topic;
  query.queue_id = commit->header.queue_id;
  query.set_zero_if_not_found = false;  // A commit of 0 must arrive too, because that default expires.
  net::BrokerStub(deps_.rpc).QueryConsumerOffset(
      commit->master, query, kTimeout,
      lifetime_.Guard([this, commit](const Result<std::optional<int64_t>>& committed) {
        if (!IsCurrentMaster(commit->master)) return;
        if (!committed.ok() && !IsRejection(committed.status())) return;
        if (committed.ok() && committed->value_or(-1) >= commit->header.commit_offset) {
          return EndCommit(*commit, {});
        }
        Commit(commit);
      }));
}

void StandbySync::Commit(const std::shared_ptr<const ForwardedCommit>& commit) {
  proto::Command request = proto::MakeRequest(proto::RequestCode::kUpdateConsumerOffset, commit->header);
  request.flag |= proto::kFlagForwarded;
  net::Invoke<Done>(deps_.rpc, commit->master, std::move(request), kTimeout,
                    lifetime_.Guard([this, commit](const Result<Done>& done) {
                      if (IsCurrentMaster(commit->master)) EndCommit(*commit, done.status());
                    }));
}

// Stops forwarding an offset if the master rejects it or the master's queue ends before it. If the request or
// its response was lost, the next round retries.
void StandbySync::EndCommit(const ForwardedCommit& commit, const Status& status) {
  if (!IsRejection(status) && !(status.ok() && commit.clamped_to)) return;
  const auto& header = commit.header;
  deps_.offsets.copies().OnCommitRejected({header.consumer_group, header.topic, header.queue_id},
                                          commit.clamped_to);
}

// Whether the master responded with a rejection. Without a response there is no code, and a busy master has
// not processed the request.
bool StandbySync::IsRejection(const Status& status) {
  return status.wire_code() > 0 && status.wire_code() != proto::ResponseCode::kSystemBusy;
}

}  // namespace orbitmq::broker
