// SPDX-License-Identifier: Apache-2.0
// Validates BrokerOptions and derives the store's options from them. Declared in broker_options.h.
#include <algorithm>
#include <utility>

#include "broker/config/advertised_address.h"
#include "broker/config/broker_options.h"
#include "broker/config/option_rows.h"
#include "common/base/strings.h"
#include "common/env/env.h"
#include "common/message/limits.h"
#include "remoting/s3/s3_address.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

Status InvalidOption(std::string_view key, std::string_view why) {
  return Status(StatusCode::kInvalidArgument, StrCat(key, ": ", why));
}

// In controller mode the broker starts as a slave without an ID until the controllers assign its role.
Status ResolveController(BrokerOptions& options) {
  if (!options.enable_controller_mode) return {};
  if (options.controller_addr.empty()) {
    return InvalidOption("controllerAddr",
                         "is empty; enableControllerMode requires the addresses of all controllers, such as "
                         "a:9878;b:9878;c:9878");
  }
  if (auto list = ParseEndpoints(options.controller_addr); !list.ok()) {
    return list.status().Annotate("controllerAddr");
  }
  if (!options.ha_master_address.empty()) {
    return InvalidOption("haMasterAddress",
                         "must be empty with enableControllerMode, because the master can change");
  }
  options.broker_role = BrokerRole::kSlave;
  options.broker_id = -1;
  const WrittenKeys& written = options.written;
  if (!written.contains("allAckInSyncStateSet")) options.all_ack_in_sync_state_set = true;
  if (!written.contains("controllerHeartBeatTimeoutMills"))
    options.controller_heartbeat_timeout = Millis(1500);
  if (!written.contains("syncBrokerMetadataPeriod")) options.sync_broker_metadata_period = Millis(1000);
  return {};
}

// Rewrites externalAddress in the form in which routes carry it.
Status ResolveExternalAddress(BrokerOptions& options) {
  if (options.external_address.empty()) return {};
  const auto address = ParseEndpoint(options.external_address);
  if (!address.ok()) return address.status();
  if (Status valid = CheckAdvertisedHost(address->host); !valid.ok()) return valid;
  if (address->port == 0) return {StatusCode::kInvalidArgument, "clients cannot connect to port 0"};
  options.external_address = address->ToString();
  return {};
}

}  // namespace

Status CheckReplication(const BrokerOptions& options) {
  const bool slave = options.broker_role == BrokerRole::kSlave;
  const bool controller_mode = options.enable_controller_mode;
  if (slave && options.broker_id <= 0 && !controller_mode) {
    return InvalidOption("brokerId",
                         "Slave's brokerId must be > 0: give each slave in the replica group a unique ID");
  }
  if (!slave && options.broker_id != 0) {
    return InvalidOption("brokerId", StrCat("is ", options.broker_id, ", but brokerRole is ",
                                            kBrokerRoleNames[static_cast<size_t>(options.broker_role)],
                                            "; set brokerId=0 for a master, or set brokerRole=SLAVE"));
  }
  if (!options.tiered_store_url.empty() && !controller_mode && (slave || ExpectsSlaves(options))) {
    return InvalidOption("tieredStoreUrl",
                         "needs controllers or a single broker, because fixed roles cannot fence a former "
                         "master; set enableControllerMode=true, or run one broker that names no brokerRole");
  }
  if (!options.ha_master_address.empty()) {
    if (auto at = ParseEndpoint(options.ha_master_address); !at.ok()) {
      return at.status().Annotate("haMasterAddress");
    }
  }
  const int32_t required = InSyncReplicas(options);
  if (options.total_replicas > 1 && required > options.total_replicas) {
    return InvalidOption("inSyncReplicas",
                         StrCat("is ", required, ", above totalReplicas ", options.total_replicas,
                                ": no send could ever be acknowledged"));
  }
  if (options.broker_role == BrokerRole::kSyncMaster && options.min_in_sync_replicas > required &&
      !controller_mode) {
    return InvalidOption("minInSyncReplicas",
                         StrCat("is ", options.min_in_sync_replicas, ", above inSyncReplicas ", required,
                                "; raise inSyncReplicas or lower minInSyncReplicas"));
  }
  if (options.ha_housekeeping_interval <= options.ha_send_heartbeat_interval) {
    return InvalidOption(
        "haHousekeepingInterval",
        StrCat("is ", options.ha_housekeeping_interval.count(), " ms, not above haSendHeartbeatInterval ",
               options.ha_send_heartbeat_interval.count(),
               " ms: idle connections would be closed between two heartbeats"));
  }
  return {};
}

Status ResolveNameservers(BrokerOptions& options) {
  std::string& list = options.namesrv_addr;
  const std::string& embedded = options.embedded_namesrv_addr;
  if (!embedded.empty() && std::ranges::count(Split(list, ';'), embedded) == 0)
    list = list.empty() ? embedded : StrCat(embedded, ";", list);
  if (list.empty()) return {};
  const auto parsed = ParseEndpoints(list);
  return parsed.ok() ? Status() : parsed.status().Annotate("namesrvAddr");
}

