// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/broker_admin.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "broker/admin/ha_admin.h"
#include "broker/admin/retention_info.h"
#include "broker/clients/filter_hold.h"
#include "broker/config/advertised_address.h"
#include "broker/config/attributes.h"
#include "broker/config/level_defaults.h"
#include "broker/replication/second_copy.h"
#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/config/config_file.h"
#include "common/message/names.h"
#include "remoting/access/security_warnings.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/broker_inspection.h"
#include "remoting/protocol/bodies/cluster/unsaved_config.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "remoting/protocol/json/json.h"
#include "remoting/rpc/limits_reply.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/unsaved_config_reply.h"
#include "remoting/stubs/stub_call.h"
#include "store/api/archive.h"
#include "store/api/self_repair.h"
#include "store/api/store_files.h"
#include "store/log/tail_backup.h"

namespace orbitmq::broker {

using proto::ResponseCode;

namespace {

// Apache rejects updates to these keys (configBlackList).
constexpr std::string_view kForbiddenKeys[] = {"brokerConfigPath", "rocketmqHome", "configBlackList"};

// Formats a size such as "1.5 GiB", like Apache's humanReadableByteCount(bytes, false).
std::string HumanBytes(uint64_t bytes) {
  if (bytes < 1024) return StrCat(bytes, " B");
  constexpr std::string_view kUnits = "KMGTPE";
  double value = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  while (value >= 1024 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  char text[32];
  std::snprintf(text, sizeof(text), "%.1f %ciB", value, kUnits[unit]);
  return text;
}

bool Contains(const std::vector<std::string>& keys, std::string_view key) {
  return std::find(keys.begin(), keys.end(), key) != keys.end();
}

bool SetsRole(const ConfigEntry& entry) { return entry.key == "brokerRole" || entry.key == "brokerId"; }

bool RemovesLastSlave(const ConfigEntry& entry) { return entry.key == "totalReplicas" && entry.value == "1"; }

// Whether the log identified by discardedLogEnd has been discarded: this slave's own log or, on a master,
// that of a slave that is now replicating.
bool DivergedLogDiscarded(const HaStatus& status) {
  if (!status.master) return status.slave.overlap_matches || status.slave.discarded_end.value > 0;
  return std::any_of(status.replicas.begin(), status.replicas.end(),
                     [](const HaReplica& slave) { return slave.ack_required && slave.acked.value > 0; });
}

std::string FormatUptime(Millis up) {
  const int64_t seconds = up.count() / 1000;
  return StrCat("[ ", seconds / 86400, " days, ", seconds / 3600 % 24, " hours, ", seconds / 60 % 60,
                " minutes, ", seconds % 60, " seconds ]");
}

}  // namespace

OptionFiles OptionFilesOf(const BrokerOptions& options) {
  return {options.config_file, store::PathOf(options.store_path_root_dir, store::StoreFile::kChangedOptions)};
}

bool BrokerAdmin::AdmitUpdate(net::ServerRequest& request, std::span<const ConfigEntry> entries) {
  const auto reject = [&request](int32_t code, std::string remark) {
    ReplyError(request, code, std::move(remark));
    return false;
  };
  for (const ConfigEntry& entry : entries) {
    if (std::ranges::count(kForbiddenKeys, entry.key) > 0)
      return reject(ResponseCode::kNoPermission, StrCat("Can not update config in black list: ", entry.key));
  }
  if (deps_.role.operator_change_pending()) {
    return reject(ResponseCode::kSystemBusy,
                  "nothing was changed: a role change is in progress; retry when it has finished");
  }
  if (deps_.options.Get()->enable_controller_mode && std::ranges::any_of(entries, SetsRole)) {
    return reject(
        ResponseCode::kSystemError,
        "nothing was changed: this broker's role is managed by the controllers; use mqadmin electMaster");
  }
  if ((request.command().flag & proto::kFlagForwarded) != 0 && deps_.retention.follower())
    return reject(ResponseCode::kSystemBusy, "this broker is not the master");
  return true;
}

ConfigReport BrokerAdmin::ApplyUpdate(const net::ServerRequest& request, std::vector<ConfigEntry>& entries,
                                      BrokerOptions& options) const {
  const auto error = [](std::string_view text) {
    ConfigReport failed;
    failed.errors.emplace_back(text);
    return failed;
  };
  const std::string previous_nameservers = options.namesrv_addr;
  const auto moved = Readvertise(deps_.identity, entries, options);
  if (!moved.ok()) return error(moved.status().text());
  ConfigReport report = ApplyConfig(BindBrokerOptions(options), entries, ApplyMode::kReload);
  if (!report.errors.empty()) return report;
  if (Status resolved = ResolveNameservers(options); !resolved.ok()) return error(resolved.text());
  // The broker could not serve such a peer, and would refuse its next start.
  if (Status allowed = net::CheckExposure(ExposureOf(options)); !allowed.ok())
    return error(StrCat(allowed.text(), " in its configuration, and restart it"));
  const bool other_nameservers = options.namesrv_addr != previous_nameservers;
  if (other_nameservers && options.namesrv_addr.empty())
    return error("namesrvAddr: cannot become empty while running; name a NameServer");
  // The servers at these addresses receive requests that are signed with the cluster key or a password.
  if ((other_nameservers || !moved->empty()) && options.access.enforced() && request.principal() != nullptr &&
      !request.principal()->is_super_user())
    return error("only a super user may change namesrvAddr, brokerIP1 or listenPort");
  // Replicas and controllers know a broker by the address with which it started.
  if (!options.readvertised_address.empty() && options.broker_role == BrokerRole::kSlave && moved->empty())
    return error("brokerRole: brokerIP1 or listenPort has changed, so restart the broker with the new role");
  if (moved->empty()) return report;
  if (ExpectsSlaves(options) || InSyncReplicas(options) > 1 || options.broker_role == BrokerRole::kSlave ||
      deps_.role_view.state() == RoleView::State::kSlave || options.total_replicas > 1 ||
      !deps_.ha.status().replicas.empty()) {
    return error(
        StrCat(moved->front(),
               ": cannot change while running with replicas or controllers; restart with the new value"));
  }
  report.changed.insert(report.changed.end(), moved->begin(), moved->end());
  report.warnings.push_back(StrCat("effective only until restart: the broker advertises ",
                                   options.readvertised_address, ", and listens where it did before"));
  return report;
}

void BrokerAdmin::UpdateConfig(net::ServerRequest request) {
  auto entries = ParseProperties(request.command().body, "UPDATE_BROKER_CONFIG");
  if (!entries.ok()) return ReplyBadRequest(request, entries.status());
  if (!AdmitUpdate(request, *entries)) return;
  deps_.retention.TakeEffect();
  const auto before = deps_.options.Get();
  if (deps_.retention.OnlyWithdraw(*entries)) {
    ChangeRetention(*entries);
    return ShareRetention(std::move(request), *entries, {}, Reason::kNone);
  }
  BrokerOptions options = WithLevelDefaults(*before);
  const ConfigReport report = ApplyUpdate(request, *entries, options);
  if (Status applied = report.status(); !applied.ok()) return ReplyBadRequest(request, applied);
  // Apache's mqadmin sends one key at a time, so brokerId is missing. A master's ID is always 0.
  if (options.broker_role != before->broker_role && options.broker_role != BrokerRole::kSlave &&
      !Contains(report.changed, "brokerId")) {
    options.broker_id = kMasterId;
    entries->push_back({"brokerId", StrCat(kMasterId), "brokerRole"});
  }
  if (Status consistent = CheckReplication(options); !consistent.ok())
    return ReplyBadRequest(request, consistent);
  auto retention_rules = ToRetentionRules(options);
  if (!retention_rules.ok()) return ReplyBadRequest(request, retention_rules.status());
  // Apply brokerRole and brokerId last. They are written to the file only after the role change succeeds.
  RoleChangeRequest role{options.broker_role, options.broker_id, {}, {}};
  options.broker_role = before->broker_role;
  options.broker_id = before->broker_id;
  const bool role_changes = role.role != before->broker_role || role.id != before->broker_id;
  const bool removes_slave = std::ranges::any_of(*entries, RemovesLastSlave);
  // The removal is saved elsewhere, so it must not need a configuration file.
  if (options.total_replicas == before->total_replicas) std::erase_if(*entries, RemovesLastSlave);
  std::vector<ConfigEntry> shared;
  std::vector<ConfigEntry> local;
  for (const ConfigEntry& entry : *entries)
    (SetsRole(entry) ? role.entries : deps_.retention.Covers(entry.key) ? shared : local).push_back(entry);
  for (const std::string& warning : report.warnings) StrAppend(role.remark, warning, "; ");
  if (Status written = local.empty() ? Status() : WriteConfigFile(local, role.remark); !written.ok()) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("nothing was changed: ", options.config_file, ": ", written.text()));
  }
  if (!shared.empty()) ChangeRetention(shared);
  if (!report.changed.empty() || options.written != before->written) {
    deps_.store.replication().SetAckPolicy(ToAckPolicy(options));
    deps_.store.SetRetentionRules(*std::move(retention_rules));
    deps_.limits.Reload(options.limits);
    deps_.options.Set(std::move(options));
    ++version_.counter;
    version_.timestamp = deps_.env.clock().WallMillis();
    deps_.env.log().Info("configuration changed", {{"keys", Join(report.changed, ",")},
                                                   {"peer", request.peer()->remote().ToString()}});
    if (Contains(report.changed, "brokerPermission")) deps_.topics.RaiseVersion();
    if (deps_.on_reload) deps_.on_reload();
  }
  if (removes_slave)
    ForgetSecondCopy({deps_.env, deps_.options, deps_.store}, deps_.ha.status(), role.remark);
  if (role_changes) return ChangeRole(std::move(request), std::move(role), report.warning_reason);
  if (shared.empty()) return ReplyOk(request, std::move(role.remark), report.warning_reason);
  ShareRetention(std::move(request), shared, std::move(role.remark), report.warning_reason);
}

