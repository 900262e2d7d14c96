// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/snapshot_cell.h"
#include "common/config/config.h"
#include "common/env/env.h"
#include "common/env/object_store.h"
#include "common/limits/limit_table.h"
#include "common/message/delay_levels.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "orbitmq/result.h"
#include "remoting/access/access_options.h"
#include "remoting/http/metrics_server.h"
#include "remoting/rpc/server_options.h"
#include "store/api/replicated_log.h"
#include "store/api/store_options.h"

namespace orbitmq::broker {

inline constexpr int32_t kTimerMaxDelaySecDefault = 40 * 86'400;

enum class BrokerRole : uint8_t { kAsyncMaster, kSyncMaster, kSlave };
inline constexpr std::string_view kBrokerRoleNames[] = {"ASYNC_MASTER", "SYNC_MASTER", "SLAVE"};
// Whether two replicas of the group have been in sync, and who can say that the second is gone for good.
enum class SecondCopy : uint8_t { kNone, kKnownToBroker, kKnownToControllers };
enum class ConsumeMode : uint8_t { kPull, kPop };

// The port of Apache's proxy, and the default of grpcServerPort with --standalone.
inline constexpr int32_t kStandardGrpcPort = 8081;

// All options of broker.conf. Defaults match Apache's where those are safe. A value
// type: the running broker reads snapshots, which UPDATE_BROKER_CONFIG replaces atomically.
struct BrokerOptions {
  WrittenKeys written;  // Only keys of BrokerOptionTable.