Status ResolveDefaults(const ProcessIdentity& identity, BrokerOptions& options) {
  ResolveDiskOptions(options);
  if (Status s = ResolveNameservers(options); !s.ok()) return s;
  if (options.broker_name.empty()) options.broker_name = identity.host_name;
  if (options.broker_name.empty()) options.broker_name = "DEFAULT_BROKER";
  ResolveAddresses(identity, options);
  if (options.store_path_root_dir.empty()) options.store_path_root_dir = "./data";
  if (Status s = ResolveController(options); !s.ok()) return s;
  if (Status s = CheckReplication(options); !s.ok()) return s;
  if (!options.tiered_store_url.empty()) {
    const auto address =
        net::ParseS3Address(options.tiered_store_url, [](const char*) { return std::string(); });
    if (!address.ok()) return address.status().Annotate("tieredStoreUrl");
  }
  if (options.enable_lmq != options.enable_multi_dispatch) {
    return InvalidOption("enableLmq",
                         "differs from enableMultiDispatch; light message queues need both to be true");
  }
  if (options.store_path_commit_log.find(',') != std::string::npos) {
    return InvalidOption("storePathCommitLog",
                         StrCat("'", options.store_path_commit_log,
                                "' lists several directories; unlike Apache, OrbitMQ supports "
                                "only one: move all segments into a single directory"));
  }
  if (!options.read_only_commit_log_store_paths.empty()) {
    return InvalidOption(
        "readOnlyCommitLogStorePaths",
        StrCat("'", options.read_only_commit_log_store_paths,
               "' is not supported, so the messages in it would be unavailable: move its files into "
               "storePathCommitLog, or drain them with Apache's broker first"));
  }
  if (options.broker_name.size() > limits::kBrokerNameBytesMax) {
    return InvalidOption("brokerName", StrCat("longer than ", limits::kBrokerNameBytesMax, " bytes"));
  }
  for (const auto& [key, name] :
       {std::pair<std::string_view, const std::string&>("brokerName", options.broker_name),
        {"brokerClusterName", options.broker_cluster_name}}) {
    // Both become topics, so that clients can reach one broker or cluster by name.
    if (Status valid = CheckTopicName(name); !valid.ok()) return valid.Annotate(key);
  }
  if (auto levels = ParseDelayLevels(options.message_delay_level); !levels.ok()) {
    return levels.status().Annotate("messageDelayLevel");
  }
  if (Status valid = CheckAdvertisedHost(options.broker_ip1); !valid.ok()) return valid.Annotate("brokerIP1");
  if (Status valid = CheckAdvertisedHost(options.broker_ip2); !valid.ok()) return valid.Annotate("brokerIP2");
  if (Status s = ResolveExternalAddress(options); !s.ok()) return s.Annotate("externalAddress");
  const int32_t record_max = options.max_message_size + static_cast<int32_t>(limits::kRecordOverheadBytesMax);
  if (options.mapped_file_size_commit_log < record_max) {
    return InvalidOption(
        "mappedFileSizeCommitLog",
        StrCat(options.mapped_file_size_commit_log, " is too small for maxMessageSize plus 64 KiB (",
               record_max, "); raise it or lower maxMessageSize"));
  }
  return {};
}

int64_t HotBytesOf(const BrokerOptions& options) {
  return options.machine_memory_bytes / 100 * options.access_message_in_memory_max_ratio;
}

store::StoreOptions ToStoreOptions(const BrokerOptions& options) {
  store::StoreOptions store;
  store.root = options.store_path_root_dir;
  store.commit_log_dir = options.store_path_commit_log;
  store.accept_missing_log = options.accept_missing;
  store.flush_mode = options.flush_disk_type;
  store.segment_bytes = options.mapped_file_size_commit_log;
  store.queue_file_units = (options.mapped_file_size_consume_queue + 19) / 20;
  store.batch_queue_file_units = (options.mapped_file_size_batch_queue + 45) / 46;
  if (options.level_enables_lmq) store.has_light_queues = options.level_enables_lmq;
  if (options.enable_lmq) store.has_light_queues = [] { return true; };
  store.remove_expired_light_queues = options.remove_expired_lmq_files;
  store.index_slots = options.max_hash_slot_num;
  store.index_entries = options.max_index_num;
  store.index_enabled = options.message_index_enable;
  store.flush_interval = options.flush_interval_commit_log;
  store.sync_flush_timeout = options.sync_flush_timeout;
  store.append_queue_age_max = options.wait_time_in_send_queue;
  store.record_crc = RecordCrcOf(options);
  SetRetentionOptions(options, store);
  store.follower = options.broker_role == BrokerRole::kSlave;
  store.needs_confirmation = options.enable_controller_mode;
  const store::AckPolicy acks = ToAckPolicy(options);
  store.in_sync_replicas = acks.in_sync;
  store.in_sync_replicas_min = acks.in_sync_min;
  store.in_sync_replicas_adapt = acks.adaptive;
  store.replica_timeout = options.slave_timeout;
  store.append_queue_bytes_max = options.limits[Limit::kAppendQueue];
  // Cannot fail: ResolveDefaults has checked the option.
  if (auto levels = ParseDelayLevels(options.message_delay_level); levels.ok()) {
    store.delay_levels.assign(levels->begin(), levels->end());
  }
  return store;
}

std::string AuditLogPath(const BrokerOptions& options) {
  if (!options.access.audit_log_file.empty()) return options.access.audit_log_file;
  return store::PathOf(options.store_path_root_dir, store::StoreFile::kAuditLog) + "/audit.jsonl";
}

std::string CommitLogDirectory(const BrokerOptions& options) {
  return store::PathOf(options.store_path_root_dir, store::StoreFile::kCommitLog,
                       options.store_path_commit_log);
}

Result<bool> HasCommitLog(FileSystem& files, const BrokerOptions& options) {
  const std::string directory = CommitLogDirectory(options);
  if (!files.Exists(directory)) return false;
  const auto listed = files.List(directory);
  if (!listed.ok()) return listed.status();
  return !std::ranges::all_of(*listed, &DirEntry::is_directory);  // A mount point has lost+found.
}

}  // namespace orbitmq::broker
