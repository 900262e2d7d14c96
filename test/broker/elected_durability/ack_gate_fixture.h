// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/handler_table.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/cluster/archive_bodies.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/protocol/bodies/messages/timer_bodies.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "remoting/protocol/headers/pop.h"
#include "test/broker/access/access_requests.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {

// A replica group with three messages in the topic T, and a sample of each gated request.
class AckGateTest : public ControllerModeTest {
 protected:
  AckGateTest() : ControllerModeTest(store::FlushMode::kSync, access::WithUserTable(), {}, EnableFeatures) {}
  static void EnableFeatures(BrokerOptions& options) {
    options.enable_lmq = options.enable_multi_dispatch = true;
    options.grpc_server_port = kStandardGrpcPort;
  }
  void SetUp() override {
    master_ = &Master();
    caller_ = std::make_unique<sim::Probe>(world_, "10.0.9.7", std::chrono::seconds(10));
    ASSERT_EQ(Send(*master_, 3), 3);
    Commit(0);
  }

  proto::Command CallOk(proto::Command request) {
    proto::Command reply = Call(master_->address(), std::move(request));
    EXPECT_EQ(reply.code, 0) << reply.remark;
    return reply;
  }
  static proto::Command SendRequest(int32_t code, std::string properties = {}, int32_t sys_flag = 0) {
    proto::SendMessageRequestHeader header;
    header.producer_group = "P";
    header.topic = "T";
    header.default_topic = "TBW102";
    header.sys_flag = sys_flag;
    header.properties = std::move(properties);
    header.batch = code == Code::kSendBatchMessage;
    std::string body = "body";
    if (*header.batch) AppendBatchEntry({.flag = 0, .body = "body", .properties = {}}, body = {});
    proto::Command request = proto::MakeRequest(code, header, proto::SendNameForm(code));
    request.body.emplace_back(std::move(body));
    return request;
  }
  proto::SendMessageResponseHeader Stored(std::string properties, int32_t sys_flag = 0) {
    const auto reply = CallOk(SendRequest(Code::kSendMessage, std::move(properties), sys_flag));
    return *proto::DecodeHeader<proto::SendMessageResponseHeader>(reply);
  }
  proto::SendMessageResponseHeader Half(const std::string& id) {
    std::string properties;
    AppendProperty(properties, property::kTransactionPrepared, "true");
    AppendProperty(properties, property::kProducerGroup, "P");
    AppendProperty(properties, property::kUniqueKey, id);
    return Stored(properties, static_cast<int32_t>(TransactionType::kPrepared));
  }
  proto::Command EndRequest(const std::string& id, TransactionType type) {
    const auto half = Half(id);
    return proto::MakeRequest(Code::kEndTransaction,
                              proto::EndTransactionRequestHeader{
                                  .topic = "T",
                                  .producer_group = "P",
                                  .tran_state_table_offset = half.queue_offset,
                                  .commit_log_offset = DecodeOffsetMessageId(half.msg_id)->log_offset.value,
                                  .commit_or_rollback = static_cast<int32_t>(type),
                                  .msg_id = id});
  }
  static proto::Command PopRequest() {
    return proto::MakeRequest(
        Code::kPopMessage,
        proto::PopMessageRequestHeader{
            .consumer_group = "G", .topic = "T", .max_msg_nums = 1, .invisible_time = 60'000});
  }
  // Pops the first message and returns its handle.
  proto::PopHandle Popped() {
    const auto header = *proto::DecodeHeader<proto::PopMessageResponseHeader>(CallOk(PopRequest()));
    return {0, header.pop_time, header.invisible_time, header.revive_qid, proto::PopSource::kTopic, "b0", 0,
            0};
  }
  proto::Command AckRequest() {
    return proto::MakeRequest(Code::kAckMessage,
                              proto::AckMessageRequestHeader{"G", "T", 0, EncodePopHandle(Popped())});
  }
  template <class Body>
  static proto::Command WithBody(int32_t code, const Body& body) {
    return net::BareRequest(code, proto::EncodeBody(body));
  }

  // Builds a request that succeeds on a healthy master, and creates the state that it needs on the master.
  std::optional<proto::Command> MessageRequest(int32_t code) {
    switch (code) {
      case Code::kSendMessage:
      case Code::kSendMessageV2:
      case Code::kSendBatchMessage:
        return SendRequest(code);
      case Code::kUpdateConsumerOffset: {
        proto::UpdateConsumerOffsetRequestHeader header;
        header.consumer_group = "G";
        header.topic = "T";
        header.commit_offset = 1;
        return proto::MakeRequest(code, header);
      }
      case Code::kConsumerSendMsgBack:
        return proto::MakeRequest(code, proto::ConsumerSendMsgBackRequestHeader{
                                            DecodeOffsetMessageId(Stored({}).msg_id)->log_offset.value, "G"});
      case Code::kEndTransaction:
        return EndRequest("id", TransactionType::kCommit);
      case Code::kResumeCheckHalfMessage:
        return proto::MakeRequest(code, proto::ResumeCheckHalfMessageRequestHeader{"T", Half("id").msg_id});
      case Code::kRecallMessage:
        return proto::MakeRequest(code, proto::RecallMessageRequestHeader{"P", "T",
                                                                          Stored("TIMER_DELAY_SEC\001"
                                                                                 "600\002")
                                                                              .recall_handle});
      case Code::kDiscardDeadLetters:
      case Code::kResendDeadLetters: {
        const int64_t log_offset = DecodeOffsetMessageId(Stored({}).msg_id)->log_offset.value;
        CallOk(proto::MakeRequest(Code::kConsumerSendMsgBack,
                                  proto::ConsumerSendMsgBackRequestHeader{log_offset, "G", -1}));
        proto::Command request = proto::MakeRequest(code, proto::DeadLettersRequestHeader{"G", "%DLQ%G"});
        request.body.emplace_back(proto::EncodeBody(proto::ResendDeadLettersBody{}));
        return request;
      }
      case Code::kReleaseInFlightMessages: {
        const proto::InFlightDelivery delivery{.pop_time = Popped().pop_time_ms, .topic = "T"};
        proto::Command request = proto::MakeRequest(code, proto::ReleaseInFlightRequestHeader{"G", "T"});
        request.body.emplace_back(proto::EncodeBody(proto::InFlightDeliveryList{{delivery}}));
        return request;
      }
      case Code::kUpdateLease: {
        proto::Command pop = PopRequest();
        pop.ext.Set(proto::kLeaseHolderKey, "client");
        CallOk(std::move(pop));
        return proto::MakeRequest(
            code, proto::UpdateLeaseRequestHeader{"G", "client",
                                                  static_cast<int32_t>(proto::LeaseAction::kRelease)});
      }
      case Code::kClaimTopic:
        EXPECT_EQ(
            CallForCode(at_controller_, Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{3}), 0);
        RunSeconds(6);
        return proto::MakeRequest(code, proto::ClaimTopicRequestHeader{"T", "prod"});
      case Code::kMoveTimers:
        return proto::MakeRequest(
            code, proto::MoveTimersRequestHeader{
                      "T", Stored(StrCat("TIMER_DELAY_SEC\001", 600, "\002")).recall_handle, "b1"});
      case Code::kPopMessage:
        return PopRequest();
      case Code::kAckMessage:
        return AckRequest();
      case Code::kChangeMessageInvisibletime:
        return proto::MakeRequest(
            code, proto::ChangeInvisibleTimeRequestHeader{"G", "T", 0, EncodePopHandle(Popped()), 0, 30'000});
      case Code::kBatchAckMessage: {
        const proto::PopHandle handle = Popped();
        const proto::BatchAck ack{
            "G", "T", handle.source, 0, 0, handle.pop_time_ms, handle.invisible_ms, handle.revive_queue, {0}};
        return net::BareRequest(code, proto::EncodeBatchAcks({"b0", {ack}}));
      }
      default:
        return std::nullopt;
    }
  }
  std::optional<proto::Command> LiteRequest(int32_t code) {
    if (code != Code::kLiteSubscriptionCtl && code != Code::kPopLiteMessage) return std::nullopt;
    EXPECT_EQ(CallForCode(at_controller_, Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}),
              0);
    RunSeconds(6);
    proto::CreateTopicRequestHeader topic{"T", "TBW102", 4, 4, 6};
    topic.attributes = "+message.type=LITE";
    CallOk(proto::MakeRequest(Code::kUpdateAndCreateTopic, topic));
    proto::SubscriptionGroupConfig group;
    group.group_name = "G";
    group.attributes["+lite.bind.topic"] = "T";
    CallOk(WithBody(Code::kUpdateAndCreateSubscriptiongroup, group));
    const proto::Command subscribe =
        WithBody(Code::kLiteSubscriptionCtl,
                 proto::LiteSubscriptionChanges{{{"PARTIAL_ADD", "client", "G", {"x", "y"}, {}, "T"}}});
    if (code == subscribe.code) return subscribe;
    for (const char* name : {"x", "y"}) Stored(StrCat(kLiteTopicProperty, '\1', name, '\2'));
    CallOk(subscribe);
    return proto::MakeRequest(code, proto::PopLiteMessageRequestHeader{"client", "G", "T", 1, 60'000});
  }
  std::optional<proto::Command> UserRequest(int32_t code) {
    if (KindOfRequest(code).scope != net::Scope::kSuperUser) return std::nullopt;
    if (code == Code::kChangeArchive)
      return access::As("admin", proto::MakeRequest(code, proto::ChangeArchiveRequestHeader{"discard"}));
    CallOk(access::As("admin", access::PutUser("alice")));
    proto::Command request = access::PutUser("alice");
    if (code >= Code::kAuthCreateAcl) request = access::PutAcl("alice", {access::Allow("Topic:T", "Pub")});
    request.code = code;
    return access::As("admin", std::move(request));
  }
  static std::optional<proto::Command> AdminRequest(int32_t code) {
    proto::TopicConfig topic;
    topic.topic_name = "New";
    proto::SubscriptionGroupConfig group;
    group.group_name = "New";
    switch (code) {
      case Code::kUpdateAndCreateTopic:
        return proto::MakeRequest(code, proto::CreateTopicRequestHeader{"New", "TBW102", 2, 2, 6});
      case Code::kUpdateAndCreateTopicList:
        return WithBody(code, proto::CreateTopicListRequestBody{{topic}});
      case Code::kUpdateAndCreateSubscriptiongroup:
        return WithBody(code, group);
      case Code::kUpdateAndCreateSubscriptiongroupList:
        return WithBody(code, proto::SubscriptionGroupList{{group}});
      case Code::kDeleteSubscriptiongroup:
        return proto::MakeRequest(code, proto::DeleteSubscriptionGroupRequestHeader{"G", true});
      case Code::kDeleteTopicInBroker:
      case Code::kPurgeTopic:
        return proto::MakeRequest(code, proto::DeleteTopicRequestHeader{"T"});
      case Code::kInvokeBrokerToResetOffset:
        return proto::MakeRequest(code, proto::ResetOffsetRequestHeader{"T", "G", 0, 1});
      case Code::kCloneGroupOffset:
        return proto::MakeRequest(code, proto::CloneGroupOffsetRequestHeader{"G", "New", "T"});
      case Code::kUpdateQuota:
        return proto::MakeRequest(code, proto::UpdateQuotaRequestHeader{"topic", "New", 10});
      case Code::kCleanUnusedTopic:
        return net::BareRequest(code);
      case Code::kUpdateAndGetGroupForbidden:
        return proto::MakeRequest(code, proto::UpdateGroupForbiddenRequestHeader{"G", "T", false});
      case Code::kSetMessageRequestMode:
        return WithBody(
            code, proto::SetMessageRequestModeRequestBody{"G", proto::MessageRequestMode::kPop, 0, "T"});
      default:
        return std::nullopt;
    }
  }

  // Partitions the master from the controller and the slaves. Clients can still reach it, and it does not
  // learn of the election.
  void Depose() {
    std::vector<std::string> others{controller_.host().ip};
    for (auto& broker : brokers_) others.push_back(broker->host().ip);
    for (const std::string& other : others) {
      if (other == master_->host().ip) continue;
      world_.network.Block(master_->host().ip, other);
      world_.network.Block(other, master_->host().ip);
    }
    RunSeconds(2);
    ASSERT_NE(&Master(), master_);
  }
  void ForEachSlave(void (*action)(Node&)) {
    for (auto& broker : brokers_) {
      if (broker.get() != master_) action(*broker);
    }
  }
  // Waits for longer than the replication timeout.
  proto::Command CallOldMaster(proto::Command request) {
    std::optional<Result<proto::Command>> reply;
    caller_->Call(master_->address(), std::move(request),
                  [&reply](Result<proto::Command> result) { reply = std::move(result); });
    world_.scheduler.RunUntil(kNever, [&reply] { return reply.has_value(); });
    EXPECT_TRUE(reply->ok()) << reply->status().ToString();
    return reply->ok() ? **reply : proto::Command();
  }

  sim::BrokerNode* master_ = nullptr;
  std::unique_ptr<sim::Probe> caller_;
};

}  // namespace orbitmq::broker
