// SPDX-License-Identifier: Apache-2.0
#include "broker/handler_table.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "broker/access/access_control.h"
#include "broker/body_subjects.h"
#include "common/base/check.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/table_pages.h"

namespace orbitmq::broker {
namespace {

using Code = proto::RequestCode;
using enum AckRule;
using enum ExecutionClass;
using enum RoleRule;
using enum net::Action;
using net::GroupIn;
using net::InBody;
using net::InFields;
using net::TopicIn;

// Common locations of a request's topic and group.
constexpr net::SubjectLocation kNoSubjects = {};  // No topic or group.
constexpr net::SubjectLocation kTopic = InFields(TopicIn("topic"));
constexpr net::SubjectLocation kV2Topic = InFields(TopicIn("b"));
constexpr net::SubjectLocation kGroup = InFields(GroupIn("group"));
constexpr net::SubjectLocation kConsumerGroup = InFields(GroupIn("consumerGroup"));
constexpr net::SubjectLocation kTopicAndGroup = InFields(TopicIn("topic"), GroupIn("group"));
constexpr net::SubjectLocation kTopicAndConsumerGroup = InFields(TopicIn("topic"), GroupIn("consumerGroup"));

// The right that a request needs. Most rows give only an action, which converts to a rule.
struct AccessRule {
  constexpr AccessRule(net::Action what, net::Scope where = net::Scope::kDefault,
                       net::ActionSet also = 0)  // NOLINT
      : action(what), scope(where), alternatives(also) {}
  net::Action action;
  net::Scope scope;
  net::ActionSet alternatives;
  net::Audit audit = net::Audit::kUnlessRead;
};
constexpr AccessRule kGetOrSub{kGet, net::Scope::kDefault, net::SetOf(kSub)};
constexpr AccessRule kSubOrGet{kSub, net::Scope::kDefault, net::SetOf(kGet)};
constexpr AccessRule kSubOrPub{kSub, net::Scope::kDefault, net::SetOf(kPub)};
constexpr AccessRule kSubOrUpdate{kSub, net::Scope::kDefault, net::SetOf(kUpdate)};
constexpr AccessRule kFromServer{kUpdate, net::Scope::kServer};
constexpr AccessRule NamedOnly(AccessRule rule) {
  return {rule.action, net::Scope::kNamedSubjectsOnly, rule.alternatives};
}
constexpr AccessRule SuperUser(net::Action action) { return {action, net::Scope::kSuperUser}; }

// Every request that changes something is audited, unless its row has one of these two.
constexpr AccessRule Routine(AccessRule rule) {
  rule.audit = net::Audit::kNever;
  return rule;
}
constexpr AccessRule RoutineUnlessByOperator(AccessRule rule) {
  rule.audit = net::Audit::kIfByOperator;
  return rule;
}
// Any user may log in, and that changes nothing.
constexpr AccessRule kLogin = [] {
  AccessRule rule = NamedOnly(kGet);
  rule.audit = net::Audit::kAlways;
  return rule;
}();

constexpr net::RequestKind KindOf(int32_t code, AccessRule access, net::SubjectLocation subjects,
                                  AckRule ack) {
  if (ack == kReadOnly && access.audit == net::Audit::kUnlessRead) access = Routine(access);
  return {code, access.action, subjects, access.scope, access.alternatives, access.audit};
}

// Describes one request code. `access`: the right that it needs on its topics and groups. `subjects`: where
// it carries them. `runs_on`: the kind of executor it runs on. `rule`: whether a broker other than the active
// master serves it. `ack`: what a success response must wait for in controller mode. `part` and `method`: the
// member of Handlers that serves it, and the method to call.
#define ROW(code, access, subjects, runs_on, rule, ack, part, method)          \
  HandlerRow {                                                                 \
    KindOf(Code::code, access, subjects, ack), runs_on, rule, ack,             \
        [](Handlers& h, net::ServerRequest r) { h.part.method(std::move(r)); } \
  }

// A request for statistics, which returns their history instead if it has proto::kHistorySpanField.
#define STATS_ROW(code, subjects, part, method)                                                        \
  HandlerRow {                                                                                         \
    KindOf(Code::code, kGet, subjects, kReadOnly), kAdmin, kAnyRole, kReadOnly,                        \
        [](Handlers& h, net::ServerRequest r) {                                                        \
          if (r.command().Ext(proto::kHistorySpanField)) return h.console_admin.History(std::move(r)); \
          h.part.method(std::move(r));                                                                 \
        }                                                                                              \
  }

constexpr std::array kRows = {
    ROW(kSendMessage, Routine(kPub), kTopic, kInline, kSend, kOwnRecord, send, Handle),
    ROW(kPullMessage, Routine(kSub), kTopicAndConsumerGroup, kInline, kPull, kExempt, pull, Handle),
    ROW(kQueryMessage, kGetOrSub, kTopic, kRead, kAnyRole, kReadOnly, query, QueryByKey),
    ROW(kQueryConsumerOffset, kGetOrSub, kTopicAndConsumerGroup, kInline, kMasterPreferred, kReadOnly,
        offsets, Query),
    ROW(kUpdateConsumerOffset, RoutineUnlessByOperator(kSubOrUpdate), kTopicAndConsumerGroup, kInline,
        kMasterPreferred, kOwnRecord, offsets, Update),
    ROW(kUpdateAndCreateTopic, kCreate, kTopic, kAdmin, kTableChange, kFenced, topic_admin, Update),
    ROW(kUpdateAndCreateTopicList, kCreate, InBody(SubjectsOfTopicList), kAdmin, kTableChange, kFenced,
        topic_admin, UpdateList),
    ROW(kGetAllTopicConfig, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, topic_admin, GetAll),
    ROW(kUpdateBrokerConfig, kUpdate, kNoSubjects, kAdmin, kAnyRole, kExempt, broker_admin, UpdateConfig),
    ROW(kGetBrokerConfig, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, broker_admin, GetConfig),
    STATS_ROW(kGetBrokerRuntimeInfo, kNoSubjects, broker_admin, RuntimeInfo),
    ROW(kSearchOffsetByTimestamp, kGetOrSub, kTopic, kRead, kAnyRole, kReadOnly, offsets, SearchByTime),
    ROW(kGetMaxOffset, kGetOrSub, kTopic, kInline, kAnyRole, kReadOnly, offsets, GetMaxOffset),
    ROW(kGetMinOffset, kGetOrSub, kTopic, kInline, kAnyRole, kReadOnly, offsets, GetMinOffset),
    ROW(kGetEarliestMsgStoretime, kGetOrSub, kTopic, kRead, kAnyRole, kReadOnly, offsets, EarliestStoreTime),
    ROW(kViewMessageById, NamedOnly(kGetOrSub), kTopic, kRead, kAnyRole, kReadOnly, query, ViewById),
    ROW(kHeartBeat, Routine(NamedOnly(kSub)), InBody(SubjectsOfHeartbeat), kInline, kAnyRole, kExempt,
        clients, Heartbeat),
    ROW(kUnregisterClient, Routine(NamedOnly(kSub)), kConsumerGroup, kInline, kAnyRole, kExempt, clients,
        Unregister),
    ROW(kConsumerSendMsgBack, Routine(NamedOnly(kSub)), InFields(GroupIn("group"), TopicIn("originTopic")),
        kRead, kSendBack, kOwnRecord, retry, Handle),
    ROW(kEndTransaction, RoutineUnlessByOperator(NamedOnly(kPub)), kTopic, kInline, kMasterPreferred,
        kBarrier, services, Serve),
    ROW(kGetConsumerListByGroup, kSubOrGet, kConsumerGroup, kInline, kAnyRole, kReadOnly, clients,
        ListMembers),
    ROW(kLockBatchMq, Routine(kSub), InBody(SubjectsOfLock), kInline, kAnyRole, kExempt, clients, LockQueues),
    ROW(kUnlockBatchMq, Routine(kSub), InBody(SubjectsOfLock), kInline, kAnyRole, kExempt, clients,
        UnlockQueues),
    ROW(kGetAllConsumerOffset, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, offset_admin,
        AllConsumerOffsets),
    ROW(kGetAllDelayOffset, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, services, Serve),
    ROW(kCheckClientConfig, kSub, InBody(SubjectsOfClientCheck), kInline, kAnyRole, kReadOnly, clients,
        CheckClientConfig),
    ROW(kGetTimerCheckPoint, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, services, Serve),
    ROW(kGetTimerMetrics, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, services, Serve),
    ROW(kUpdateAndCreateSubscriptiongroup, kCreate, InBody(SubjectsOfGroupConfig), kAdmin, kTableChange,
        kFenced, group_admin, Update),
    ROW(kGetAllSubscriptiongroupConfig, kGet, InFields(GroupIn(net::kOnlyGroupField)), kAdmin, kAnyRole,
        kReadOnly, group_admin, GetAll),
    STATS_ROW(kGetTopicStatsInfo, kTopic, topic_admin, Stats),
    ROW(kGetConsumerConnectionList, kGet, kConsumerGroup, kAdmin, kAnyRole, kReadOnly, group_admin,
        ConsumerConnections),
    ROW(kGetProducerConnectionList, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, group_admin,
        ProducerConnections),
    ROW(kDeleteSubscriptiongroup, kDelete, InFields(GroupIn("groupName")), kAdmin, kMasterPreferred, kFenced,
        group_admin, Delete),
    STATS_ROW(kGetConsumeStats,
              InFields(GroupIn("consumerGroup"), TopicIn("topic"), TopicIn("topicList", ';')), offset_admin,
              ConsumeStats),
    ROW(kDeleteTopicInBroker, kDelete, kTopic, kAdmin, kTopicDeletion, kFenced, topic_admin, Delete),
    ROW(kInvokeBrokerToResetOffset, kUpdate, kTopicAndGroup, kAdmin, kOffsetReset, kFenced, offset_admin,
        Reset),
    ROW(kInvokeBrokerToGetConsumerStatus, kGet, kTopicAndGroup, kAdmin, kAnyRole, kReadOnly, relay,
        ConsumerStatus),
    ROW(kUpdateAndCreateSubscriptiongroupList, kCreate, InBody(SubjectsOfGroupConfigs), kAdmin, kTableChange,
        kFenced, group_admin, UpdateList),
    ROW(kQueryTopicConsumeByWho, kGet, kTopic, kAdmin, kAnyRole, kReadOnly, topic_admin,
        ConsumerGroupsOfTopic),
    ROW(kQueryConsumeTimeSpan, kGet, kTopicAndGroup, kAdmin, kAnyRole, kReadOnly, offset_admin,
        ConsumeTimeSpan),
    ROW(kGetSystemTopicListFromBroker, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, topic_admin,
        SystemTopics),
    ROW(kCleanExpiredConsumequeue, kDelete, kNoSubjects, kAdmin, kAnyRole, kExempt, broker_admin,
        CleanExpiredQueues),
    ROW(kGetConsumerRunningInfo, kGet, kConsumerGroup, kAdmin, kAnyRole, kReadOnly, relay, RunningInfo),
    ROW(kQueryCorrectionOffset, kGet,
        InFields(TopicIn("topic"), GroupIn("compareGroup"), GroupIn("filterGroups", ',')), kAdmin, kAnyRole,
        kReadOnly, offset_admin, CorrectionOffsets),
    ROW(kConsumeMessageDirectly, kSub, kTopicAndConsumerGroup, kAdmin, kAnyRole, kExempt, relay,
        ConsumeDirectly),
    ROW(kSendMessageV2, Routine(kPub), kV2Topic, kInline, kSend, kOwnRecord, send, Handle),
    ROW(kCloneGroupOffset, kUpdate, InFields(TopicIn("topic"), GroupIn("srcGroup"), GroupIn("destGroup")),
        kAdmin, kOffsetReset, kFenced, offset_admin, CloneGroup),
    ROW(kViewBrokerStatsData, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, broker_admin, ViewStats),
    ROW(kCleanUnusedTopic, kDelete, kNoSubjects, kAdmin, kMasterPreferred, kFenced, topic_admin, CleanUnused),
    ROW(kGetBrokerConsumeStats, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, offset_admin,
        AllConsumeStats),
    ROW(kSendBatchMessage, Routine(kPub), kV2Topic, kInline, kSend, kOwnRecord, send, Handle),
    ROW(kQueryConsumeQueue, kGet, kTopicAndConsumerGroup, kAdmin, kAnyRole, kReadOnly, broker_admin,
        QueryConsumeQueue),
    ROW(kResumeCheckHalfMessage, NamedOnly(kUpdate), kTopic, kInline, kAnyRole, kOwnRecord, services, Serve),
    ROW(kSendReplyMessage, Routine(kPub), kTopic, kInline, kSend, kExempt, reply, Handle),
    ROW(kSendReplyMessageV2, Routine(kPub), kV2Topic, kInline, kSend, kExempt, reply, Handle),
    ROW(kGetAllProducerInfo, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, group_admin, AllProducers),
    ROW(kDeleteExpiredCommitlog, kDelete, kNoSubjects, kAdmin, kAnyRole, kExempt, broker_admin,
        DeleteExpiredLog),
    ROW(kQueryTopicsByConsumer, kGet, kGroup, kAdmin, kAnyRole, kReadOnly, group_admin, TopicsOfGroup),
    ROW(kQuerySubscriptionByConsumer, kGet, kTopicAndGroup, kAdmin, kAnyRole, kReadOnly, group_admin,
        SubscriptionOfGroup),
    ROW(kGetTopicConfig, kGet, kTopic, kAdmin, kAnyRole, kReadOnly, topic_admin, Get),
    ROW(kGetSubscriptiongroupConfig, kGet, kGroup, kAdmin, kAnyRole, kExempt, group_admin, Get),
    ROW(kUpdateAndGetGroupForbidden, kUpdate, kTopicAndGroup, kAdmin, kMasterPreferred, kFenced, group_admin,
        UpdateAndGetForbidden),
    ROW(kLitePullMessage, Routine(kSub), kTopicAndConsumerGroup, kInline, kPull, kExempt, pull, Handle),
    ROW(kRecallMessage, RoutineUnlessByOperator(kPub), kTopic, kInline, kMasterPreferred, kOwnRecord,
        services, Serve),
    ROW(kQueryAssignment, kSub, InBody(SubjectsOfAssignment), kInline, kAnyRole, kReadOnly, assignment,
        Query),
    ROW(kSetMessageRequestMode, kUpdate, InBody(SubjectsOfRequestMode), kAdmin, kTableChange, kFenced,
        group_admin, SetRequestMode),
    ROW(kGetAllMessageRequestMode, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, group_admin,
        AllRequestModes),
    ROW(kExchangeBrokerHaInfo, kFromServer, kNoSubjects, kInline, kAnyRole, kExempt, ha_admin,
        ExchangeHaInfo),
    ROW(kGetBrokerHaStatus, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, ha_admin, RuntimeInfo),
    ROW(kGetBrokerEpochCache, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, ha_admin, GetEpochs),
    ROW(kNotifyBrokerRoleChanged, kFromServer, kNoSubjects, kInline, kAnyRole, kExempt, ha_admin,
        OnRoleChanged),
    ROW(kAuthCreateUser, SuperUser(kCreate), kNoSubjects, kAdmin, kUserChange, kFenced, user_admin, Serve),
    ROW(kAuthUpdateUser, SuperUser(kUpdate), kNoSubjects, kAdmin, kUserChange, kFenced, user_admin, Serve),
    ROW(kAuthDeleteUser, SuperUser(kDelete), kNoSubjects, kAdmin, kUserChange, kFenced, user_admin, Serve),
    ROW(kAuthGetUser, SuperUser(kGet), kNoSubjects, kAdmin, kAnyRole, kReadOnly, user_admin, Serve),
    ROW(kAuthListUser, SuperUser(kList), kNoSubjects, kAdmin, kAnyRole, kReadOnly, user_admin, Serve),
    ROW(kAuthCreateAcl, SuperUser(kCreate), kNoSubjects, kAdmin, kUserChange, kFenced, user_admin, Serve),
    ROW(kAuthUpdateAcl, SuperUser(kUpdate), kNoSubjects, kAdmin, kUserChange, kFenced, user_admin, Serve),
    ROW(kAuthDeleteAcl, SuperUser(kDelete), kNoSubjects, kAdmin, kUserChange, kFenced, user_admin, Serve),
    ROW(kAuthGetAcl, SuperUser(kGet), kNoSubjects, kAdmin, kAnyRole, kReadOnly, user_admin, Serve),
    ROW(kAuthListAcl, SuperUser(kList), kNoSubjects, kAdmin, kAnyRole, kReadOnly, user_admin, Serve),
    ROW(kPopMessage, Routine(kSub), kTopicAndConsumerGroup, kInline, kAnyRole, kOwnRecord, services, Serve),
    ROW(kAckMessage, Routine(kSub), kTopicAndConsumerGroup, kInline, kAnyRole, kOwnRecord, services, Serve),
    ROW(kPeekMessage, kSub, kTopicAndConsumerGroup, kInline, kAnyRole, kReadOnly, services, Serve),
    ROW(kChangeMessageInvisibletime, Routine(kSub), kTopicAndConsumerGroup, kInline, kAnyRole, kOwnRecord,
        services, Serve),
    ROW(kNotification, kSub, kTopicAndConsumerGroup, kInline, kAnyRole, kReadOnly, services, Serve),
    ROW(kPollingInfo, kGet, kTopicAndConsumerGroup, kInline, kAnyRole, kReadOnly, services, Serve),
    ROW(kPopLiteMessage, Routine(kSub), kTopicAndConsumerGroup, kInline, kAnyRole, kOwnRecord, services,
        Serve),
    ROW(kLiteSubscriptionCtl, Routine(kSub), InBody(SubjectsOfLiteSubscriptions), kRead, kAnyRole, kOwnRecord,
        services, Serve),
    ROW(kGetBrokerLiteInfo, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, lite_admin, GetBroker),
    ROW(kGetParentTopicInfo, kGet, kTopic, kAdmin, kAnyRole, kReadOnly, lite_admin, GetParent),
    ROW(kGetLiteTopicInfo, kGet, InFields(TopicIn("parentTopic")), kAdmin, kAnyRole, kReadOnly, lite_admin,
        GetTopic),
    ROW(kGetLiteClientInfo, kGet, InFields(TopicIn("parentTopic"), GroupIn("group")), kAdmin, kAnyRole,
        kReadOnly, lite_admin, GetClient),
    ROW(kGetLiteGroupInfo, kGet, kGroup, kAdmin, kAnyRole, kReadOnly, lite_admin, GetGroup),
    ROW(kTriggerLiteDispatch, kGetOrSub, kGroup, kAdmin, kAnyRole, kReadOnly, lite_admin, TriggerDispatch),
    ROW(kBatchAckMessage, Routine(kSub), InBody(SubjectsOfBatchAck), kInline, kAnyRole, kOwnRecord, services,
        Serve),
    ROW(kPurgeTopic, kDelete, kTopic, kAdmin, kTableChange, kFenced, topic_admin, Purge),
    ROW(kGetEndedTransactions, kGet, kNoSubjects, kInline, kAnyRole, kReadOnly, services, Serve),
    ROW(kGetOpenTransactions, kGet, kNoSubjects, kInline, kAnyRole, kReadOnly, services, Serve),
    ROW(kGetExpiredQueues, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, topic_admin, ExpiredQueues),
    ROW(kGetLimits, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, broker_admin, GetLimits),
    ROW(kGetUserTable, SuperUser(kGet), kNoSubjects, kAdmin, kAnyRole, kReadOnly, user_admin, Serve),
    ROW(kResendDeadLetters, kSubOrUpdate, kTopicAndConsumerGroup, kAdmin, kSendBack, kBarrier, dead_letters,
        ResendOrDiscard),
    ROW(kGetDeadLetterStates, kGetOrSub, kTopicAndConsumerGroup, kAdmin, kAnyRole, kReadOnly, dead_letters,
        List),
    ROW(kGetInFlightMessages, kGetOrSub, kTopicAndConsumerGroup, kInline, kAnyRole, kReadOnly, services,
        Serve),
    ROW(kReleaseInFlightMessages, kSubOrUpdate, kTopicAndConsumerGroup, kInline, kAnyRole, kOwnRecord,
        services, Serve),
    ROW(kGetPendingTimers, kGet, kTopic, kInline, kAnyRole, kReadOnly, services, Serve),
    ROW(kMoveTimers, kUpdate, kTopic, kInline, kMasterPreferred, kOwnRecord, services, Serve),
    ROW(kGetTopicRetention, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, topic_admin, Retention),
    ROW(kUpdateQuota, kUpdate, kNoSubjects, kAdmin, kTableChange, kFenced, quota_admin, Update),
    ROW(kGetQuotas, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, quota_admin, Get),
    ROW(kGetUnsavedConfig, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, broker_admin, GetUnsavedConfig),
    ROW(kDescribeBrokerConfig, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, broker_admin, DescribeConfig),
    ROW(kGetAuditLog, SuperUser(kGet), kNoSubjects, kAdmin, kAnyRole, kReadOnly, user_admin, Serve),
    ROW(kReleaseUserLimits, SuperUser(kUpdate), kNoSubjects, kAdmin, kAnyRole, kExempt, broker_admin,
        ReleaseUserLimits),
    ROW(kConsoleLogin, kLogin, kNoSubjects, kAdmin, kAnyRole, kReadOnly, console_admin, LogIn),
    // It affects only messages that the same user has popped.
    ROW(kUpdateLease, Routine(kSub), kConsumerGroup, kInline, kAnyRole, kOwnRecord, services, Serve),
    ROW(kReportGrpcUse, NamedOnly(kSubOrPub), kTopicAndConsumerGroup, kAdmin, kAnyRole, kReadOnly,
        broker_admin, ReportGrpcUse),
    ROW(kGetTableCopies, kGet, kNoSubjects, kInline, kAnyRole, kReadOnly, cluster_tables, ServeCopies),
    ROW(kGetServerVersion, NamedOnly(kGet), kNoSubjects, kInline, kAnyRole, kReadOnly, ha_admin, GetVersion),
    ROW(kRaiseFormatLevel, SuperUser(kUpdate), kNoSubjects, kAdmin, kAnyRole, kExempt, ha_admin,
        RaiseFormatLevel),
    ROW(kGetArchiveReport, kGetOrSub, kTopic, kAdmin, kAnyRole, kReadOnly, archive_admin, Report),
    ROW(kChangeArchive, SuperUser(kUpdate), kNoSubjects, kAdmin, kTableChange, kFenced, archive_admin,
        Change),
    ROW(kVerifyArchive, SuperUser(kGet), kNoSubjects, kAdmin, kAnyRole, kReadOnly, archive_admin, Verify),
    ROW(kGetRetentionTable, kGet, kNoSubjects, kAdmin, kAnyRole, kReadOnly, broker_admin, GetRetentionTable),
    ROW(kGetLiteTopics, kGet, kTopic, kAdmin, kAnyRole, kReadOnly, lite_admin, ListTopics),
    ROW(kDiscardDeadLetters, kSubOrUpdate, kTopicAndConsumerGroup, kAdmin, kSendBack, kBarrier, dead_letters,
        ResendOrDiscard),
    ROW(kCountDeadLetters, kGetOrSub, kTopicAndConsumerGroup, kAdmin, kAnyRole, kReadOnly, dead_letters,
        Count),
    ROW(kClaimTopic, kSubOrPub, kTopic, kAdmin, kTableChange, kFenced, namespaces, Claim),
};
#undef STATS_ROW
#undef ROW

constexpr int32_t kCodes[] = {
#define ORBITMQ_REQUEST_CODE(name, value) value,
#include "remoting/protocol/codes.def"
};

constexpr bool IsServed(int32_t code) {
  for (const HandlerRow& row : kRows) {
    if (row.request.code == code) return true;
  }
  return false;
}
constexpr size_t ServedCount() {
  size_t served = 0;
  for (const int32_t code : kCodes) served += IsServed(code) ? 1 : 0;
  return served;
}
static_assert(ServedCount() == kRows.size(), "each row must have a unique code from codes.def");

constexpr bool RowsAreSorted() {
  for (size_t i = 1; i < kRows.size(); ++i) {
    if (kRows[i - 1].request.code >= kRows[i].request.code) return false;
  }
  return true;
}
static_assert(RowsAreSorted(), "rows must be sorted by code");

constexpr bool WritesButIsMarkedReadOnly(const HandlerRow& row) {
  const net::Action action = row.request.action;
  return row.ack == kReadOnly && action != kGet && action != kList && action != kSub;
}
static_assert(std::ranges::none_of(kRows, WritesButIsMarkedReadOnly),
              "a request that writes must be gated or marked exempt");

// The codes that this broker does not serve: unsupported, meant for NameServers, controllers, proxies
// or clients, or not part of any Apache release.
constexpr auto kRejectedCodes = [] {
  std::array<int32_t, std::size(kCodes) - kRows.size()> rejected{};
  size_t at = 0;
  for (const int32_t code : kCodes) {
    if (!IsServed(code)) rejected[at++] = code;
  }
  return rejected;
}();

auto ConfigurationCheckOf(const AccessControl* access) {
  return [access](const net::ServerRequest& request) {
    return access == nullptr || access->Permits(request.principal().get(), {Code::kUpdateBrokerConfig});
  };
}

auto MemberCheckOf(const AccessControl* access) {
  return [access](const net::ServerRequest& request, const std::string& group) {
    return access == nullptr ||
           access->Permits(request.principal().get(), {Code::kGetConsumerConnectionList, group});
  };
}

auto DenialSearchOf(const AccessControl* access) {
  return [access](const std::string& group) {
    return access == nullptr ? std::nullopt : access->FindDeniedConsumer(group);
  };
}

RemoteConsumers::Dependencies ClusterOf(const Handlers::Dependencies& p) {
  return {p.replica.deps.loop, p.identity, p.replica.resolver, *p.replica.rpc,
          [&tables = p.replica.cluster_tables] { return tables.ReplicaGroups(); }};
}

}  // namespace

Handlers::Handlers(const Dependencies& p)
    : put(PutContextOf(p.options, p.env.clock())),
      reads(p.options, p.store, p.read_pool, p.limits[Limit::kQueuedRequests]),
      claims(p.clients, p.limits[Limit::kQueueLockMemory]),
      send({p.env, p.options, p.identity, p.topics, p.groups, p.locks, p.clients.requesters(), p.store,
            p.stats, p.limits, p.replica.deps.format_level, put, p.dedup_executor}),
      offsets({p.options, p.topics, p.groups, p.offsets, p.clients, claims, p.store, p.env.clock(),
               p.read_pool, p.limits[Limit::kQueuedRequests],
               p.durable_state == nullptr ? nullptr : &p.durable_state->journal}),
      pull({p.env, p.options, p.topics, p.groups, p.clients, p.offsets, offsets.first_offsets(), reads,
            p.parked_requests, p.store, p.stats, p.replica.replicas, p.limits[Limit::kParkedRequests]}),
      clients({p.env, p.options, p.topics, p.groups, p.offsets, p.clients, p.locks,
               [&time = p.promotion_time] {
                 return ClientHandler::PromotionTimes{time.since_ms(), time.inherited_ms()};
               },
               p.parked_requests, p.housekeeping, p.replica.deps.disk, p.replica.deps.format_level}),
      retry({p.env, p.options, p.identity, p.topics, p.groups, p.offsets, p.store, p.stats, p.quota_ledger,
             put}),
      assignment({p.options, p.groups, p.clients, p.replica.routes, p.assignment_executor}),
      query(p.options, p.store),
      reply({p.env.clock(), p.options, p.identity, p.topics, p.clients.requesters(), p.store, p.stats,
             p.limits[Limit::kUnconfirmedReplies]}),
      namespaces(p.env.log(), p.topics, p.replica.deps.format_level),
      topic_admin({p.env, p.options, p.identity, p.topics, p.offsets, p.clients, p.store, p.stats,
                   p.parked_requests, p.draining_queues,
                   [&replica = p.replica] {
                     if (replica.role.role_view().state() != RoleView::State::kSlave) return false;
                     replica.SyncTablesNow();
                     return true;
                   },
                   p.groups, p.replica.deps.worker, ClusterOf(p), ConfigurationCheckOf(p.access),
                   p.durable_state == nullptr ? nullptr : &p.durable_state->topic_commands,
                   p.durable_state == nullptr ? nullptr : &p.durable_state->ack_gate}),
      group_admin({p.env, p.topics, p.groups, p.offsets, p.clients, p.stats, topic_admin,
                   p.replica.deps.format_level, p.store}),
      consumer_discovery(
          {p.env, p.replica.deps.worker, p.replica.deps.format_level, p.topics, p.groups, p.offsets, p.store,
           ClusterOf(p),
           [&role = p.replica.deps.role_view] { return role.state() == RoleView::State::kMaster; }}),
      lite_lag({p.env.clock(), p.replica.deps.worker, p.options, p.topics, p.groups, p.offsets, p.store,
                p.services}),
      lite_expiry({p.env, p.replica.deps.worker, p.options, p.identity, p.topics, p.offsets,
                   p.services.terms(), p.replica.deps.format_level, p.store, p.durable_state, lite_lag}),
      lite_admin({p.options, p.topics, p.groups, p.offsets, p.store, p.services, p.limits, lite_lag,
                  MemberCheckOf(p.access)}),
      offset_admin({p.env, p.options, p.identity, p.topics, p.groups, p.clients, p.offsets, p.store, p.stats,
                    p.deleted_unread, lite_lag, p.parked_requests, p.replica.deps.worker,
                    DenialSearchOf(p.access)}),
      broker_admin({p.env,
                    p.options,
                    p.topics,
                    p.identity,
                    p.clients,
                    p.groups,
                    p.services,
                    p.store,
                    p.stats,
                    p.ha,
                    *p.replica.policy,
                    p.replica.role.role_view(),
                    p.limits,
                    p.env.clock().Wall(),
                    [&replica = p.replica] { replica.OptionsChanged(); },
                    p.offsets_lowered,
                    OptionChanges(p.option_overrides),
                    p.retention,
                    *p.replica.rpc,
                    p.replica.replicas,
                    p.durable_state == nullptr ? nullptr : &p.durable_state->ack_gate}),
      relay({p.env, p.identity, p.topics, p.groups, p.clients, p.store}),
      dead_letters({p.env.clock(), p.options, p.identity, p.topics, p.groups, p.offsets, p.clients, p.store,
                    p.stats, p.quota_ledger}),
      ha_admin({p.options, p.identity, p.ha, p.replica.role.role_view(), p.store, p.promotion_time,
                p.replica.deps.format_level, p.replica.initial_level, p.split_brain, p.elected_role}),
      archive_admin({p.identity, p.replica.role.role_view(), p.replica.deps.format_level, p.store}),
      user_admin({p.env.clock(), p.env.files(), p.options, p.users, p.replica.cluster_tables}),
      quota_admin({p.env.log(), p.options, p.quotas, p.quota_ledger, p.replica.cluster_tables}),
      console_admin(
          {p.env.clock(), p.identity, p.topics, p.offsets, p.clients, p.store, p.stats, lite_lag,
           p.replica.role.role_view(),
           [access = p.access](const net::ServerRequest& request, const proto::RightsQuestion& question) {
             return IsServed(question.code) &&
                    (access == nullptr || access->Permits(request.principal().get(), question));
           }}),
      metric_sweeper({p.env.clock(), p.topics, p.groups, p.stats, p.deleted_unread, p.services}),
      unread_scanner({p.env.clock(), p.replica.deps.worker, p.options, p.topics, p.offsets, p.store,
                      [&replica = p.replica] {
                        return replica.deps.role_view.state() == RoleView::State::kMaster ||
                               replica.tables.copied_generation() != 0;
                      }}),
      cluster_tables(p.replica.cluster_tables),
      services(p.services) {}

void Handlers::Sweep() {
  broker_admin.ClearDiscardedLogEnd();
  claims.Sweep();
  console_admin.Sample();
  consumer_discovery.Poll();
  lite_lag.Poll();
  metric_sweeper.Poll();
  offsets.first_offsets().Sweep();
  topic_admin.ResolveUnknownGroups();
  unread_scanner.Poll();
}

std::span<const HandlerRow> HandlerTable() { return kRows; }

const net::RequestKind& KindOfRequest(int32_t code) {
  const auto row =
      std::ranges::lower_bound(kRows, code, {}, [](const HandlerRow& r) { return r.request.code; });
  ORBITMQ_CHECK(row != kRows.end() && row->request.code == code, "the code must be in the handler table");
  return row->request;
}

std::span<const int32_t> RejectedCodes() { return kRejectedCodes; }

}  // namespace orbitmq::broker
