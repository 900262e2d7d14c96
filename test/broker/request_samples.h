// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "common/filter/subscription.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/archive_bodies.h"
#include "remoting/protocol/bodies/cluster/broker_inspection.h"
#include "remoting/protocol/bodies/cluster/lite_reports.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/messages/timer_bodies.h"
#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "remoting/protocol/headers/headers.h"
#include "test/remoting/sample_request.h"

// A sample request for each row of the handler table.
namespace orbitmq::broker::samples {

using net::Sample;
using net::SampleRequest;
using net::SampleWithoutHeader;
using Code = proto::RequestCode;

inline SampleRequest WithBody(int32_t code, std::string body, net::Subjects subjects) {
  SampleRequest sample = SampleWithoutHeader(code);
  sample.command.body.emplace_back(std::move(body));
  sample.expected = std::move(subjects);
  return sample;
}

inline SampleRequest Heartbeat(int32_t code) {
  proto::HeartbeatData heartbeat;
  heartbeat.client_id = "client";
  heartbeat.producer_data_set.push_back({.group_name = "producers"});
  for (const std::string name : {"1", "2"}) {
    proto::ConsumerData consumer;
    consumer.group_name = "group" + name;
    consumer.subscription_data_set.push_back(*BuildSubscription("topic" + name, "*"));
    heartbeat.consumer_data_set.push_back(std::move(consumer));
  }
  return WithBody(code, proto::EncodeBody(heartbeat), {{"topic1", "topic2"}, {"group1", "group2"}});
}

template <class Body>
inline SampleRequest Lock(int32_t code) {
  Body lock;
  lock.client_id = "client";
  lock.consumer_group = "group";
  lock.mq_set = {{"topic1", "b0", 0}, {"topic1", "b0", 1}, {"topic2", "b0", 0}};
  return WithBody(code, proto::EncodeBody(lock), {{"topic1", "topic2"}, {"group"}});
}

inline SampleRequest ClientCheck(int32_t code) {
  proto::CheckClientRequestBody check;
  check.group = "group";
  check.subscription_data = *BuildSubscription("topic", "*");
  return WithBody(code, proto::EncodeBody(check), {{"topic"}, {"group"}});
}

inline SampleRequest Assignment(int32_t code) {
  const proto::QueryAssignmentRequestBody query{.consumer_group = "group", .topic = "topic"};
  return WithBody(code, proto::EncodeBody(query), {{"topic"}, {"group"}});
}

inline SampleRequest RequestMode(int32_t code) {
  proto::SetMessageRequestModeRequestBody mode;
  mode.consumer_group = "group";
  mode.topic = "topic";
  return WithBody(code, proto::EncodeBody(mode), {{"topic"}, {"group"}});
}

inline SampleRequest TopicList(int32_t code) {
  proto::CreateTopicListRequestBody list;
  list.topic_config_list.resize(2);
  list.topic_config_list[0].topic_name = "topic1";
  list.topic_config_list[1].topic_name = "topic2";
  return WithBody(code, proto::EncodeBody(list), {{"topic1", "topic2"}, {}});
}

inline SampleRequest GroupConfig(int32_t code) {
  proto::SubscriptionGroupConfig group;
  group.group_name = "group";
  return WithBody(code, proto::EncodeBody(group), {{}, {"group"}});
}

inline SampleRequest BatchOfAcks(int32_t code) {
  const proto::BatchAcks batch{.acks = {{.consumer_group = "group", .topic = "topic", .offsets = {0}}}};
  return WithBody(code, proto::EncodeBatchAcks(batch), {{"topic"}, {"group"}});
}

inline SampleRequest LiteSubscription(int32_t code) {
  const proto::LiteSubscriptionChanges changes{
      {{.action = "COMPLETE_REMOVE", .client_id = "client", .group = "group", .topic = "topic"}}};
  return WithBody(code, proto::EncodeBody(changes), {{"topic"}, {"group"}});
}

inline SampleRequest GroupConfigs(int32_t code) {
  proto::SubscriptionGroupList list;
  list.group_config_list.resize(2);
  list.group_config_list[0].group_name = "group1";
  list.group_config_list[1].group_name = "group2";
  return WithBody(code, proto::EncodeBody(list), {{}, {"group1", "group2"}});
}

// One sample for each request code that the broker serves.
inline const std::map<int32_t, net::MakeSample> kSamples = {
    {Code::kSendMessage, Sample<proto::SendMessageRequestHeader>},
    {Code::kPullMessage, Sample<proto::PullMessageRequestHeader>},
    {Code::kQueryMessage, Sample<proto::QueryMessageRequestHeader>},
    {Code::kQueryConsumerOffset, Sample<proto::QueryConsumerOffsetRequestHeader>},
    {Code::kUpdateConsumerOffset, Sample<proto::UpdateConsumerOffsetRequestHeader>},
    {Code::kUpdateAndCreateTopic, Sample<proto::CreateTopicRequestHeader>},
    {Code::kUpdateAndCreateTopicList, TopicList},
    {Code::kGetAllTopicConfig, Sample<proto::GetAllTopicConfigRequestHeader>},
    {Code::kUpdateBrokerConfig, SampleWithoutHeader},
    {Code::kGetBrokerConfig, SampleWithoutHeader},
    {Code::kGetBrokerRuntimeInfo, SampleWithoutHeader},
    {Code::kSearchOffsetByTimestamp, Sample<proto::SearchOffsetRequestHeader>},
    {Code::kGetMaxOffset, Sample<proto::GetMaxOffsetRequestHeader>},
    {Code::kGetMinOffset, Sample<proto::GetMinOffsetRequestHeader>},
    {Code::kGetEarliestMsgStoretime, Sample<proto::GetEarliestMsgStoretimeRequestHeader>},
    {Code::kViewMessageById, Sample<proto::ViewMessageRequestHeader>},
    {Code::kHeartBeat, Heartbeat},
    {Code::kUnregisterClient, Sample<proto::UnregisterClientRequestHeader>},
    {Code::kConsumerSendMsgBack, Sample<proto::ConsumerSendMsgBackRequestHeader>},
    {Code::kEndTransaction, Sample<proto::EndTransactionRequestHeader>},
    {Code::kGetConsumerListByGroup, Sample<proto::GetConsumerListByGroupRequestHeader>},
    {Code::kLockBatchMq, Lock<proto::LockBatchRequestBody>},
    {Code::kUnlockBatchMq, Lock<proto::UnlockBatchRequestBody>},
    {Code::kGetAllConsumerOffset, SampleWithoutHeader},
    {Code::kGetAllDelayOffset, SampleWithoutHeader},
    {Code::kCheckClientConfig, ClientCheck},
    {Code::kGetBrokerLiteInfo, SampleWithoutHeader},
    {Code::kGetParentTopicInfo, Sample<proto::GetParentTopicRequestHeader>},
    {Code::kGetLiteTopicInfo, Sample<proto::GetLiteTopicRequestHeader>},
    {Code::kGetLiteClientInfo, Sample<proto::GetLiteClientRequestHeader>},
    {Code::kGetLiteGroupInfo, Sample<proto::GetLiteGroupRequestHeader>},
    {Code::kTriggerLiteDispatch, Sample<proto::TriggerLiteDispatchRequestHeader>},
    {Code::kGetTimerCheckPoint, SampleWithoutHeader},
    {Code::kGetTimerMetrics, SampleWithoutHeader},
    {Code::kGetPendingTimers, Sample<proto::PendingTimersRequestHeader>},
    {Code::kMoveTimers, Sample<proto::MoveTimersRequestHeader>},
    {Code::kRecallMessage, Sample<proto::RecallMessageRequestHeader>},
    {Code::kUpdateAndCreateSubscriptiongroup, GroupConfig},
    {Code::kGetAllSubscriptiongroupConfig, Sample<proto::GetAllSubscriptionGroupRequestHeader>},
    {Code::kGetTopicStatsInfo, Sample<proto::GetTopicStatsInfoRequestHeader>},
    {Code::kGetConsumerConnectionList, Sample<proto::GetConsumerConnectionListRequestHeader>},
    {Code::kGetProducerConnectionList, Sample<proto::GetProducerConnectionListRequestHeader>},
    {Code::kDeleteSubscriptiongroup, Sample<proto::DeleteSubscriptionGroupRequestHeader>},
    {Code::kGetConsumeStats, Sample<proto::GetConsumeStatsRequestHeader>},
    {Code::kDeleteTopicInBroker, Sample<proto::DeleteTopicRequestHeader>},
    {Code::kInvokeBrokerToResetOffset, Sample<proto::ResetOffsetRequestHeader>},
    {Code::kInvokeBrokerToGetConsumerStatus, Sample<proto::GetConsumerStatusRequestHeader>},
    {Code::kUpdateAndCreateSubscriptiongroupList, GroupConfigs},
    {Code::kQueryTopicConsumeByWho, Sample<proto::QueryTopicConsumeByWhoRequestHeader>},
    {Code::kQueryConsumeTimeSpan, Sample<proto::QueryConsumeTimeSpanRequestHeader>},
    {Code::kGetSystemTopicListFromBroker, SampleWithoutHeader},
    {Code::kCleanExpiredConsumequeue, SampleWithoutHeader},
    {Code::kGetConsumerRunningInfo, Sample<proto::GetConsumerRunningInfoRequestHeader>},
    {Code::kQueryCorrectionOffset, Sample<proto::QueryCorrectionOffsetHeader>},
    {Code::kConsumeMessageDirectly, Sample<proto::ConsumeMessageDirectlyResultRequestHeader>},
    {Code::kCloneGroupOffset, Sample<proto::CloneGroupOffsetRequestHeader>},
    {Code::kViewBrokerStatsData, Sample<proto::ViewBrokerStatsDataRequestHeader>},
    {Code::kCleanUnusedTopic, SampleWithoutHeader},
    {Code::kGetBrokerConsumeStats, Sample<proto::GetConsumeStatsInBrokerHeader>},
    {Code::kQueryConsumeQueue, Sample<proto::QueryConsumeQueueRequestHeader>},
    {Code::kResumeCheckHalfMessage, Sample<proto::ResumeCheckHalfMessageRequestHeader>},
    {Code::kGetAllProducerInfo, Sample<proto::GetAllProducerInfoRequestHeader>},
    {Code::kDeleteExpiredCommitlog, SampleWithoutHeader},
    {Code::kQueryTopicsByConsumer, Sample<proto::QueryTopicsByConsumerRequestHeader>},
    {Code::kQuerySubscriptionByConsumer, Sample<proto::QuerySubscriptionByConsumerRequestHeader>},
    {Code::kGetTopicConfig, Sample<proto::GetTopicConfigRequestHeader>},
    {Code::kGetSubscriptiongroupConfig, Sample<proto::GetSubscriptionGroupConfigRequestHeader>},
    {Code::kUpdateAndGetGroupForbidden, Sample<proto::UpdateGroupForbiddenRequestHeader>},
    {Code::kLitePullMessage, Sample<proto::PullMessageRequestHeader>},
    {Code::kQueryAssignment, Assignment},
    {Code::kSetMessageRequestMode, RequestMode},
    {Code::kGetAllMessageRequestMode, SampleWithoutHeader},
    {Code::kExchangeBrokerHaInfo, Sample<proto::ExchangeHAInfoRequestHeader>},
    {Code::kGetBrokerHaStatus, Sample<proto::GetBrokerHaStatusRequestHeader>},
    {Code::kGetBrokerEpochCache, SampleWithoutHeader},
    {Code::kNotifyBrokerRoleChanged, SampleWithoutHeader},
    {Code::kPopMessage, Sample<proto::PopMessageRequestHeader>},
    {Code::kAckMessage, Sample<proto::AckMessageRequestHeader>},
    {Code::kPeekMessage, Sample<proto::PeekMessageRequestHeader>},
    {Code::kChangeMessageInvisibletime, Sample<proto::ChangeInvisibleTimeRequestHeader>},
    {Code::kNotification, Sample<proto::NotificationRequestHeader>},
    {Code::kPollingInfo, Sample<proto::PollingInfoRequestHeader>},
    {Code::kPopLiteMessage, Sample<proto::PopLiteMessageRequestHeader>},
    {Code::kLiteSubscriptionCtl, LiteSubscription},
    {Code::kBatchAckMessage, BatchOfAcks},
    {Code::kResendDeadLetters, Sample<proto::DeadLettersRequestHeader>},
    {Code::kDiscardDeadLetters, Sample<proto::DeadLettersRequestHeader>},
    {Code::kCountDeadLetters, Sample<proto::DeadLettersRequestHeader>},
    {Code::kGetDeadLetterStates, Sample<proto::DeadLettersRequestHeader>},
    {Code::kGetInFlightMessages, Sample<proto::GetInFlightRequestHeader>},
    {Code::kReleaseInFlightMessages, Sample<proto::ReleaseInFlightRequestHeader>},
    {Code::kUpdateLease, Sample<proto::UpdateLeaseRequestHeader>},
    {Code::kReportGrpcUse, Sample<proto::ReportGrpcUseRequestHeader>},
    {Code::kClaimTopic, Sample<proto::ClaimTopicRequestHeader>},
    {Code::kPurgeTopic, Sample<proto::DeleteTopicRequestHeader>},
    {Code::kGetEndedTransactions, SampleWithoutHeader},
    {Code::kGetOpenTransactions, SampleWithoutHeader},
    {Code::kGetExpiredQueues, SampleWithoutHeader},
    {Code::kGetTopicRetention, SampleWithoutHeader},
    {Code::kReleaseUserLimits, Sample<proto::LimitsRequestHeader>},
    {Code::kConsoleLogin, Sample<proto::ConsoleLoginRequestHeader>},
    {Code::kGetLimits, SampleWithoutHeader},
    {Code::kGetTableCopies, SampleWithoutHeader},
    {Code::kGetServerVersion, SampleWithoutHeader},
    {Code::kRaiseFormatLevel, Sample<proto::RaiseFormatLevelRequestHeader>},
    {Code::kGetArchiveReport, Sample<proto::GetArchiveReportRequestHeader>},
    {Code::kChangeArchive, Sample<proto::ChangeArchiveRequestHeader>},
    {Code::kVerifyArchive, Sample<proto::VerifyArchiveRequestHeader>},
    {Code::kGetRetentionTable, SampleWithoutHeader},
    {Code::kGetLiteTopics, Sample<proto::GetLiteTopicsRequestHeader>},
    {Code::kGetUnsavedConfig, SampleWithoutHeader},
    {Code::kDescribeBrokerConfig, SampleWithoutHeader},
    {Code::kGetAuditLog, SampleWithoutHeader},
    {Code::kAuthCreateUser, Sample<proto::UserRequestHeader>},
    {Code::kAuthUpdateUser, Sample<proto::UserRequestHeader>},
    {Code::kAuthDeleteUser, Sample<proto::UserRequestHeader>},
    {Code::kAuthGetUser, Sample<proto::UserRequestHeader>},
    {Code::kAuthListUser, Sample<proto::ListUsersRequestHeader>},
    {Code::kAuthCreateAcl, Sample<proto::AclRequestHeader>},
    {Code::kAuthUpdateAcl, Sample<proto::AclRequestHeader>},
    {Code::kAuthDeleteAcl, Sample<proto::AclRequestHeader>},
    {Code::kAuthGetAcl, Sample<proto::AclRequestHeader>},
    {Code::kAuthListAcl, Sample<proto::ListAclsRequestHeader>},
    {Code::kGetUserTable, SampleWithoutHeader},
    {Code::kUpdateQuota, SampleWithoutHeader},
    {Code::kGetQuotas, SampleWithoutHeader},
    {Code::kSendMessageV2, Sample<proto::SendMessageRequestHeader, proto::NameForm::kShort>},
    {Code::kSendReplyMessage, Sample<proto::SendMessageRequestHeader>},
    {Code::kSendReplyMessageV2, Sample<proto::SendMessageRequestHeader, proto::NameForm::kShort>},
    {Code::kSendBatchMessage, Sample<proto::SendMessageRequestHeader, proto::NameForm::kShort>},
};

}  // namespace orbitmq::broker::samples