void BrokerAdmin::ChangeRetention(std::span<const ConfigEntry> entries) {
  if (shared_retention_raises_.load() == retention_raises_) shared_options_ = deps_.options.Get();
  deps_.retention.Change(entries);
}

// A failover that undoes a longer retention loses messages, so such a change fails unless it is replicated. A
// shorter one must succeed regardless, because it is the remedy for full disks.
void BrokerAdmin::ShareRetention(net::ServerRequest request, std::span<const ConfigEntry> entries,
                                 std::string remark, Reason warning) {
  const bool required = RetainsMore(*deps_.options.Get(), *shared_options_);
  if (required) ++retention_raises_;
  auto reply = [this, required, warning, raises = retention_raises_, text = std::move(remark),
                waiting = std::move(request)](const Result<Done>& shared) mutable {
    if (shared.ok()) {
      shared_retention_raises_.store(raises);
      return ReplyOk(waiting, std::move(text), warning);
    }
    StrAppend(text,
              "the change is in effect on this broker, but a failover may undo it; repeat it when the "
              "replicas are in sync: ",
              shared.status().text());
    if (required) return ReplyError(waiting, ResponseCode::kSystemError, std::move(text));
    ReplyOk(waiting, std::move(text), warning);
  };
  if (deps_.retention.follower()) return ForwardToMaster(entries, std::move(reply));
  if (!required) return reply(Done{});
  if (deps_.ack_gate == nullptr) return deps_.retention.Flush(std::move(reply));
  deps_.ack_gate->Barrier(std::move(reply));
}