  // Identity and network. Empty names and addresses are filled in by ResolveDefaults.
  std::string broker_name;
  std::string broker_cluster_name{names::kDefaultCluster};
  int64_t broker_id = 0;
  std::string namesrv_addr;
  std::string broker_ip1;
  std::string broker_ip2;
  std::string bind_address;
  int32_t listen_port = 10911;
  int32_t ha_listen_port = 0;
  int32_t grpc_server_port = 0;
  int32_t advertised_port = 0;
  int32_t ha_advertised_port = 0;
  std::string external_address;
  bool ha_plain_text_enable = false;
  int32_t broker_permission = perm::kReadWrite;
  BrokerRole broker_role = BrokerRole::kSyncMaster;
  std::string region_id{names::kDefaultRegion};
  bool trace_on = true;
  Millis register_name_server_period{10'000};
  Millis register_broker_timeout{24'000};
  int32_t server_selector_threads = 0;
  int32_t processor_count = 1;  // Detected by main; not a configuration option.
  int32_t server_channel_max_idle_seconds = 120;

  net::TlsServerSettings tls;    // Has its own option table, TlsServerOptionTable.
  net::MetricsSettings metrics;  // Likewise, MetricsOptionTable.
  LimitOptions limits;           // Likewise, LimitOptionTable.
  net::AccessOptions access;     // Likewise, net::AccessOptionTable.

  // Replication. A slave's log is written only by the replication stream from its master.
  std::string ha_master_address;
  Millis ha_send_heartbeat_interval{5000};
  Millis ha_housekeeping_interval{20'000};
  int32_t ha_transfer_batch_size = 32 * 1024;
  int64_t ha_max_gap_not_in_sync = int64_t{256} << 20;
  bool ha_flow_control_enable = false;
  int64_t max_ha_transfer_byte_in_second = int64_t{100} << 20;
  Millis slave_timeout{3000};
  int64_t discarded_log_end = 0;
  int32_t total_replicas = 1;
  int32_t in_sync_replicas = 0;  // Apache's default is 1, with which SYNC_MASTER does not wait.
  int32_t min_in_sync_replicas = 1;
  SecondCopy second_copy = SecondCopy::kNone;  // Not an option; see broker/replication/second_copy.h.
  bool enable_auto_in_sync_replicas = false;
  bool all_ack_in_sync_state_set = false;
  Millis ha_max_time_slave_not_catchup{15'000};

  // Controller mode, in which the broker sets broker_role and broker_id itself.
  bool enable_controller_mode = false;
  std::string controller_addr;
  // These two defaults are Apache's, which tools expect. Controller mode shortens them unless they are set.
  Millis controller_heartbeat_timeout{10'000};
  Millis sync_broker_metadata_period{5000};
  int32_t broker_election_priority = INT32_MAX;
  bool async_learner = false;
  bool sync_from_last_file = false;
  std::string store_path_epoch_file;
  std::string store_path_broker_identity;

  // Slave reads and acting masters.
  bool slave_read_enable = false;
  int32_t access_message_in_memory_max_ratio = 40;
  // The base of the percentage above. Detected by main; not a configuration option.
  int64_t machine_memory_bytes = int64_t{8} << 30;
  bool offset_check_in_slave = false;
  bool enable_slave_acting_master = false;
  bool enable_remote_escape = false;
  Millis broker_heartbeat_interval{1000};
  Millis broker_not_active_timeout{10'000};

  // Topics, groups, clients.
  bool auto_create_topic_enable = true;
  int32_t default_topic_queue_nums = 8;
  bool cluster_topic_enable = true;
  bool broker_topic_enable = true;
  bool auto_create_subscription_group = true;
  bool store_reply_message_enable = true;
  bool trace_topic_enable = false;
  std::string msg_trace_topic_name{names::kTraceTopic};
  bool enable_retry_topic_v2 = false;
  bool retrieve_message_from_pop_retry_topic_v1 = true;
  int32_t pop_in_flight_per_group_max = 250'000;
  int32_t pop_from_retry_probability = 20;
  int32_t pop_from_retry_probability_for_priority = 0;
  bool priority_order_asc = true;
  bool use_separate_retry_queue = false;
  bool reject_transaction_message = false;
  Millis transaction_timeout{6000};
  Millis transaction_check_interval{30'000};
  int32_t transaction_check_max = 0;  // No limit.
  bool timer_wheel_enable = true;
  int32_t timer_max_delay_sec = kTimerMaxDelaySecDefault;
  int32_t timer_burst_per_second = 0;
  int32_t timer_precision_ms = 1000;
  int32_t timer_roll_window_slot = 2 * 86'400;
  int32_t mapped_file_size_timer_log = 100 << 20;
  bool recall_message_enable = true;
  bool append_topic_for_timer_delete_key = false;
  bool enable_property_filter = true;
  bool notify_consumer_ids_changed_enable = true;
  Millis channel_expired_timeout{120'000};
  ConsumeMode default_message_request_mode = ConsumeMode::kPull;
  int32_t default_pop_share_queue_num = -1;
  bool server_load_balancer_enable = true;
  bool use_server_side_reset_offset = true;
  bool lite_pull_message_enable = true;
  bool long_polling_enable = true;
  Millis short_polling_time{1000};
  Millis wait_time_in_send_queue{200};
  Millis flush_consumer_offset_interval{5000};
  int64_t start_accept_send_request_time_stamp = 0;

  // The -c file, which UPDATE_BROKER_CONFIG rewrites; empty if there is none. Not in the option table.
  std::string config_file;
  // Start even if the log or config/ is missing. Applies to a single startup, so it is not in the option
  // table.
  bool accept_missing = false;
  // Not options: whether no NameServer of another process is named, and whether enableLmq was left unset.
  bool serves_alone = false;
  bool lmq_follows_level = false;
  // Not an option: the NameServer of --standalone, which ResolveNameservers adds to namesrv_addr.
  std::string embedded_namesrv_addr;
  // Not an option: empty unless brokerIP1 or listenPort was changed at run time. See PublishedAddress.
  std::string readvertised_address;
  // Not options; set by PrepareFormatLevel (level_defaults.h).
  bool started_empty = false;
  std::function<bool()> level_enables_lmq{};
  int32_t initial_format_level = 3;

  // Use this instead of enable_lmq, because raising the format level turns light queues on without a restart.
  bool HasLightQueues() const { return enable_lmq || (level_enables_lmq && level_enables_lmq()); }

  // Store.
  std::string store_path_root_dir;
  std::string store_path_commit_log;
  std::string read_only_commit_log_store_paths;
  int64_t mapped_file_size_commit_log = int64_t{1} << 30;
  int64_t mapped_file_size_consume_queue = 6'000'000;
  int64_t mapped_file_size_batch_queue = 13'800'000;
  bool enable_lmq = false;
  bool remove_expired_lmq_files = false;
  bool enable_multi_dispatch = false;
  Millis lite_subscription_timeout{180'000};
  Millis lite_expiration_min{900'000};
  int32_t max_message_size = limits::kMessageBodyBytesDefault;
  int32_t max_hash_slot_num = 5'000'000;
  int32_t max_index_num = 20'000'000;
  bool message_index_enable = true;
  bool enabled_append_prop_crc = true;  // Apache's default is false, which does not detect a torn header.
  store::FlushMode flush_disk_type = store::FlushMode::kSync;
  bool send_without_wait_enable = false;
  Millis sync_flush_timeout{5000};
  Millis flush_interval_commit_log{500};
  int32_t file_reserved_time = 72;
  Millis clock_jump_delay{3'600'000};
  int64_t retention_bytes = 0;
  std::string tiered_store_url;
  int32_t tiered_store_file_reserved_time = 72;
  int32_t tiered_store_delete_delay = 48;
  int64_t tiered_store_cache_bytes = int64_t{256} << 20;
  // Not an option. If set, it replaces the S3 client, which does not use Env's network.
  std::function<Result<std::unique_ptr<ObjectStore>>(Env& env)> open_bucket;
  // Not an option. Asks the program to shut the broker down and exit, so that its supervisor restarts it.
  // Called at most once, on an executor that must not block.
  std::function<void()> request_exit;
  std::string delete_when = "04";
  int32_t disk_max_used_space_ratio = 75;
  int32_t disk_space_clean_forcibly_ratio = 85;
  bool clean_file_forcibly_enable = false;
  int32_t disk_space_warning_level_ratio = 90;
  int64_t disk_ratio_base_bytes = 0;
  int32_t max_transfer_bytes_in_memory = 262'144;
  int32_t max_transfer_count_in_memory = 32;
  int32_t max_transfer_bytes_in_disk = 65'536;
  int32_t max_transfer_count_in_disk = 8;
  int32_t default_query_max_num = 32;
  std::string message_delay_level{kDelayLevelsDefault};
  Millis flush_delay_offset_interval{10'000};
};

// The Apache name, range and description of each option. The configuration reference is
// generated from this table.
const OptionTable<BrokerOptions>& BrokerOptionTable();

// All tables of a broker.conf, bound to `options`.
std::vector<OptionBinding> BindBrokerOptions(BrokerOptions& options);

// Fills empty fields from the process identity (host name, address) and runs the checks that the option table
// cannot express: roles, replicas, paths, names, addresses, delay levels, file sizes. A kInvalidArgument
// error names the key and the remedy.
Status ResolveDefaults(const ProcessIdentity& identity, BrokerOptions& options);

// The part of ResolveDefaults that completes and checks namesrvAddr.
Status ResolveNameservers(BrokerOptions& options);

// The number of replicas, including the master, that must have a message before it is acknowledged. For
// SYNC_MASTER this is inSyncReplicas if that is set, and otherwise 2 once the group has a second copy. For
// all other roles it is 1.
inline int32_t InSyncReplicas(const BrokerOptions& options) {
  if (options.broker_role != BrokerRole::kSyncMaster) return 1;
  if (options.in_sync_replicas > 0) return options.in_sync_replicas;
  const bool alone = options.second_copy == SecondCopy::kNone && options.min_in_sync_replicas == 1;
  return alone && !options.enable_controller_mode ? 1 : 2;
}

// Whether the operator has chosen the fewest copies that an elected master accepts.
bool SetsMinInSyncReplicas(const BrokerOptions& options);
// minInSyncReplicas as it is in effect.
int32_t MinInSyncReplicas(const BrokerOptions& options);

// Whether the options ask for slaves, in which case the broker must be able to accept their connections.
bool ExpectsSlaves(const BrokerOptions& options);

// Checks that the replication options are consistent. A kInvalidArgument error names the key and the remedy.
// Also called by ResolveDefaults.
Status CheckReplication(const BrokerOptions& options);

// The replication requirements for a running store. ToStoreOptions supplies the same values at startup.
store::AckPolicy ToAckPolicy(const BrokerOptions& options);

// Whether no retention time is written, so that dead letters and unread messages outlive the default
// one.
bool KeepsUnread(const BrokerOptions& options);

// The retention rules for a running store. ToStoreOptions supplies the same values at startup. A
// kInvalidArgument error names the key.
Result<store::RetentionRules> ToRetentionRules(const BrokerOptions& options);

// The size of the log tail that is assumed to be in memory. As in Apache, it is a share of physical memory.
int64_t HotBytesOf(const BrokerOptions& options);

store::StoreOptions ToStoreOptions(const BrokerOptions& options);

// The directory that holds the commit log segments.
std::string CommitLogDirectory(const BrokerOptions& options);
// Whether that directory exists and has a file. Errors: those of FileSystem::List. Blocks.
Result<bool> HasCommitLog(FileSystem& files, const BrokerOptions& options);
std::string AuditLogPath(const BrokerOptions& options);

// The CRC setting for every RecordDraft of this broker.
inline RecordCrc RecordCrcOf(const BrokerOptions& options) {
  return options.enabled_append_prop_crc ? RecordCrc::kWhole : RecordCrc::kNone;
}

}  // namespace orbitmq::broker
