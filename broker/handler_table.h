// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "broker/admin/archive_admin.h"
#include "broker/admin/broker_admin.h"
#include "broker/admin/client_relay.h"
#include "broker/admin/console_admin.h"
#include "broker/admin/dead_letter_admin.h"
#include "broker/admin/group_admin.h"
#include "broker/admin/ha_admin.h"
#include "broker/admin/metric_sweeper.h"
#include "broker/admin/offset_admin.h"
#include "broker/admin/quota_admin.h"
#include "broker/admin/topic_admin.h"
#include "broker/admin/user_admin.h"
#include "broker/elected_durability/ack_gate.h"
#include "broker/lite/lite_admin.h"
#include "broker/lite/lite_expiry.h"
#include "broker/message/put_hooks.h"
#include "broker/requests/assignment_handler.h"
#include "broker/requests/client_handler.h"
#include "broker/requests/namespace_handler.h"
#include "broker/requests/offset_handler.h"
#include "broker/requests/pull_handler.h"
#include "broker/requests/query_handler.h"
#include "broker/requests/queue_reads.h"
#include "broker/requests/reply_handler.h"
#include "broker/requests/retry_router.h"
#include "broker/requests/send_handler.h"
#include "broker/routing/consumer_discovery.h"
#include "broker/service/master_services.h"
#include "broker/standby/standby_rules.h"
#include "broker/stats/unread_scanner.h"
#include "remoting/rpc/request_kind.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

class AccessControl;

// Owns all request handlers. To add a handler class, add a member here, pass it its dependencies in the
// constructor, and route requests to it with rows in HandlerTable().
struct Handlers final {
  // The union of all handler dependencies. Each handler receives only those in its own Dependencies.
  struct Dependencies {
    Env& env;
    SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    TopicTable& topics;
    GroupTable& groups;
    UserTable& users;
    QuotaTable& quotas;
    RetentionTable& retention;
    QuotaLedger& quota_ledger;
    ConsumerOffsets& offsets;
    ClientTable& clients;
    QueueLocks& locks;
    ParkedRequests& parked_requests;
    MasterServices& services;
    DrainingQueues& draining_queues;
    DeletedUnreadCounter& deleted_unread;
    BrokerStats& stats;
    LimitRegistry& limits;
    store::MessageStore& store;
    HaService& ha;
    PromotionTime& promotion_time;
    ReplicaContext& replica;
    const AccessControl* access;  // Null if there is nothing to check.
    Executor& housekeeping;
    Executor& dedup_executor;
    Executor& assignment_executor;
    ReadPool& read_pool;
    size_t offsets_lowered = 0;                   // See BrokerAdmin::Dependencies.
    std::vector<ConfigEntry> option_overrides{};  // See Broker::Start.
    SplitBrainDetector* split_brain = nullptr;    // Null with a controller.
    ElectedRole* elected_role = nullptr;          // Both are null without a controller.
    DurableState* durable_state = nullptr;
  };
  explicit Handlers(const Dependencies& deps);

  // The periodic work of the handlers. Call every 10 s on the admin executor.
  void Sweep();

  PutContext put;    // Shared by the handlers that store messages.
  QueueReads reads;  // Shared by the handlers that read queues.
  QueueClaims claims;
  SendHandler send;
  OffsetHandler offsets;
  PullHandler pull;
  ClientHandler clients;
  RetryRouter retry;
  AssignmentHandler assignment;
  QueryHandler query;
  ReplyHandler reply;
  NamespaceHandler namespaces;
  TopicAdmin topic_admin;
  GroupAdmin group_admin;
  ConsumerDiscovery consumer_discovery;
  LiteLag lite_lag;
  LiteExpiry lite_expiry;
  LiteAdmin lite_admin;
  OffsetAdmin offset_admin;
  BrokerAdmin broker_admin;
  ClientRelay relay;
  DeadLetterAdmin dead_letters;
  HaAdmin ha_admin;
  ArchiveAdmin archive_admin;
  UserAdmin user_admin;
  QuotaAdmin quota_admin;
  ConsoleAdmin console_admin;
  MetricSweeper metric_sweeper;
  UnreadScanner unread_scanner;
  ClusterTables& cluster_tables;
  MasterServices& services;  // Each master service handles its own requests.
};

// Where a request runs: kInline on its connection's io executor, kRead and kAdmin on executors that may
// block.
enum class ExecutionClass : uint8_t { kInline, kRead, kAdmin };

struct HandlerRow {
  net::RequestKind request;  // The request code and the rights that it needs.
  ExecutionClass runs_on = ExecutionClass::kAdmin;
  RoleRule rule = RoleRule::kAnyRole;
  AckRule ack = AckRule::kFenced;
  void (*run)(Handlers& handlers, net::ServerRequest request) = nullptr;
};

// All requests that this broker serves, sorted by code.
std::span<const HandlerRow> HandlerTable();
// `code` must be in HandlerTable().
const net::RequestKind& KindOfRequest(int32_t code);
// All other codes in codes.def. The broker responds to them with REQUEST_CODE_NOT_SUPPORTED.
std::span<const int32_t> RejectedCodes();

}  // namespace orbitmq::broker
