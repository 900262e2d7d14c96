// SPDX-License-Identifier: Apache-2.0
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "broker/message/record_resolver.h"
#include "broker/message/timer_messages.h"
#include "remoting/access/audit_log.h"
#include "remoting/access/failure_limiter.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/protocol/bodies/topics/topic_consumers.h"
#include "remoting/protocol/headers/pop.h"
#include "remoting/stubs/stub_call.h"
#include "test/broker/access/access_fixture.h"
#include "test/broker/transaction/half_message.h"
#include "test/store/replace_body.h"

namespace orbitmq::broker::access {
namespace {

using proto::MakeRequest;

std::string Property(std::string_view name, std::string_view value) {
  std::string properties;
  AppendProperty(properties, name, value);
  return properties;
}

// Alice has every right on topic A and group G. She must not reach anything of topic B.
class AccessControlTest : public AccessFixture {
 protected:
  void SetUp() override {
    BrokerOptions options = Secured();
    options.enable_lmq = options.enable_multi_dispatch = true;
    Start(options);
    ASSERT_EQ(CreateTopic("A").code, 0);
    ASSERT_EQ(CreateTopic("B").code, 0);
    alice_ = NewUser("alice", {Allow("Topic:A", "All"), Allow("Group:G", "All")});
  }
  // Stores a message as the super user and returns its offset message id.
  std::string Store(const std::string& topic, const std::string& properties = {}) {
    const proto::Command reply = Send({.topic = topic, .properties = properties});
    EXPECT_EQ(reply.code, 0) << reply.remark;
    Run(milliseconds(100));
    return proto::DecodeHeader<proto::SendMessageResponseHeader>(reply).value().msg_id;
  }
  static int64_t OffsetOf(const std::string& id) { return DecodeOffsetMessageId(id)->log_offset.value; }
  // The requests that address a record by its position, claiming that it belongs to `topic`.
  static std::vector<proto::Command> RequestsByPosition(const std::string& id, const std::string& topic) {
    std::vector<proto::Command> requests = {
        MakeRequest(RequestCode::kViewMessageById,
                    proto::ViewMessageRequestHeader{.topic = topic, .offset = OffsetOf(id)}),
        MakeRequest(RequestCode::kConsumerSendMsgBack,
                    proto::ConsumerSendMsgBackRequestHeader{OffsetOf(id), "G"})};
    requests.back().ext.Set("originTopic", topic);
    return requests;
  }
  static proto::Command Pop(const std::string& topic, int64_t poll_ms = 0) {
    return MakeRequest(RequestCode::kPopMessage, proto::PopMessageRequestHeader{.consumer_group = "G",
                                                                                .topic = topic,
                                                                                .max_msg_nums = 1,
                                                                                .invisible_time = 60'000,
                                                                                .poll_time = poll_ms});
  }
  bool HasMembers() {
    return caller_
               ->Call(RequestCode::kGetConsumerListByGroup, proto::GetConsumerListByGroupRequestHeader{"G"})
               .code == 0;
  }