void BrokerAdmin::ForwardToMaster(std::span<const ConfigEntry> entries, Completion<Done> done) {
  constexpr Duration kTimeout = std::chrono::milliseconds(2500);  // Shorter than the timeout of the tools.
  const auto master = ParseEndpoint(deps_.replicas.Get()->master);
  if (!master.ok()) return done(Status(StatusCode::kUnavailable, "the group has no master"));
  proto::Command update =
      net::BareRequest(proto::RequestCode::kUpdateBrokerConfig, EditProperties("", entries));
  update.flag |= proto::kFlagForwarded;
  net::Invoke<Done>(deps_.rpc, *master, std::move(update), kTimeout, std::move(done));
}

void BrokerAdmin::GetRetentionTable(net::ServerRequest request) {
  ReplyBody(request, deps_.retention.Snapshot());
}

Status BrokerAdmin::WriteConfigFile(std::span<const ConfigEntry> entries, std::string& remark) {
  BrokerOptions options = *deps_.options.Get();
  const std::string& file = options.config_file;
  deps_.option_changes.Record(BindBrokerOptions(options), entries);
  if (file.empty()) {
    remark = StrCat(remark, "effective only until restart: the broker was started without -c");
    return {};
  }
  Status written =
      WriteChangedOptions(deps_.env.files(), OptionFilesOf(options), BindBrokerOptions(options), entries);
  if (written.code() != StatusCode::kPermissionDenied) return written;
  remark = StrCat(remark, "effective only until restart, unless you add it to ", file,
                  ", which this broker cannot write: ", written.text());
  return {};
}

