// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/table_follower.h"

#include <utility>

#include "common/base/base64.h"
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::net {
namespace {

namespace copy_state = proto::copy_state;

constexpr Duration kTablePollTimeout = kTablePollHoldMax + std::chrono::seconds(3);
constexpr Duration kTablePollRetryDelay = std::chrono::milliseconds(200);
// A change of the controllers' leader takes less, and is not worth a warning.
constexpr Millis kStaleCopyWarningAge = std::chrono::seconds(10);

}  // namespace

std::string EncryptEntry(const ClusterKey* key, const std::string& value) {
  return key == nullptr || value.empty() ? value : Base64(key->Encrypt(value));
}

proto::TableEntries EncryptEntries(const ClusterKey* key, proto::TableEntries entries) {
  for (auto& [name, value] : entries) value = EncryptEntry(key, value);
  return entries;
}

Result<proto::TableEntries> DecryptEntries(const ClusterKey* key, proto::TableEntries entries) {
  for (auto& [name, value] : entries) {
    if (key == nullptr || value.empty()) continue;
    auto plaintext = key->Decrypt(FromBase64(value).value_or(""));
    if (!plaintext.ok()) return plaintext.status().Annotate("check clusterKeyFile");
    value = *std::move(plaintext);
  }
  return entries;
}

TableFollower::TableFollower(Dependencies deps)
    : deps_(std::move(deps)),
      status_{.id = deps_.id, .revision = deps_.copy.history().head},
      confirmed_at_(deps_.env.clock().Monotonic()) {}

void TableFollower::SetLeader(const Endpoint& leader) {
  leader_ = leader;
  last_response_.clear();
  Poll();
}

void TableFollower::SetMaster(bool master) {
  if (std::exchange(master_, master) != master && leader_) Poll();
}

proto::TableCopyStatus TableFollower::status() const {
  const MutexLock lock(mutex_);
  proto::TableCopyStatus status = status_;
  status.age_millis =
      std::chrono::duration_cast<Millis>(deps_.env.clock().Monotonic() - confirmed_at_).count();
  return status;
}

std::set<std::string> TableFollower::replica_groups() const {
  const MutexLock lock(mutex_);
  std::set<std::string> names;
  for (const std::string_view name : Split(replica_groups_, '\n')) {
    if (!name.empty()) names.emplace(name);
  }
  return names;
}

void TableFollower::Poll() {
  CHECK_ON(deps_.executor);
  retry_.Cancel();
  poll_lifetime_.Renew();
  const proto::RevisionHistory history = deps_.copy.history();
  proto::Command request = proto::MakeRequest(
      proto::RequestCode::kPollClusterTable,
      proto::PollTableRequestHeader{deps_.id, history.head, deps_.server, deps_.broker_name, master_,
                                    deps_.copy.joined(), last_response_, deps_.restored});
  if (last_response_ == copy_state::kUnknown) {
    request.body.emplace_back(
        proto::EncodeBody(proto::ClusterTable{EncryptEntries(deps_.key, deps_.copy.Export()), history}));
  }
  deps_.rpc.Call(*leader_, std::move(request), kTablePollTimeout,
                 poll_lifetime_.GuardOn(deps_.executor,
                                        [this, sent = history.head](const Result<proto::Command>& reply) {
                                          OnResponse(sent, reply);
                                        }));
}

void TableFollower::OnResponse(const proto::Revision& sent, const Result<proto::Command>& reply) {
  const bool unsupported = reply.ok() && reply->code == proto::ResponseCode::kRequestCodeNotSupported;
  Result<std::string> state = std::string(copy_state::kLocal);
  if (!unsupported) state = reply.ok() ? Process(sent, *reply) : reply.status();
  RecordOutcome(state);
  last_response_ = state.ok() ? *state : std::string();
  if (deps_.on_polled) deps_.on_polled(unsupported);
  if (unsupported) return;
  if (state.ok()) return Poll();
  // After a partition, TCP could take minutes to use the old connection again.
  if (reply.status().code() == StatusCode::kUnknown) deps_.rpc.CloseConnection(*leader_);
  retry_ = deps_.executor.PostAt(deps_.env.clock().Monotonic() + kTablePollRetryDelay, [this] { Poll(); });
}

Result<std::string> TableFollower::Process(const proto::Revision& sent, const proto::Command& reply) {
  if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) return rejected;
  const auto header = proto::DecodeHeader<proto::TableStateHeader>(reply);
  if (!header.ok()) return header.status();
  {
    const MutexLock lock(mutex_);
    replica_groups_ = header->replica_groups;
  }
  // A slave's copy also changes when it reads its master's.
  if (header->state != copy_state::kBehind || deps_.copy.history().head != sent) return header->state;
  auto table = proto::DecodeBody<proto::ClusterTable>(reply.JoinedBody().view());
  if (!table.ok()) return table.status();
  if ((master_ || deps_.copy.joined()) && !table->history.Includes(sent))
    return Status(StatusCode::kFailedPrecondition, "the controllers sent a table that is not newer");
  auto entries = DecryptEntries(deps_.key, std::move(table->entries));
  if (!entries.ok()) return entries.status();
  table->entries = *std::move(entries);
  if (Status imported = deps_.copy.Import(*table); !imported.ok()) return imported;
  deps_.env.log().Info("copied a table from the controllers", {{"cluster", deps_.id.cluster},
                                                               {"table", deps_.id.table},
                                                               {"revision", table->history.head.ToString()}});
  return std::string(copy_state::kCurrent);
}

void TableFollower::RecordOutcome(const Result<std::string>& state) {
  const proto::Revision revision = deps_.copy.history().head;
  {
    const MutexLock lock(mutex_);
    status_.revision = revision;
    status_.problem = state.status().text();
    if (state.ok()) status_.state = *state;
    if (state.ok() && *state == copy_state::kCurrent) confirmed_at_ = deps_.env.clock().Monotonic();
  }
  const int64_t age_millis = status().age_millis;
  const bool warn = state.ok() ? *state == copy_state::kConflict : age_millis > kStaleCopyWarningAge.count();
  if (!warn || !warning_throttle_.Allows(deps_.env.clock())) return;
  deps_.env.log().Warn("cannot update a table from the controllers; using the last copy, if any",
                       {{"cluster", deps_.id.cluster},
                        {"table", deps_.id.table},
                        {"age_ms", age_millis},
                        {"error", state.ok() ? "the two conflict; choose one with mqadmin reconcileAccess"
                                             : state.status().text()}});
}

void AddTableCopyMetrics(const proto::TableCopies& tables, Exposition& scrape, const MetricLabels& node) {
  scrape.Family(
      "rocketmq_cluster_table_age_seconds", Exposition::Type::kGauge,
      "Time since the controllers last confirmed this server's copy of a cluster's users or quotas, or "
      "since the server started if they have not.");
  for (const proto::TableCopyStatus& copy : tables.copies) {
    if (copy.state == copy_state::kLocal) continue;
    MetricLabels labels = node.empty() ? MetricLabels{{"cluster", copy.id.cluster}} : node;
    labels.emplace_back("table", copy.id.table);
    scrape.Sample(labels, copy.age_millis / 1000);
  }
}

}  // namespace orbitmq::net