  std::unique_ptr<Caller> alice_;
};

TEST_F(AccessControlTest, AddressChanges_NeedASuperUser) {
  const auto user = NewUser("operator", {Allow("Cluster:*", "Update")});
  for (const char* setting : {"namesrvAddr=10.0.9.9:9876", "brokerIP1=10.0.9.9", "listenPort=1"}) {
    const proto::Command reply = user->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, setting);
    EXPECT_TRUE(reply.remark.starts_with("only a super user")) << reply.remark;
    Admin(net::BareRequest(RequestCode::kUpdateBrokerConfig, setting));
  }
}

TEST_F(AccessControlTest, ReserveTimeThatHoldsAFullDisk_NeedsTheRightToConfigureTheCluster) {
  const auto set = [](Caller& user, int hours) {
    proto::CreateTopicRequestHeader topic{"A", "TBW102", 1, 1, 6};
    topic.attributes = StrCat("+reserve.time=", hours);
    return user.Call(MakeRequest(RequestCode::kUpdateAndCreateTopic, topic)).code;
  };
  Admin(net::BareRequest(RequestCode::kUpdateBrokerConfig, "cleanFileForciblyEnable=true"));
  EXPECT_EQ(set(*alice_, 100), 0) << "a full disk overrides it";
  Admin(net::BareRequest(RequestCode::kUpdateBrokerConfig, "cleanFileForciblyEnable=false"));
  EXPECT_EQ(set(*alice_, 100), 0) << "it is unchanged";
  EXPECT_EQ(set(*alice_, 101), kDenied);
  EXPECT_EQ(set(*alice_, 1), 0);
  EXPECT_EQ(set(*alice_, 72), 0);
  proto::TopicsWithConsumers list;
  list.topic_config_list.emplace_back().topic_name = "A";
  list.topic_config_list.back().attributes = {{"+reserve.time", "73"}};
  EXPECT_EQ(
      alice_->Call(net::BareRequest(RequestCode::kUpdateAndCreateTopicList, proto::EncodeBody(list))).code,
      kDenied);
  EXPECT_EQ(set(*NewUser("operator", {Allow("Topic:A", "All"), Allow("Cluster:*", "Update")}), 720), 0);
}

TEST_F(AccessControlTest, RecordOfAnotherTopic_IsNotReachableByPosition) {
  const std::string forged = Property(property::kRealTopic, "A") + Property(property::kRetryTopic, "A");
  const std::string delayed = Property(property::kDelayTimeLevel, "18");
  const std::string timer = Property(property::kTimerDelaySec, "600");
  for (const std::string& properties : {std::string(), forged, forged + delayed, forged + timer}) {
    const std::string id = Store("B", properties);
    for (const char* claimed : {"", "A"}) {
      for (const proto::Command& request : RequestsByPosition(id, claimed))
        EXPECT_TRUE(alice_->Call(request).remark.ends_with(kNoRecordText))
            << request.code << Printable(properties);
    }
    proto::ConsumeMessageDirectlyResultRequestHeader direct;
    direct.consumer_group = "G";
    direct.topic = "A";
    direct.msg_id = id;
    EXPECT_TRUE(alice_->Call(RequestCode::kConsumeMessageDirectly, direct).remark.ends_with(kNoRecordText));
  }
  for (const std::string& properties : {std::string(), delayed, timer}) {
    for (const proto::Command& request : RequestsByPosition(Store("A", properties), ""))
      EXPECT_EQ(alice_->Call(request).code, 0) << request.code << " " << Printable(properties);
  }
}

TEST_F(AccessControlTest, Position_OfAnotherTopicOrOfNoRecord_IsAudited) {
  const int64_t at = OffsetOf(Store("B"));
  for (const int64_t offset : {at, at + 1})
    alice_->Call(RequestCode::kViewMessageById, proto::ViewMessageRequestHeader{.offset = offset});
  EXPECT_EQ(AuditLines(R"("resource":"Topic:B","result":"denied")").size(), 1u);
  EXPECT_EQ(AuditLines(StrCat("no record starts at log offset ", at + 1)).size(), 1u);
}

TEST_F(AccessControlTest, Denial_NamesOnlyWhatTheRequestNamed) {
  Admin(PutAcl("alice", {{{"Sub"}, "Deny", "Topic:B*"}}));
  const std::string denial = alice_->Call(Pop("B")).remark;
  EXPECT_NE(denial.find("the decision is deny"), std::string::npos) << denial;
  EXPECT_EQ(denial.find("B*"), std::string::npos) << denial;
  EXPECT_EQ(AuditLines("The entry for Topic:B* denies it").size(), 1u);

  Pull({.group = "G_A", .topic = "B"});  // Creates a group whose retry topic has the name of G's.
  const proto::Command collision = alice_->Call(Pop("A"));
  EXPECT_EQ(collision.code, kDenied);
  EXPECT_EQ(collision.remark.find("G_A"), std::string::npos) << collision.remark;
}

TEST_F(AccessControlTest, TransactionOfAnotherTopic_CannotBeEndedResumedOrChecked) {
  const auto checks_of_alice = alice_->RecordRequests(RequestCode::kCheckTransactionState, std::nullopt);
  ASSERT_EQ(alice_->Call(ProducerHeartbeat()).code, 0);
  SendArguments send = HalfArguments("secret");
  send.topic = "B";
  const proto::Command stored = Send(send);
  const HalfMessage half = HalfMessageOf("secret", stored);
  for (const int32_t outcome : {kCommit, kRollback})
    EXPECT_EQ(alice_->Call(RequestCode::kEndTransaction, EndHeader(half, outcome)).code,
              ResponseCode::kSystemError);
  const proto::ResumeCheckHalfMessageRequestHeader resume{"A", *stored.ext.Find("msgId")};
  EXPECT_TRUE(alice_->Call(RequestCode::kResumeCheckHalfMessage, resume).remark.ends_with(kNoRecordText));
  Run(seconds(40));
  EXPECT_TRUE(checks_of_alice->empty());

  Admin(PutAcl("alice", {Allow("Topic:B", "Pub")}));
  ASSERT_EQ(alice_->Call(ProducerHeartbeat()).code, 0);
  Run(seconds(5));
  EXPECT_FALSE(checks_of_alice->empty());
  EXPECT_EQ(alice_->Call(RequestCode::kEndTransaction, EndHeader(half, kCommit)).code, 0);
}

TEST_F(AccessControlTest, RetryTopics_NeedTheirGroupAndTheirTopic) {
  const auto denied = [this](const std::string& topic) {
    return alice_->Call(PullRequest({.topic = topic})).code == kDenied;
  };
  for (const char* topic : {"%RETRY%G", "%RETRY%G_A", "%RETRY%G+A"}) EXPECT_FALSE(denied(topic)) << topic;
  for (const char* topic :
       {"%RETRY%H", "%RETRY%G_B", "%RETRY%G+B", "%RETRY%H+A", "%DLQ%G", "%RETRY%G+%RETRY%H"})
    EXPECT_TRUE(denied(topic)) << topic;
  EXPECT_EQ(alice_->Call(SendRequest({.topic = "%RETRY%G"})).code, 0);
  EXPECT_EQ(alice_->Call(SendRequest({.topic = "%RETRY%H"})).code, kDenied);

  EXPECT_NE(alice_->Call(Pop("A")).code, kDenied);
  Pull({.group = "G_A", .topic = "B"});  // Creates a group whose retry topic has the same name.
  EXPECT_TRUE(denied("%RETRY%G_A"));
  EXPECT_EQ(alice_->Call(Pop("A")).code, kDenied);
}

TEST_F(AccessControlTest, PopRetryTopic_SharedByTwoGroups_NeedsTheRightsOfBoth) {
  const auto bob = NewUser("bob", {Allow("Topic:A", "Sub"), Allow("Group:*", "Sub")});
  const auto pop_as_bob = [&bob] {
    proto::Command pop = Pop("A");
    pop.ext.Set("consumerGroup", "G_eu");
    return bob->Call(std::move(pop)).code;
  };
  Store("eu_A");
  ASSERT_EQ(caller_->Call(Pop("eu_A")).code, 0);  // Group G's retries go to %RETRY%G_eu_A.
  EXPECT_EQ(pop_as_bob(), kDenied);
  EXPECT_EQ(bob->Call(PullRequest({.group = "other", .topic = "%RETRY%G_eu_A"})).code, kDenied);
  EXPECT_EQ(bob->Call(SendRequest({.topic = "%RETRY%G_eu_A"})).code, kDenied);

  ASSERT_EQ(caller_
                ->CallWithoutHeader(RequestCode::kUpdateBrokerConfig,
                                    "enableRetryTopicV2=true\nretrieveMessageFromPopRetryTopicV1=false\n")
                .code,
            0);
  EXPECT_NE(pop_as_bob(), kDenied);
}

TEST_F(AccessControlTest, Revocation_OfASuperUserWhoHasChangedUsers_ClosesTheConnectionLater) {
  Admin(UpdateUser({.user_type = "Super", .username = "alice"}));
  ASSERT_EQ(alice_->Call(DeleteUser("unknown")).code, 0);
  ASSERT_EQ(Heartbeat(*alice_, "client", "G", "A").code, 0);
  Admin(DeleteUser("alice"));
  EXPECT_TRUE(HasMembers());
  Run(seconds(7));
  EXPECT_FALSE(HasMembers());
}

TEST(RecallKey, DiffersBetweenTopics_WhateverTheUniqueKeys) {
  const auto key_of = [](std::string_view topic, std::string_view unique_key) {
    const std::string properties =
        Property(property::kRealTopic, topic) + Property(property::kUniqueKey, unique_key);
    MessageView record;
    record.properties = properties;
    return RecallKeyOf(record);
  };
  EXPECT_EQ(key_of("A", "key"), key_of("A", "A+key"));
  EXPECT_NE(key_of("A", "B+key"), key_of("A+B", "key"));
}

TEST_F(AccessControlTest, AuditLog_FloodOfInvalidChanges_StaysSmall) {
  proto::Command invalid;
  invalid.code = RequestCode::kUpdateAndCreateTopic;
  invalid.ext.Set("topic", "A");
  for (int i = 0; i < 100; ++i) invalid.ext.Set(StrCat("padding", i), std::string(200, 'x'));
  for (int i = 0; i < 150; ++i) alice_->Oneway(invalid);
  Run(seconds(2));
  const std::vector<std::string> lines = AuditLines("padding");
  ASSERT_EQ(lines.size(), 100u);
  EXPECT_LT(lines.front().size(), 2000u);
}

TEST_F(AccessControlTest, LightQueues_NeedTheirOwnRights) {
  const std::string dispatch = Property(property::kInnerMultiDispatch, "%LMQ%own,%LMQ%other");
  std::string batch;
  AppendBatchEntry({.flag = 0, .body = "body", .properties = dispatch}, batch);
  const std::vector<SendArguments> sends = {
      {.topic = "A", .properties = dispatch},
      {.topic = "A", .properties = dispatch, .code = RequestCode::kSendMessage},
      {.topic = "A", .body = batch, .code = RequestCode::kSendBatchMessage, .batch = true}};
  Admin(PutAcl("alice", {Allow("Topic:%LMQ%own", "All")}));
  for (const SendArguments& send : sends) EXPECT_EQ(alice_->Call(SendRequest(send)).code, kDenied);
  Admin(PutAcl("alice", {Allow("Topic:%LMQ%other", "Pub")}));
  for (const SendArguments& send : sends) EXPECT_EQ(alice_->Call(SendRequest(send)).code, 0);
  // A message of B that was dispatched to her light queue is hers to retry.
  for (const proto::Command& request : RequestsByPosition(Store("B", dispatch), ""))
    EXPECT_EQ(alice_->Call(request).code, 0);
}

TEST_F(AccessControlTest, StatisticsOfInternalTopics_NeedGetOnEveryTopic) {
  const std::string topic(names::kTransHalfTopic);
  const std::string group(names::kTransConsumerGroup);
  const auto stats =
      MakeRequest(RequestCode::kGetTopicStatsInfo, proto::GetTopicStatsInfoRequestHeader{topic});
  const auto lag =
      MakeRequest(RequestCode::kGetConsumeStats, proto::GetConsumeStatsRequestHeader{group, topic});
  const auto exporter = NewUser("exporter", {Allow("*", "Get")});
  EXPECT_EQ(exporter->Call(stats).code, 0);
  EXPECT_EQ(exporter->Call(lag).code, 0);
  EXPECT_EQ(
      exporter->Call(RequestCode::kQueryTopicConsumeByWho, proto::QueryTopicConsumeByWhoRequestHeader{topic})
          .code,
      0);
  EXPECT_NE(exporter
                ->Call(RequestCode::kGetConsumerConnectionList,
                       proto::GetConsumerConnectionListRequestHeader{group})
                .code,
            kDenied);
  EXPECT_EQ(exporter->Call(RequestCode::kQueryMessage, proto::QueryMessageRequestHeader{topic, "key"}).code,
            kDenied);

  const auto topics_only = NewUser("topics", {Allow("Topic:*", "Get"), Allow("Group:CID*", "Get")});
  EXPECT_EQ(topics_only->Call(stats).code, 0);
  EXPECT_EQ(topics_only->Call(lag).code, kDenied);

  proto::PolicyEntryInfo hidden = Allow("Topic:B", "Get");
  hidden.decision = "Deny";
  int number = 0;
  for (const AclEntries& entries :
       {AclEntries{Allow("Topic:RMQ*", "Get")}, AclEntries{Allow("Topic:*", "Sub")},
        AclEntries{Allow("Topic:*", "Get"), hidden}}) {
    const proto::Command reply = NewUser(StrCat("user", ++number), entries)->Call(stats);
    EXPECT_TRUE(reply.remark.ends_with("a super user, or Get on every topic.")) << number << reply.remark;
  }
}

TEST_F(AccessControlTest, SystemTopicsAndOmittedNames_AreNotCoveredByTopicRights) {
  Admin(PutAcl("alice", {Allow("Topic:*", "All"), Allow("Group:*", "All")}));
  for (const auto topic :
       {names::kScheduleTopic, names::kTransHalfTopic, names::kWheelTimerTopic, names::kMetadataTopic})
    EXPECT_EQ(alice_->Call(PullRequest({.topic = std::string(topic)})).code, kDenied) << topic;
  EXPECT_EQ(alice_->Call(PullRequest({.group = "CID_RMQ_SYS_TRANS", .topic = "A"})).code, kDenied);
  EXPECT_EQ(
      alice_->Call(RequestCode::kCloneGroupOffset, proto::CloneGroupOffsetRequestHeader{"G", "H", ""}).code,
      kDenied);
}

TEST_F(AccessControlTest, Revocation_EndsParkedRequestsAndMembership_ButAGrantDoesNot) {
  const std::vector<proto::Command> revocations = {
      DeleteAcl("alice", "Topic:A"), PutAcl("alice", {{{"Sub"}, "Deny", "Topic:A"}}), DeleteUser("alice"),
      UpdateUser({.user_status = "disable", .username = "alice"}),
      UpdateUser({.password = "new", .username = "alice"})};
  for (const proto::Command& revocation : revocations) {
    Admin(DeleteUser("alice"));
    alice_ = NewUser("alice", {Allow("Topic:A", "Sub"), Allow("Group:G", "Sub")});
    ASSERT_EQ(Heartbeat(*alice_, "client", "G", "A").code, 0);
    const auto pull = alice_->CallAsync(PullRequest({.topic = "A", .wait = seconds(20)}), seconds(30));
    const auto pop = alice_->CallAsync(Pop("A", 20'000), seconds(30));
    Admin(PutAcl("alice", {Allow("Topic:A", "All"), Allow("Topic:C", "Pub")}));
    Run(seconds(1));
    ASSERT_TRUE(!*pull && !*pop && HasMembers());
    Admin(revocation);
    Run(seconds(1));
    EXPECT_TRUE(*pull && (*pull)->code == -1 && *pop && (*pop)->code == -1) << revocation.code;
    EXPECT_FALSE(HasMembers());
    EXPECT_EQ(alice_->Call(PullRequest({.topic = "A"})).code, kDenied);
  }
}

// The time that decoding takes would reveal the later message. The audit log shows whether it was decoded.
TEST_F(AccessControlTest, ForgedRecord_ThatExtendsIntoALaterMessage_IsNotDecoded) {
  const std::string properties(1000, 'p');
  RecordFields fields;
  fields.topic = "Forged";
  fields.properties = properties;
  RecordDraft draft{.bytes = {}, .record_count = 0, .crc = RecordCrc::kNone};
  ASSERT_TRUE(AppendRecord(fields, draft).ok());
  const std::string_view head(draft.bytes.data(), draft.bytes.size() - properties.size());
  const proto::Command reply = alice_->Call(SendRequest({.topic = "A", .body = std::string(head)}));
  const LogOffset carrier{OffsetOf(proto::DecodeHeader<proto::SendMessageResponseHeader>(reply)->msg_id)};
  constexpr int64_t kBodyAt = 88;
  const LogOffset at = carrier + kBodyAt;
  PatchRecord(draft.bytes.data(), {QueueOffset{0}, at, broker_env_->clock().Wall()}, draft.crc);
  store::ReplaceBody(broker_env_->files(), Options().store_path_root_dir, carrier, head);
  ASSERT_EQ(Send({.topic = "B", .body = std::string(2000, 's')}).code, 0);
  Run(seconds(1));
  alice_->Call(RequestCode::kViewMessageById, proto::ViewMessageRequestHeader{"", at.value});
  EXPECT_EQ(AuditLines("no record starts").size(), 1u);
  EXPECT_TRUE(AuditLines("Forged").empty());
}

TEST_F(AccessControlTest, RelayedRequest_DoesNotCarryTheAdministratorsSignature) {
  const auto relayed = alice_->RecordRequests(RequestCode::kGetConsumerRunningInfo, proto::Command());
  ASSERT_EQ(Heartbeat(*alice_, "client", "G", "A").code, 0);
  Admin(MakeRequest(RequestCode::kGetConsumerRunningInfo,
                    proto::GetConsumerRunningInfoRequestHeader{"G", "client"}));
  ASSERT_EQ(relayed->size(), 1u);
  EXPECT_EQ(relayed->front().ext.Find("Signature"), nullptr);
}

TEST_F(AccessControlTest, ClaimToActForAnotherUser_IsIgnored) {
  proto::Command request = SendRequest({.topic = "B"});
  request.ext.Set(proto::kOnBehalfOfUserKey, "admin");
  request.ext.Set(proto::kOnBehalfOfAddressKey, "10.0.0.2");
  EXPECT_EQ(alice_->Call(request).code, kDenied);
}

TEST_F(AccessControlTest, WrongPasswords_LookLikeUnknownUsers_AndAreRateLimitedPerAddressAndName) {
  const auto attacker = NewCaller("attacker", "10.0.5.1");  // Alice's host.
  ASSERT_EQ(alice_->Call(SendRequest({.topic = "A"})).code, 0);
  const auto guess = [&](const std::string& user, const std::string& password) {
    proto::Command request = SendRequest({.topic = "A"});
    net::SignRequest(request, user, password);
    return attacker->Call(request);
  };
  EXPECT_EQ(guess("alice", "wrong").remark, guess("unknown", "").remark);
  int guess_count = 0;
  while (guess_count < 1000 && guess("alice", "wrong").remark.find("too often") == std::string::npos)
    ++guess_count;
  EXPECT_LT(guess_count, 2 * net::FailureLimiter::kBurst);
  EXPECT_EQ(guess("alice", PasswordOf("alice")).code, kDenied);
  EXPECT_EQ(alice_->Call(SendRequest({.topic = "A"})).code, 0);
  EXPECT_EQ(NewSigningCaller("alice", "10.0.7.7")->Call(SendRequest({.topic = "A"})).code, 0);
  Run(seconds(1));
  EXPECT_EQ(guess("alice", PasswordOf("alice")).code, 0);
}

TEST_F(AccessControlTest, AuditLog_RecordsChangesAndLimitsDenials_WithoutSecrets) {
  ASSERT_EQ(alice_->Call(RequestCode::kDeleteTopicInBroker, proto::DeleteTopicRequestHeader{"A"}).code, 0);
  EXPECT_EQ(AuditLines(
                R"("user":"alice","address":"10.0.5.1","request":"DELETE_TOPIC_IN_BROKER","action":"Delete",)"
                R"("resource":"Topic:A","result":"ok")")
                .size(),
            1u);
  // The right password must be rejected like a wrong one.
  EXPECT_NE(caller_
                ->CallWithoutHeader(RequestCode::kUpdateBrokerConfig,
                                    "initAuthenticationUser=" + WithUserTable().initial_user_json)
                .code,
            0);
  EXPECT_EQ(AuditLines(R"("result":"error 1","detail":"initAuthenticationUser")").size(), 1u);
  Run(seconds(1));  // The failed change counts against the limit too.
  for (int i = 0; i < 300; ++i) alice_->Oneway(SendRequest({.topic = "B"}));
  Run(seconds(2));
  EXPECT_EQ(AuditLines(R"("action":"Pub","resource":"Topic:B","result":"denied")").size(), 100u);
  Admin(DeleteUser("alice"));
  EXPECT_EQ(AuditLines(R"("droppedBefore":200)").size(), 1u);
  EXPECT_EQ(AuditLines(R"("resource":"User:alice")").size(), 3u);
  EXPECT_TRUE(AuditLines("s3cret").empty());
  EXPECT_FALSE(Logged("s3cret"));
  EXPECT_EQ(caller_->CallWithoutHeader(RequestCode::kGetBrokerConfig).JoinedBody().view().find("s3cret"),
            std::string::npos);
}

TEST_F(AccessControlTest, AuditLog_ReadInPages_ReturnsEachCompleteLineOnce) {
  Run(seconds(1));
  std::vector<std::string> written;
  std::string file;
  for (int i = 0; i < 3000; ++i) {
    written.push_back(StrCat(i, std::string(300, 'x')));
    StrAppend(file, written.back(), "\n");
    if (i == 1000) StrAppend(file, std::string(600'000, 'y'), "\n");
  }
  ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), "/data/audit/audit.jsonl", file + "torn").ok());
  std::vector<std::string> read;
  for (proto::AuditLogRequestHeader header; header.before != 0;) {
    const auto page = BodyOf<proto::AuditLogPage>(caller_->Call(RequestCode::kGetAuditLog, header));
    ASSERT_LT(page.begin, header.before.value_or(INT64_MAX));
    read.insert(read.begin(), page.lines.begin(), page.lines.end());
    header.before = page.begin;
  }
  EXPECT_TRUE(read == written) << read.size();
  EXPECT_NE(caller_->Call(RequestCode::kGetAuditLog, proto::AuditLogRequestHeader{-1}).code, 0);
}

using AccessModesTest = AccessFixture;

TEST_F(AccessModesTest, DryRun_ServesAndAudits_ButProtectsUsers) {
  BrokerOptions options = Secured();
  options.access.dry_run = true;
  Start(options);
  const auto anonymous = NewCaller("anonymous", "10.0.6.6");
  const auto alice = NewUser("alice");
  EXPECT_EQ(anonymous->Call(SendRequest({})).code, 0);
  EXPECT_EQ(alice->Call(SendRequest({})).code, 0);
  EXPECT_EQ(AuditLines("would deny").size(), 2u);
  EXPECT_EQ(anonymous->Call(PutUser("intruder")).code, kDenied);
  EXPECT_EQ(alice->Call(PutUser("intruder")).code, kDenied);
}

TEST_F(AccessModesTest, AuthorizationOmitted_AclsApply) {
  BrokerOptions options = Secured();
  options.access.authorization.reset();
  Start(options);
  EXPECT_EQ(NewUser("alice")->Call(SendRequest({})).code, kDenied);
}

TEST_F(AccessModesTest, AuthorizationOff_AllowsEveryUserAllButUserManagement) {
  BrokerOptions options = Secured();
  options.access.authorization = false;
  Start(options);
  const auto alice = NewUser("alice");
  EXPECT_EQ(alice->Call(SendRequest({})).code, 0);
  EXPECT_EQ(alice->Call(PutUser("intruder")).code, kDenied);
  EXPECT_EQ(NewCaller("anonymous", "10.0.6.6")->Call(SendRequest({})).code, kDenied);
}

TEST_F(AccessModesTest, Whitelists_NeverTrustAnUnverifiedName) {
  BrokerOptions options = Secured();
  options.access.authentication_whitelist = "28, 310";
  options.access.authorization_whitelist = "28,26";
  Start(options);
  const auto anonymous = NewCaller("anonymous", "10.0.6.6");
  EXPECT_EQ(anonymous->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo).code, 0);
  EXPECT_EQ(anonymous->CallWithoutHeader(RequestCode::kGetBrokerConfig).code, kDenied);
  EXPECT_EQ(NewUser("alice")->CallWithoutHeader(RequestCode::kGetBrokerConfig).code, 0);
  proto::Command claim = SendRequest({});
  claim.ext.Set("AccessKey", "admin");
  EXPECT_EQ(anonymous->Call(claim).code, kDenied);
}

TEST_F(AccessModesTest, Start_OpenOrUnusableConfiguration_Fails) {
  StartProcess();
  ASSERT_TRUE(broker_env_->files().CreateDirectories("/etc").ok());
  ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), "/etc/short.key", "s3cret\n").ok());
  const std::pair<const char*, void (*)(net::AccessOptions&)> cases[] = {
      {"authorizationEnabled", [](net::AccessOptions& o) { o = {.authorization = true}; }},
      {"needs clusterKeyFile", [](net::AccessOptions& o) { o.cluster_key.reset(); }},
      {"/missing.key", [](net::AccessOptions& o) { o.cluster_key_file = "/missing.key"; }},
      {"32 random characters", [](net::AccessOptions& o) { o.cluster_key_file = "/etc/short.key"; }},
      {"initAuthenticationUser",
       [](net::AccessOptions& o) { o.initial_user_json = R"({"password":"s3cret")"; }},
      {"innerClient", [](net::AccessOptions& o) { o.inner_credentials_json = R"({"secretKey":"s3cret"})"; }},
      {"authenticationWhitelist", [](net::AccessOptions& o) { o.authentication_whitelist = "10.0.0.1"; }},
      {"only for super users", [](net::AccessOptions& o) { o.authorization_whitelist = "3001"; }},
      {"tls.server.authClient", [](net::AccessOptions& o) { o.certificate_authentication = true; }},
      {"tls.server.authClient", [](net::AccessOptions& o) { o.trusted_server_names = "broker"; }},
      {"metricsAllowedAddresses", [](net::AccessOptions& o) { o.metrics_allowed_addresses = "monitor"; }}};
  for (const auto& [expected, change] : cases) {
    BrokerOptions options = Secured(Slave());
    change(options.access);
    const std::string error = TryStart(options).ToString();
    EXPECT_NE(error.find(expected), std::string::npos) << error;
    EXPECT_EQ(error.find("s3cret"), std::string::npos) << error;
  }
}

}  // namespace
}  // namespace orbitmq::broker::access