void BrokerAdmin::ChangeRole(net::ServerRequest request, RoleChangeRequest change, Reason warning) {
  const BrokerRole role = change.role;
  const int64_t id = change.id;
  deps_.role.ChangeRole(role, id,
                        [this, warning, change = std::move(change),
                         request = std::move(request)](const Result<Done>& changed) mutable {
                          if (!changed.ok()) {
                            return ReplyError(request, ResponseCode::kSystemError,
                                              StrCat("the role was not changed: ", changed.status().text()),
                                              changed.status().reason());
                          }
                          if (Status written = WriteConfigFile(change.entries, change.remark);
                              !written.ok()) {
                            return ReplyError(request, ResponseCode::kSystemError,
                                              StrCat("the role was changed, but the configuration file was "
                                                     "not updated, so a restart will restore the old role: ",
                                                     written.text()));
                          }
                          ReplyOk(request, std::move(change.remark), warning);
                        });
}

void BrokerAdmin::ClearDiscardedLogEnd() {
  if (deps_.options.Get()->discarded_log_end == 0) return;
  if (deps_.role.operator_change_pending() || !DivergedLogDiscarded(deps_.ha.status())) return;
  BrokerOptions options = *deps_.options.Get();
  const ConfigEntry entry{"discardedLogEnd", "0", "discardedLogEnd"};
  std::string remark;
  const Status written = WriteConfigFile({&entry, 1}, remark);
  deps_.env.log().Info(
      "the diverged log has been discarded; resetting discardedLogEnd to 0",
      {{"previous", options.discarded_log_end}, {"file", written.ok() ? remark : written.ToString()}});
  options.discarded_log_end = 0;
  deps_.options.Set(std::move(options));
}

void BrokerAdmin::GetConfig(net::ServerRequest request) {
  BrokerOptions options = WithLevelDefaults(*deps_.options.Get());
  options.min_in_sync_replicas = MinInSyncReplicas(options);
  const proto::GetBrokerConfigResponseHeader header{.version = proto::EncodeBody(version_)};
  // Omit the TLS options and most access options, which reveal the location of keys. mqadmin doctor and
  // explainAccess need the rest.
  const auto& access = options.access;
  std::string more = StrCat(
      "authenticationEnabled=", access.authentication_enabled, "\naccessControlDryRun=", access.dry_run,
      "\nauthorizationEnabled=", access.authorizes(),
      "\nauthenticationWhitelist=", access.authentication_whitelist,
      "\nauthorizationWhitelist=", access.authorization_whitelist, "\n", net::RenderPlaintextClients(access));
  more += RenderSetting(proto::kWrittenOptionsKey,
                        Join(std::vector(options.written.begin(), options.written.end()), ","));
  for (const auto& [key, value] : deps_.retention.Overridden())
    more += RenderSetting(StrCat(key, proto::kConfiguredSuffix), value);
  ReplyHeader(
      request, header,
      RenderProperties({BrokerOptionTable().Bind(options), net::MetricsOptionTable().Bind(options.metrics),
                        LimitOptionTable(LimitScope::kBroker).Bind(options.limits)}) +
          more + net::RenderSecurityWarnings(deps_.env, {access, options.tls, options.config_file}));
}

