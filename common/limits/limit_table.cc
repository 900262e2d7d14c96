// SPDX-License-Identifier: Apache-2.0
#include "common/limits/limit_table.h"

#include <utility>
#include <vector>

#include "common/base/limits.h"

namespace orbitmq {
namespace {

constexpr int64_t kMiB = int64_t{1} << 20;
constexpr int64_t kTiB = int64_t{1} << 40;
constexpr auto kTopicsMax = static_cast<int64_t>(limits::kTopicsMax);

// The minimum of a memory limit leaves room for two frames of the maximum size.
constexpr std::array<LimitSpec, kLimitCount> kSpecs = {{
    {Limit::kConnections,
     "connections",
     "maxConnections",
     65'536,
     {1, 10'000'000},
     Reload::kNo,
     "Maximum number of connections. A lower open file limit takes precedence.",
     "host",
     "New connections are closed immediately.",
     "close unused connections and check the open file limit"},
    {Limit::kRequestMemory,
     "request_memory",
     "maxRequestMemoryBytes",
     256 * kMiB,
     {32 * kMiB, kTiB},
     Reload::kNo,
     "Maximum total size of the requests in progress, in bytes.",
     "connection",
     "The server pauses reading from the connection.",
     "find out why requests are slow, or send fewer at a time"},
    {Limit::kPeerBacklog,
     "peer_backlog",
     "maxPeerBacklogBytes",
     64 * kMiB,
     {32 * kMiB, kTiB},
     Reload::kNo,
     "Maximum size of the unread responses, and separately of the incomplete requests, per I/O thread, in "
     "bytes.",
     "connection",
     "The server closes the connections that have stalled longest.",
     "check the network and the load of these clients"},
    {Limit::kQueuedRequests,
     "queued_requests",
     "maxQueuedRequests",
     20'000,
     {1, 10'000'000},
     Reload::kNo,
     "Maximum number of admin requests, queries and disk reads that wait for a worker thread.",
     "connection",
     "Requests fail with SYSTEM_BUSY.",
     "reduce the request rate of these clients"},
    // NameServers accept no more topics from one broker, and larger tables could not be loaded.
    {Limit::kTopics,
     "topics",
     "maxTopics",
     kTopicsMax,
     {100, kTopicsMax},
     Reload::kYes,
     "Maximum number of topics, including system, retry and dead-letter topics.",
     "creating connection",
     "New topics are rejected.",
     "delete unused topics or add a replica group"},
    {Limit::kLightQueues,
     "light_queues",
     "maxLightQueues",
     200'000,
     {1, 10'000'000},
     Reload::kNo,
     "Maximum number of light message queues and lite topics. Topics that have messages count as well.",
     "creating connection",
     "Sends to new light queues fail with LMQ_QUOTA_EXCEEDED.",
     "delete unused light queues with mqadmin deleteTopic"},
    {Limit::kConsumerGroups,
     "consumer_groups",
     "maxConsumerGroups",
     100'000,
     {100, 100'000},
     Reload::kYes,
     "Maximum number of consumer groups.",
     "creating connection",
     "New groups are rejected.",
     "delete unused groups with mqadmin deleteSubGroup"},
    {Limit::kConsumerOffsets,
     "consumer_offsets",
     "maxConsumerOffsets",
     8'000'000,
     {100, 20'000'000},
     Reload::kYes,
     "Maximum number of offsets, one for each queue that a group has read or committed. Every 64 bytes in "
     "the names of a group and its topic count as one more.",
     "creating connection",
     "Commits and pops for new queues are rejected.",
     "delete unused groups with mqadmin deleteSubGroup -r true"},
    {Limit::kClientMemory,
     "client_memory",
     "maxClientMemoryBytes",
     512 * kMiB,
     {kMiB, kTiB},
     Reload::kYes,
     "Maximum memory for group memberships and subscriptions, in bytes.",
     "connection",
     "The broker closes the connections that use the most.",
     "reduce the groups and subscriptions of these clients"},
    {Limit::kQueueLockMemory,
     "queue_lock_memory",
     "maxQueueLockBytes",
     64 * kMiB,
     {4096, kTiB},
     Reload::kYes,
     "Maximum memory for consumers' queue locks and queue claims, in bytes. Each needs about 330.",
     "connection",
     "New locks and claims are not granted.",
     "stop the clients that lock queues needlessly"},
    {Limit::kParkedRequests,
     "parked_requests",
     "maxParkedRequests",
     200'000,
     {1, 10'000'000},
     Reload::kYes,
     "Maximum number of long-polling pulls and pops. Every 2 KiB of a request's filter, about ten tags, "
     "count as one more.",
     "connection",
     "Pulls return PULL_NOT_FOUND without waiting, and pops return POLLING_FULL.",
     "use fewer queues or smaller filters"},
    {Limit::kPopInFlight,
     "pop_in_flight",
     "maxPopInFlight",
     1'000'000,
     {1, 100'000'000},
     Reload::kYes,
     "Maximum number of popped but unacknowledged messages across all groups.",
     "group",
     "Pops return POLLING_FULL.",
     "fix the groups that do not acknowledge, or reset their offsets"},
    {Limit::kQueuedAcks,
     "queued_acks",
     "maxQueuedAcks",
     1'000'000,
     {1, 100'000'000},
     Reload::kYes,
     "Maximum number of pop acknowledgements that wait to be processed.",
     "connection",
     "Acknowledgements fail with SYSTEM_BUSY.",
     "check the disk and the replicas of this broker"},
    {Limit::kLiteSubscriptions,
     "lite_subscriptions",
     "maxLiteSubscriptionCount",
     100'000,
     {1, 100'000'000},
     Reload::kYes,
     "Maximum number of subscriptions to lite topics, one for each pair of client and lite topic.",
     "group",
     "New subscriptions fail with LITE_SUBSCRIPTION_QUOTA_EXCEEDED.",
     "unsubscribe from finished lite topics, or use a wildcard group"},
    {Limit::kOpenTransactions,
     "open_transactions",
     "maxOpenTransactions",
     500'000,
     {1, 100'000'000},
     Reload::kYes,
     "Maximum number of transactions that are neither committed nor rolled back.",
     "connection",
     "Half messages fail with SYSTEM_BUSY.",
     "list them with mqadmin transactions and resolve them"},
    {Limit::kUnconfirmedReplies,
     "unconfirmed_replies",
     "maxUnconfirmedReplyBytes",
     256 * kMiB,
     {32 * kMiB, kTiB},
     Reload::kYes,
     "Maximum total size of the reply messages that requesters have not confirmed, in bytes.",
     "requester",
     "Replies fail with SYSTEM_BUSY.",
     "restart the unresponsive requesters"},
    {Limit::kAppendQueue,
     "append_queue",
     "maxAppendQueueBytes",
     64 * kMiB,
     {32 * kMiB, kTiB},
     Reload::kNo,
     "Maximum total size of the messages that wait for the commit log writer, in bytes.",
     "connection",
     "Sends fail with SYSTEM_BUSY.",
     "check the disk or reduce the send rate"},
}};

constexpr bool EveryLimitHasItsRow() {
  for (size_t i = 0; i < kLimitCount; ++i) {
    if (kSpecs[i].limit != static_cast<Limit>(i) || kSpecs[i].remedy.empty()) return false;
  }
  return true;
}
static_assert(EveryLimitHasItsRow(), "kSpecs needs one complete row per Limit, in the same order");

template <size_t kIndex>
OptionOf<LimitOptions> OptionRow() {
  constexpr LimitSpec kSpec = kSpecs[kIndex];
  OptionSpec option;
  option.name = kSpec.option;
  option.type = OptionType::kInt64;
  option.reload = kSpec.reload;
  option.doc = kSpec.description;
  option.low = kSpec.range.low;
  option.high = kSpec.range.high;
  option.get = [](const void* object) -> OptionValue {
    return (*static_cast<const LimitOptions*>(object))[static_cast<Limit>(kIndex)];
  };
  option.set = [](void* object, OptionValue value) {
    (*static_cast<LimitOptions*>(object))[static_cast<Limit>(kIndex)] = std::get<int64_t>(value);
  };
  return {option};
}

template <size_t... kIndexes>
OptionTable<LimitOptions> TableOf(std::index_sequence<kIndexes...>) {
  return OptionTable<LimitOptions>({OptionRow<kIndexes>()...});
}

}  // namespace

const LimitSpec& SpecOf(Limit limit) { return kSpecs[static_cast<size_t>(limit)]; }

LimitOptions::LimitOptions() {
  for (const LimitSpec& spec : kSpecs) (*this)[spec.limit] = spec.default_capacity;
}

const OptionTable<LimitOptions>& LimitOptionTable(LimitScope scope) {
  static const auto server = TableOf(std::make_index_sequence<LimitCount(LimitScope::kServer)>());
  static const auto broker = TableOf(std::make_index_sequence<LimitCount(LimitScope::kBroker)>());
  return scope == LimitScope::kBroker ? broker : server;
}

}  // namespace orbitmq
