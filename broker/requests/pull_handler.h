// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/clients/client_table.h"
#include "broker/clients/parked_requests.h"
#include "broker/clients/request_filters.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/requests/first_offsets.h"
#include "broker/requests/queue_reads.h"
#include "broker/standby/replica_group.h"
#include "broker/stats/broker_stats.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Handles PULL_MESSAGE (11) and LITE_PULL_MESSAGE (361).
//
// Threads: any executor, normally an io executor. QueueReads performs disk reads on its own executors. The
// checks, their order, and the response codes and remarks follow Apache's PullMessageProcessor.
class PullHandler final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    TopicTable& topics;
    GroupTable& groups;
    const ClientTable& clients;
    ConsumerOffsets& offsets;
    FirstOffsets& first_offsets;
    QueueReads& reads;
    ParkedRequests& parked_requests;
    store::MessageStore& queues;
    BrokerStats& stats;
    const ReplicaGroup& replicas;
    SharedLimit& parked_limit;  // For the pulls that wait for archived messages.
  };
  explicit PullHandler(Dependencies deps) : deps_(deps) {}

  void Handle(net::ServerRequest request);

 private:
  using Header = proto::PullMessageRequestHeaderView;
  // A pull in progress, with everything needed from its request while it is parked.
  struct PullJob {
    bool from_sdk() const {
      return read.whole_batches && request.command().language == proto::Language::kCpp;
    }

    net::ServerRequest request;
    QueueRead read;
    std::string group;
    bool may_wait = false;
    MonoTime deadline;  // When it stops waiting.
    // The request either carries its own filter (has_inline_filter) or refers to the group's subscription by
    // version (sub_version). is_tag_filter: the filter is a tag expression.
    bool has_inline_filter = false;
    bool is_tag_filter = true;
    int64_t sub_version = 0;
    // The end of the log when a waiting pull was first found to be beyond the end of its queue.
    std::optional<LogOffset> log_end_at_overflow{};
    bool awaited_archive = false;
    bool held = false;  // The last read found only a message that another member wants.
    // read.filter and the members below are refreshed before each read.
    uint64_t topic_change_count = 0;  // ParkedRequests::topic_change_count() before the refresh.
    FilterRef announced_filter{};     // The consumer's last known filter, if the pull is served unfiltered.
    int32_t topic_sys_flag = 0;
    int32_t group_sys_flag = 0;
    // From the group's configuration: the broker to read from, and the one to read from when far behind.
    BrokerId default_broker = kMasterId;
    BrokerId broker_when_slow = 1;
  };
  // Why a pull was rejected. forbidden_type is set for NO_PERMISSION.
  struct Rejection {
    int32_t code = 0;
    std::string remark;
    std::optional<int32_t> forbidden_type;
  };
  static std::optional<Rejection> CheckBroker(const BrokerOptions& options);
  // Checks whether the pull may be served, and sets the filter and flags from the current group and topic
  // configuration. Runs before every read, because the pull may have been parked for a long time.
  std::optional<Rejection> ValidateAndRefresh(PullJob& job) const;
  static std::optional<Rejection> SetFilter(Result<FilterRef> filter, PullJob& job);
  std::optional<Rejection> FindFilter(const proto::SubscriptionGroupConfig& group, PullJob& job) const;
  static void Reject(net::ServerRequest& request, Rejection rejection);
  HoldRef FindHold(const PullJob& job) const;
  void Read(PullJob job);
  void AwaitArchive(PullJob job);
  // Responds with the result of the read, or parks the pull.
  void RespondOrPark(PullJob job, store::QueueSlice slice);
  // Waits for the message at offset `awaited`. Leaves the job unchanged if it cannot be parked.
  Status Park(const std::shared_ptr<PullJob>& job, int64_t awaited);
  // Resumes a parked pull.
  void Wake(PullJob job, ParkedRequests::Reason reason);
  // The response to send if the pull completes now. If `wait` is set, the pull should be parked instead, if
  // allowed.
  struct Decision {
    int32_t code = 0;
    BrokerId suggested_broker = kMasterId;
    bool wait = false;
    std::optional<Duration> wait_max{};
    Status not_parked{};  // Why the pull could not wait.
  };
  Decision DecideResponse(const PullJob& job, const BrokerOptions& options, store::QueueSlice& slice) const;
  void Respond(PullJob job, store::QueueSlice slice, const Decision& decision);
  int64_t BytesBehind(const QueueKey& queue, const store::QueueSlice& slice) const;
  void RespondWithReset(PullJob job, int64_t offset);
  void RespondWithFence(PullJob job, QueueOffset fence);
  MonoTime WaitUntil(const Header& header, const BrokerOptions& options) const;

  // How long a slave holds a pull before redirecting the consumer to the master.
  static constexpr Duration kRedirectDelay = std::chrono::seconds(1);
  Dependencies deps_;
  RequestFilters filters_{deps_.options};
};

}  // namespace orbitmq::broker