void BrokerAdmin::GetUnsavedConfig(net::ServerRequest request) {
  BrokerOptions running = *deps_.options.Get();
  // A restart keeps the replica group's values, whatever the configuration has.
  for (const auto& [key, value] : deps_.retention.Overridden()) deps_.option_changes.Forget(key);
  BrokerOptions restart;
  restart.embedded_namesrv_addr = running.embedded_namesrv_addr;
  // An error does not matter here: the defaults of reloadable options are resolved first.
  const auto resolve = [&] { (void)ResolveDefaults(deps_.env.identity(), restart); };
  request.Reply(net::UnsavedConfigResponse(
      deps_.env.files(), deps_.option_changes,
      {OptionFilesOf(running), BindBrokerOptions(running), BindBrokerOptions(restart), resolve}));
}

void BrokerAdmin::DescribeConfig(net::ServerRequest request) {
  const auto running = deps_.options.Get();
  BrokerOptions defaults;
  defaults.bind_address = net::DefaultBindAddress(ExposureOf(*running));
  // Defaults that depend on the machine would otherwise look like changes.
  defaults.machine_memory_bytes = running->machine_memory_bytes;
  defaults.processor_count = running->processor_count;
  (void)ResolveDefaults(deps_.env.identity(), defaults);
  proto::OptionDescriptionList body;
  for (const OptionBinding& binding : BindBrokerOptions(defaults)) {
    for (const OptionSpec& spec : binding.rows->options) {
      body.options.push_back({.default_value = RenderOption(spec, binding.object),
                              .description = std::string(spec.doc),
                              .name = std::string(spec.name),
                              .reloadable = spec.reload == Reload::kYes});
    }
  }
  ReplyBody(request, proto::EncodeBody(body));
}

void BrokerAdmin::AddIdentity(Table& table) const {
  const WallTime now = deps_.env.clock().Wall();
  table["bootTimestamp"] = StrCat(ToEpochMillis(deps_.boot_time));
  table["runtime"] = FormatUptime(now - deps_.boot_time);
  // Also true for an acting master.
  table["brokerActive"] = deps_.services.active() ? "true" : "false";
  table["brokerVersionDesc"] = "V5_5_0";
  table["brokerVersion"] = StrCat(proto::kProtocolVersion);
  table["startAcceptSendRequestTimeStamp"] =
      StrCat(deps_.options.Get()->start_accept_send_request_time_stamp);
}

