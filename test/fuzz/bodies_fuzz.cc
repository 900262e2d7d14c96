// SPDX-License-Identifier: Apache-2.0
// Fuzzes every body decoder. A decoded body must encode and decode again to an equal value.
#include "common/base/check.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "remoting/protocol/bodies/cluster/register_broker.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "test/fuzz/fuzz_driver.h"
#include "test/fuzz/golden_corpus.h"

namespace orbitmq::proto {
namespace {

template <class... Bodies>
struct BodyList {};
using AllBodies =
    BodyList<BrokerStatsData, CheckClientRequestBody, ClusterInfo, ConsumeMessageDirectlyResult, ConsumeStats,
             ConsumeStatsList, ConsumerConnection, ConsumerOffsetSerializeWrapper, ConsumerRunningInfo,
             CreateTopicListRequestBody, DataVersion, DelayOffsetSerializeWrapper,
             GetBrokerMemberGroupResponseBody, GetConsumerListByGroupResponseBody, GetConsumerStatusBody,
             GroupForbidden, GroupList, HARuntimeInfo, HeartbeatData, KVTable, LockBatchRequestBody,
             LockBatchResponseBody, MessageRequestModeSerializeWrapper, ProducerConnection, ProducerTableInfo,
             QueryAssignmentRequestBody, QueryAssignmentResponseBody, QueryConsumeQueueResponseBody,
             QueryConsumeTimeSpanBody, QueryCorrectionOffsetBody, QuerySubscriptionResponseBody,
             RegisterBrokerBody, ResetOffsetBody, ResetOffsetBodyForC, SetMessageRequestModeRequestBody,
             SubscriptionGroupConfig, SubscriptionGroupList, SubscriptionGroupWrapper, TopicConfig,
             TopicConfigAndMappingSerializeWrapper, TopicConfigAndQueueMapping, TopicConfigSerializeWrapper,
             TopicList, TopicQueueMappingDetail, TopicQueueMappingInfo, TopicRouteData, TopicStatsTable,
             UnlockBatchRequestBody, SyncStateSet, ElectMasterResponseBody, BrokerReplicasInfo,
             EpochEntryCache>;

template <class Body>
bool ReadBody(std::string_view input) {
  const Result<Body> body = DecodeBody<Body>(input);
  if (!body.ok()) {
    ORBITMQ_CHECK(!body.status().text().empty(), "a body was rejected without a reason");
    return false;
  }
  for (JsonStyle style : {JsonStyle::kFastjson, JsonStyle::kStandard}) {
    const std::string text = EncodeBody(*body, style);
    const Result<Body> again = DecodeBody<Body>(text);
    ORBITMQ_CHECK(again.ok(), "an encoded body does not decode");
    // The escaped style replaces invalid UTF-8, so only the raw style is compared.
    if (style == JsonStyle::kFastjson)
      ORBITMQ_CHECK(EncodeBody(*again, style) == text, "a body does not round-trip");
  }
  return true;
}

template <class... Bodies>
int ReadAll(std::string_view input, BodyList<Bodies...>) {
  return (static_cast<int>(ReadBody<Bodies>(input)) + ...);
}

fuzz::Outcome ReadAnyBody(std::string_view input) {
  const int accepted = ReadAll(input, AllBodies());
  for (int32_t version : {36, 407, kProtocolVersion}) {
    (void)DecodeRegistration(input, {.compressed = true}, version);
    (void)DecodeRegistration(input, {.compressed = false}, version);
  }
  return accepted > 0 ? fuzz::Outcome::kAccepted : fuzz::Outcome::kRejected;
}

}  // namespace
}  // namespace orbitmq::proto

orbitmq::fuzz::FuzzCase orbitmq::fuzz::GetFuzzCase() { return {GoldenBodies, proto::ReadAnyBody}; }
