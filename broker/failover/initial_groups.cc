// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/initial_groups.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kGroupFetchTimeout = std::chrono::seconds(3);
constexpr Duration kGroupFetchRetryDelay = std::chrono::milliseconds(250);

struct GroupSources {
  std::vector<Endpoint> masters;
  std::vector<Endpoint> slaves;  // One of each replica group that has no master.
  Status lost;                   // Names a replica group that has no broker left.
};

GroupSources FindGroupSources(const proto::ClusterInfo& cluster, const BrokerIdentity& self) {
  GroupSources sources;
  for (const auto& [name, group] : cluster.broker_addr_table) {
    if (group.cluster != self.cluster || name == self.name || group.broker_addrs.empty()) continue;
    const auto& [id, address] = *group.broker_addrs.begin();
    if (const auto endpoint = ParseEndpoint(address); endpoint.ok())
      (id == kMasterId ? sources.masters : sources.slaves).push_back(*endpoint);
  }
  if (!cluster.lost_broker_table) return sources;
  for (const auto& [name, group] : *cluster.lost_broker_table) {
    if (group.cluster == self.cluster && name != self.name)
      sources.lost = Status(StatusCode::kUnavailable, StrCat("replica group ", Printable(name), " is down"));
  }
  return sources;
}

Status AddMissingSettings(const net::GroupSettings& settings, GroupTable& groups) {
  const std::string& name = settings.config.group_name;
  Status status = groups.Find(name) == nullptr ? groups.Update(settings.config) : Status();
  for (const std::string& topic : settings.forbidden_topics) {
    if (status.ok()) status = groups.SetReadable(name, topic, false);
  }
  for (const auto& [topic, mode] : settings.modes) {
    if (status.ok() && !groups.modes().Find(topic, name)) status = groups.SetMode(mode);
  }
  return status;
}

}  // namespace

void InitialGroups::Begin(Task on_attempt) {
  CHECK_ON(deps_.loop);
  term_lifetime_.Renew();
  pending_ = !context_.nameservers.endpoints().empty() && NeedsCopy();
  if (!pending_) return on_attempt();
  Spawn(deps_.loop, term_lifetime_.token(), Run(std::move(on_attempt)));
}

bool InitialGroups::NeedsCopy() const {
  if (groups_.Find(kCopyMarker) != nullptr) return true;
  const auto row =
      std::ranges::find_if(deps_.tables, [this](const TableRow& r) { return &r.table == &groups_; });
  const auto changes = deps_.store.Range({std::string(names::kMetadataTopic), *row->log_queue});
  if (changes && changes->max.value > 0) return false;
  // A replica group that ran without controllers has no changes in its log.
  const auto built_in = [](const GroupRef& group) { return IsPredefinedGroup(group->group_name); };
  return std::ranges::all_of(groups_.List(), built_in) &&
         std::ranges::all_of(deps_.store.Topics(), [](const auto& topic) { return IsSystemTopic(*topic); });
}

Async<Done> InitialGroups::Run(Task on_attempt) {
  const Clock& clock = deps_.env.clock();
  MonoTime deadline = kNever;  // Starts with a NameServer's response; registering is impossible before that.
  net::GroupSettingsTable table;
  Status complete;
  while (leads()) {
    const Result<proto::ClusterInfo> cluster = co_await Await<proto::ClusterInfo>(
        [&](auto done) { context_.resolver.FetchCluster(kGroupFetchTimeout, std::move(done)); });
    if (cluster.ok()) {
      deadline = std::min<MonoTime>(deadline, clock.Monotonic() + kSourceWaitMax);
      Async<Done> fetch = Fetch(*cluster, table);
      const Result<Done> fetched = co_await fetch;
      complete = fetched.status();
    } else {
      complete = cluster.status();
    }
    if (complete.ok() || clock.Monotonic() >= deadline || !leads()) break;
    if (failure_throttle_.Allows(clock)) {
      deps_.env.log().Warn("cannot read the cluster's consumer groups; retrying before this master registers",
                           {{"error", complete.ToString()}});
    }
    on_attempt();
    (void)co_await SleepUntil(deps_.loop, clock.Monotonic() + kGroupFetchRetryDelay);
  }
  if (!leads()) co_return Done{};
  const Result<Done> installed = co_await RunOn(deps_.worker, [&] {
    // Roles change on the worker too, so the table cannot start to follow during this task.
    if (deps_.options.Get()->broker_role == BrokerRole::kSlave) return Status();
    const Status status = Install(table);
    if (groups_.Find(kCopyMarker) != nullptr) groups_.Delete(kCopyMarker);
    return status.ok() ? complete : status;
  });
  if (!installed.ok()) {
    deps_.env.log().Warn("this replica group may lack consumer groups; mqadmin extendTopics copies them",
                         {{"error", installed.status().ToString()}});
  }
  // The groups must precede the first message in the log. MetadataLog retries after an error.
  (void)co_await Await<Done>([&](auto done) { metadata_.WhenWritten(std::move(done)); });
  pending_ = false;
  if (leads()) on_attempt();
  co_return Done{};
}

Async<Done> InitialGroups::Fetch(proto::ClusterInfo cluster, net::GroupSettingsTable& merged) {
  const GroupSources sources = FindGroupSources(cluster, deps_.identity);
  std::vector<Endpoint> brokers = sources.masters;
  brokers.insert(brokers.end(), sources.slaves.begin(), sources.slaves.end());
  merged.clear();
  Status failure = sources.lost;
  for (size_t i = 0; i < brokers.size(); ++i) {
    // A slave may be stale, so it is the last resort. Waiting for its master instead would deadlock replica
    // groups that start together.
    if (i == sources.masters.size() && !merged.empty()) break;
    const Result<net::GroupSettingsTable> table = co_await Await<net::GroupSettingsTable>([&](auto done) {
      net::ScaleOutStub(*context_.rpc).GetGroupSettings(brokers[i], kGroupFetchTimeout, std::move(done));
    });
    if (table.ok()) {
      net::MergeGroupSettings(*table, merged);
    } else {
      failure = table.status().Annotate(brokers[i].ToString());
    }
  }
  co_return ToResult(failure);
}

Status InitialGroups::Install(const net::GroupSettingsTable& table) {
  CHECK_ON(deps_.worker);
  if (table.empty()) return {};
  Status first_error = groups_.Update({.group_name = std::string(kCopyMarker)});
  for (const auto& [name, settings] : table) {
    const Status added = AddMissingSettings(settings, groups_);
    if (!added.ok() && first_error.ok()) first_error = added.Annotate(Printable(name));
  }
  if (first_error.ok())
    deps_.env.log().Info("copied the cluster's consumer groups", {{"groups", uint64_t{table.size()}}});
  return first_error;
}

}  // namespace orbitmq::broker