void BrokerAdmin::AddTraffic(Table& table) const {
  using Rate = BrokerStats::Rate;
  const BrokerStats::Totals totals = deps_.stats.totals();
  table["msgPutTotalYesterdayMorning"] = StrCat(totals.put_at_yesterday_start);
  table["msgPutTotalTodayMorning"] = StrCat(totals.put_at_today_start);
  table["msgPutTotalTodayNow"] = StrCat(totals.put);
  table["msgGetTotalYesterdayMorning"] = StrCat(totals.delivered_at_yesterday_start);
  table["msgGetTotalTodayMorning"] = StrCat(totals.delivered_at_today_start);
  table["msgGetTotalTodayNow"] = StrCat(totals.delivered);
  table["putTps"] = deps_.stats.RateText(Rate::kPut);
  table["getFoundTps"] = deps_.stats.RateText(Rate::kGetFound);
  table["getMissTps"] = deps_.stats.RateText(Rate::kGetMiss);
  table["getTotalTps"] = deps_.stats.RateText(Rate::kGetTotal);
  table["getTransferredTps"] = deps_.stats.RateText(Rate::kTransferred);
  table["getTransferedTps"] = table["getTransferredTps"];  // The name that 4.x tools read.
  table["putMessageEntireTimeMax"] = StrCat(totals.put_ms_max);
  table["putMessageTimesTotal"] = StrCat(totals.put);
  table["putMessageFailedTimes"] = StrCat(totals.put_failed);
  table["putMessageSizeTotal"] = StrCat(totals.put_bytes);
  table["putMessageAverageSize"] = proto::FormatJavaDouble(
      totals.put == 0 ? 0.0 : static_cast<double>(totals.put_bytes) / static_cast<double>(totals.put));
  table["putMessageDistributeTime"] = "";
  char text[32];
  std::snprintf(text, sizeof(text), "%.2f", deps_.stats.RecentPutMillis(0.99));
  table["putLatency99"] = text;
  std::snprintf(text, sizeof(text), "%.2f", deps_.stats.RecentPutMillis(0.999));
  table["putLatency999"] = text;
  table["getMessageEntireTimeMax"] = "0";
  // OrbitMQ has no such thread pools, but tools expect these keys.
  for (const char* queue : {"send", "pull", "litePull", "query", "ack"}) {
    table[StrCat(queue, "ThreadPoolQueueSize")] = "0";
    table[StrCat(queue, "ThreadPoolQueueCapacity")] = "10000";
    table[StrCat(queue, "ThreadPoolQueueHeadWaitTimeMills")] = "0";
  }
  table["EndTransactionQueueSize"] = "0";
  table["EndTransactionThreadPoolQueueCapacity"] = "0";
}

void BrokerAdmin::AddMostWrittenTopics(Table& table) const {
  constexpr size_t kShownMax = 3;
  for (const auto& [topic, bytes] : deps_.stats.MostWrittenTopics(kShownMax)) {
    std::string& text = table["mostWrittenTopics"];
    StrAppend(text, text.empty() ? "" : ", ", topic, " (", HumanBytes(static_cast<uint64_t>(bytes)), ")");
  }
}

// OrbitMQ extensions: whether the store can be written and read, and the results of startup recovery.
void BrokerAdmin::AddStoreHealth(Table& table) const {
  const Status writable = deps_.store.writable();
  table["storeWritable"] = writable.ok() ? "true" : "false";
  table["storeWriteRejection"] = writable.ok() ? std::string() : std::string(writable.text());
  table["storeWriteRejectionReason"] = ReasonName(writable.reason());
  if (const Status readable = deps_.store.readable(); !readable.ok())
    table["storeReadFailure"] = readable.text();
  table.merge(RetentionInfo(*deps_.options.Get(), deps_.store));
  const store::RepairSummaries repairs = deps_.store.self_repair().summaries();
  for (size_t i = 0; i < repairs.size(); ++i) {
    const auto age =
        std::chrono::duration_cast<std::chrono::minutes>(deps_.env.clock().Wall() - repairs[i].last_time);
    if (repairs[i].count == 0 || age > std::chrono::hours(24)) continue;
    table[StrCat("recentRepair_", store::kRepairKindNames[i])] =
        StrCat(repairs[i].last_detail, " (", age.count(), " min ago; ", repairs[i].count, " in total)");
  }
  const store::RecoveryReport& recovery = deps_.store.recovery();
  table["recoveryExit"] = recovery.clean_shutdown ? "clean" : "crash";
  table["recoveryEndsFrom"] =
      recovery.bounds_source == store::BoundsSource::kCheckpoint ? "checkpoint" : "files";
  table["recoveryLogEnd"] = StrCat(recovery.log_end.value);
  table["recoveryTruncatedBytes"] = StrCat(recovery.truncated_bytes);
  table["recoveryTruncationReason"] = recovery.truncation_reason;
  table["recoveryRecordsScanned"] = StrCat(recovery.records_scanned);
  table["recoveryMillis"] = StrCat(std::chrono::duration_cast<Millis>(recovery.took).count());
  table["recoveryOffsetsLowered"] = StrCat(deps_.offsets_lowered);
  grpc_warnings_.AddRuntimeInfo(table);
  table.merge(HoldRuntimeInfo(deps_.clients, deps_.groups));
  // Report the first few duplicate client IDs, if there are any.
  constexpr size_t kDuplicatesShownMax = 10;
  std::vector<ClientTable::DuplicateId> duplicates = deps_.clients.FindDuplicateIds();
  if (duplicates.empty()) return;
  const size_t count = duplicates.size();
  duplicates.resize(std::min(count, kDuplicatesShownMax));
  std::string& text = table["equalClientIds"];
  for (const ClientTable::DuplicateId& pair : duplicates) {
    StrAppend(text, text.empty() ? "" : "; ", pair.group, ": ", Printable(pair.client_id), " at ",
              pair.address.ToString(), " and ", pair.other_address.ToString());
  }
  if (count > duplicates.size()) StrAppend(text, "; and ", count - duplicates.size(), " more");
}

void BrokerAdmin::ReportGrpcUse(net::ServerRequest request) {
  const auto report = HeaderOrReply<proto::ReportGrpcUseRequestHeader>(request);
  if (!report) return;
  Status valid = CheckTopicName(report->topic);
  if (valid.ok() && !report->consumer_group.empty()) valid = CheckGroupName(report->consumer_group);
  if (!valid.ok()) return net::ReplyBadRequest(request, valid);
  const TopicRef topic = deps_.topics.Find(report->topic);
  const bool shared = topic != nullptr && NamespaceOf(topic->config.attributes) == kAllNamespaces;
  if (!shared || report->oversized_id) grpc_warnings_.Record(*report);
  ReplyOk(request);
}

// OrbitMQ extensions: replication state.
void BrokerAdmin::AddReplication(Table& table) const {
  table.merge(ReplicationInfo(deps_.ha.status()));
  if (deps_.role_view.isolated()) table["haIsolated"] = "true";
  for (const store::TailBackup& backup :
       store::ListTailBackups(deps_.env.files(), deps_.options.Get()->store_path_root_dir)) {
    table[StrCat("haTailBackup_", backup.begin.value)] = backup.directory;
  }
}

void BrokerAdmin::AddStore(Table& table) const {
  const auto options = deps_.options.Get();
  const store::Watermarks watermarks = deps_.store.watermarks();
  const store::MessageStore::Stats stats = deps_.store.stats();
  const auto earliest = deps_.store.EarliestStoreTime();
  table["commitLogMinOffset"] = StrCat(watermarks.min.value);
  table["commitLogMaxOffset"] = StrCat(watermarks.appended.value);
  AddStoreHealth(table);
  table["dispatchBehindBytes"] = StrCat(stats.dispatch_behind_bytes);
  table["dispatchMaxBuffer"] = "0";
  table["pageCacheLockTimeMills"] = "0";
  table["earliestMessageTimeStamp"] = StrCat(earliest ? ToEpochMillis(*earliest) : -1);
  table["remainTransientStoreBufferNumbs"] = "2147483647";
  table["remainHowManyDataToFlush"] =
      HumanBytes(static_cast<uint64_t>(watermarks.appended - watermarks.flushed));
  const std::string ratio = proto::FormatJavaDouble(stats.disk_used_ratio);
  table["commitLogDiskRatio"] = ratio;
  table["consumeQueueDiskRatio"] = proto::FormatJavaDouble(stats.root_disk_used_ratio);
  table[StrCat("commitLogDiskRatio_", CommitLogDirectory(*options))] = ratio;
  table["diskLimitedRatio"] = proto::FormatJavaDouble(stats.disk_limited_ratio);
  // Only doctor needs this, for a disk that is filling up, and it takes a scan of all statistics.
  if (stats.disk_limited_ratio >= limits::kDiskFillingRatio || !deps_.store.writable().ok())
    AddMostWrittenTopics(table);
  if (auto space = deps_.env.files().Space(options->store_path_root_dir); space.ok()) {
    table["commitLogDirCapacity"] =
        StrCat("Total : ", HumanBytes(space->total_bytes), ", Free : ", HumanBytes(space->free_bytes), ".");
  }
  table.merge(deps_.services.RuntimeInfo());
}

void BrokerAdmin::RuntimeInfo(net::ServerRequest request) {
  proto::KVTable body;
  AddIdentity(body.table);
  AddTraffic(body.table);
  AddStore(body.table);
  AddReplication(body.table);
  ReplyBody(request, proto::EncodeBody(body));
}

void BrokerAdmin::GetLimits(net::ServerRequest request) {
  request.Reply(net::LimitsResponse(deps_.limits, request.command()));
}

// The user need not exist: what they hold outlives their deletion.
void BrokerAdmin::ReleaseUserLimits(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::LimitsRequestHeader>(request);
  if (!header) return;
  const std::string user = header->username.value_or("");
  if (user.empty()) return ReplyBadRequest(request, {StatusCode::kInvalidArgument, "username is missing"});
  if (user == request.holder().user) {
    return ReplyBadRequest(request,
                           {StatusCode::kInvalidArgument,
                            "this would close the requester's own connection; use another super user"});
  }
  deps_.limits.Release(user);
  ReplyOk(request);
}

void BrokerAdmin::ViewStats(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::ViewBrokerStatsDataRequestHeader>(request);
  if (!header) return;
  const auto data = deps_.stats.FindNamedStats(header->stats_name, header->stats_key);
  if (!data) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("The stats <", header->stats_name, "> <", header->stats_key, "> not exist"));
  }
  ReplyBody(request, proto::EncodeBody(*data));
}

void BrokerAdmin::QueryConsumeQueue(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::QueryConsumeQueueRequestHeader>(request);
  if (!header) return;
  const QueueKey queue{header->topic, header->queue_id};
  const auto range = deps_.store.Range(queue);
  if (!range) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat(header->queue_id, "@", header->topic, " is not exist!"));
  }
  proto::QueryConsumeQueueResponseBody body;
  body.min_queue_index = range->min.value;
  body.max_queue_index = range->max.value;
  const GroupView view = deps_.clients.View(header->consumer_group, header->topic);
  if (view.subscription != nullptr) {
    body.subscription_data = view.subscription->data;
    body.subscription_data->sub_version = view.sub_version;
    body.filter_data = "null";  // Apache reports its Bloom filter here; OrbitMQ has none.
  } else if (!header->consumer_group.empty()) {
    body.filter_data = StrCat(header->consumer_group, "@", header->topic, " is not online!");
  }
  const size_t count = static_cast<size_t>(std::clamp(header->count, 0, 1024));
  const QueueOffset from{std::max(header->index, deps_.store.archive().TiersOf(queue).local_min.value)};
  for (const store::QueueUnit& unit : deps_.store.ReadUnits(queue, from, count)) {
    proto::ConsumeQueueData data;
    data.physic_offset = unit.log_offset.value;
    data.physic_size = unit.record_bytes;
    data.tags_code = unit.tags_code;
    body.queue_data.push_back(std::move(data));
  }
  ReplyBody(request, proto::EncodeBody(body));
}

void BrokerAdmin::CleanExpiredQueues(net::ServerRequest request) { ReplyOk(request); }

void BrokerAdmin::DeleteExpiredLog(net::ServerRequest request) {
  deps_.env.log().Info("deleting expired segments on request",
                       {{"peer", request.peer()->remote().ToString()}});
  deps_.store.DeleteExpired();
  ReplyOk(request);
}

}  // namespace orbitmq::broker
