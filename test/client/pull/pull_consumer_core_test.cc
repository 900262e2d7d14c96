// SPDX-License-Identifier: Apache-2.0
// The pull consumer in virtual time, with a fake broker.
#include "client/pull/pull_consumer_core.h"
#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "test/client/push/consumer_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;
using QueueList = std::vector<MessageQueue>;

class PullCoreTest : public ConsumerTest {
 protected:
  PullCoreTest() {
    options_.client = Client();
    options_.client.offset_persist_interval = seconds(1);
    options_.group = kGroup;
    options_.subscriptions = {{kTopic}};
    options_.consume_from = ConsumeFrom::kFirstOffset;
    RouteToA(2);
    StoreMany(0, 10);
  }
  ~PullCoreTest() override {
    if (core_) Shutdown(*core_, {});
  }

  void Start() {
    core_ = PullConsumerCore::Start(runtime_, options_).value();
    Run(milliseconds(500));
  }
  void Join() {
    Start();
    EXPECT_EQ(Poll().assigned, (QueueList{Queue(0), Queue(1)}));
  }
  PollResult Poll(size_t messages_max = 32) { return core_->Poll({}, messages_max).value(); }
  // Lets the consumer fetch, then returns the bodies from one Poll.
  std::string Bodies(size_t messages_max) {
    Run(milliseconds(200));
    std::string text;
    for (const ReceivedMessage& message : Poll(messages_max).messages)
      text.append(message.body()).append(" ");
    return text;
  }
  template <class T = Done, class Call>
  Result<T> Await(Call call) {
    const auto slot = std::make_shared<std::optional<Result<T>>>();
    call(Completion<T>([slot](Result<T> result) { *slot = std::move(result); }));
    RunUntil(seconds(20), [&] { return slot->has_value(); });
    return slot->value();
  }
  Status Seek(SeekTarget target) {
    return Await([&](auto done) { core_->Seek(Queue(0), target, std::move(done)); }).status();
  }
  Status Commit() {
    return Await([&](auto done) { core_->CommitPositions(std::move(done)); }).status();
  }
  Status Commit(const std::map<MessageQueue, int64_t>& offsets) {
    return Await([&](auto done) { core_->Commit(offsets, std::move(done)); }).status();
  }
  Status Assign(const QueueList& queues, const std::vector<Subscription>& filters = {}) {
    return Await([&](auto done) { core_->Assign(queues, filters, std::move(done)); }).status();
  }
  Result<int64_t> Position() {
    return Await<int64_t>([&](auto done) { core_->Position(Queue(0), std::move(done)); });
  }
  std::optional<int64_t> CommittedOffset() const { return a_->fake.CommittedOffset(kGroup, Queue(0)); }
  void Rebalance() {
    proto::NotifyConsumerIdsChangedRequestHeader header;
    header.consumer_group = kGroup;
    a_->fake.Notify(proto::MakeRequest(RequestCode::kNotifyConsumerIdsChanged, header));
    Run(milliseconds(200));
  }
  // Rejects the next pull at the end of queue 0, as a new master with a shorter log does.
  void TruncateQueueZero(proto::PullMessageResponseHeader header) {
    a_->fake.Override(RequestCode::kPullMessage,
                      [header, rejected = std::make_shared<bool>(false)](
                          const proto::CommandView& request) -> std::optional<net::Response> {
                        if (request.Ext("queueOffset") != "10" || std::exchange(*rejected, true))
                          return std::nullopt;
                        net::Response response = FakeReply(proto::ResponseCode::kPullOffsetMoved);
                        proto::EncodeHeader(header, response.ext);
                        return response;
                      });
    Run(seconds(2));
  }
  void LoseQueueZero() {
    a_->fake.AddMember("0@first");
    Rebalance();
  }

  PullConsumerOptions options_;
  std::shared_ptr<PullConsumerCore> core_;
};

TEST_F(PullCoreTest, AutoCommit_CommitsAtNextPollButNotAtShutdown) {
  Join();
  EXPECT_EQ(Bodies(2), "q0-0 q0-1 ");
  Run(seconds(2));
  EXPECT_EQ(CommittedOffset(), 0);
  EXPECT_EQ(Bodies(1), "q0-2 ");
  Run(seconds(2));
  EXPECT_EQ(CommittedOffset(), 2);
  EXPECT_EQ(Commit({{Queue(0), 1}}).code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Poll(2).messages.size(), 2u);
  Shutdown(*core_, {});
  EXPECT_EQ(CommittedOffset(), 3);
  EXPECT_TRUE(a_->fake.Members(kGroup).empty());
}

TEST_F(PullCoreTest, ManualCommit_NeverCalled_CommitsNothing) {
  options_.auto_commit = false;
  a_->fake.SetCommittedOffset(kGroup, Queue(0), 8);
  Join();
  EXPECT_EQ(Bodies(9), "q0-8 q0-9 ");
  EXPECT_EQ(Bodies(9), "");
  ASSERT_TRUE(Seek(3).ok());
  Run(seconds(2));
  Shutdown(*core_, {});
  EXPECT_TRUE(a_->fake.CommitHistory(Queue(0)).empty());
}

TEST_F(PullCoreTest, ManualCommit_NewGroup_CommitsStartOffset) {
  options_.auto_commit = false;
  options_.consume_from = ConsumeFrom::kLastOffset;
  Join();
  StoreMany(0, 1);
  EXPECT_EQ(Bodies(9), "q0-0 ");
  Poll();
  Run(seconds(2));
  EXPECT_EQ(CommittedOffset(), 10);
}

TEST_F(PullCoreTest, Commit_ShutdownFollowsImmediately_IsNotOvertaken) {
  options_.auto_commit = false;
  Join();
  core_->Commit({{Queue(0), 2}}, [](Result<Done>) {});
  Shutdown(*core_, {});
  EXPECT_EQ(CommittedOffset(), 2);
}

TEST_F(PullCoreTest, Routes_ReadOutsideTheLoop_AbortsOnlyInDebugBuilds) {
  Start();
  EXPECT_DEBUG_DEATH((void)core_->instance().routes(), "called on the wrong executor");
}

TEST_F(PullCoreTest, Commit_PastTheEnd_IsRejectedAndCommitsNothing) {
  options_.auto_commit = false;
  Join();
  EXPECT_TRUE(Commit({{Queue(0), 2}}).ok());
  EXPECT_EQ(Commit({{Queue(0), 11}}).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Commit({{Queue(0), 3}, {Queue(1), 9999}}).code(), StatusCode::kInvalidArgument);
  Run(seconds(2));
  EXPECT_EQ(CommittedOffset(), 2);
  StoreMany(0, 1);
  EXPECT_TRUE(Commit({{Queue(0), 11}}).ok());
  EXPECT_EQ(CommittedOffset(), 11);
}

TEST_F(PullCoreTest, Commit_Fails_ReturnsErrorAndKeepsRetrying) {
  options_.auto_commit = false;
  Join();
  EXPECT_EQ(Commit({{Queue(0), -1}}).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Commit({{Queue(0), 1}, {Queue(7), 1}}).code(), StatusCode::kNotFound);
  EXPECT_EQ(CommittedOffset(), 1);
  Poll(4);
  a_->fake.Override(RequestCode::kUpdateConsumerOffset, [](const proto::CommandView& request) {
    EXPECT_EQ(request.Ext("orbitmqWithinQueue"), "true");
    return FakeReply(proto::ResponseCode::kNoPermission);
  });
  EXPECT_EQ(Commit().code(), StatusCode::kPermissionDenied);
  a_->fake.ClearOverrides();
  Run(seconds(2));
  EXPECT_EQ(CommittedOffset(), 4);
}

TEST_F(PullCoreTest, Seek_DiscardsFetchedAndUncommittedMessages) {
  Join();
  Poll(8);
  a_->fake.SetMinOffset(Queue(0), 1);
  EXPECT_EQ(Seek(0).code(), StatusCode::kInvalidArgument);
  EXPECT_NE(Seek(11).text().find("must be 1..10"), std::string::npos);
  EXPECT_EQ(Position().value(), 8);
  ASSERT_TRUE(Seek(QueueEdge::kBegin).ok());
  EXPECT_EQ(Bodies(1), "q0-1 ");
  Run(seconds(2));
  EXPECT_EQ(CommittedOffset(), 1);
}

TEST_F(PullCoreTest, Seek_OffsetQueryTimesOut_StillReads) {
  a_->fake.NeverRespondTo(RequestCode::kQueryConsumerOffset);
  Join();
  EXPECT_EQ(Position().status().code(), StatusCode::kTimeout);
  ASSERT_TRUE(Seek(9).ok());
  EXPECT_EQ(Bodies(9), "q0-9 ");
}

TEST_F(PullCoreTest, Seek_ToOffsetOfParkedPull_SendsNoNewPull) {
  Join();
  a_->fake.NeverRespondTo(RequestCode::kPullMessage);
  Run(milliseconds(200));
  const size_t before = a_->fake.RequestCount(RequestCode::kPullMessage);
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(Seek(QueueEdge::kEnd).ok());
  EXPECT_EQ(a_->fake.RequestCount(RequestCode::kPullMessage), before);
  a_->fake.RestoreDefaultHandler(RequestCode::kPullMessage);
  StoreMany(0, 1);
  Run(seconds(35));
  EXPECT_EQ(Bodies(9), "q0-0 ");
}

TEST_F(PullCoreTest, Broker_RejectsEveryOffset_IsNotFlooded) {
  a_->fake.Override(RequestCode::kPullMessage, [](const proto::CommandView&) {
    net::Response response = FakeReply(proto::ResponseCode::kPullOffsetMoved);
    proto::EncodeHeader(proto::PullMessageResponseHeader{}, response.ext);
    return response;
  });
  Join();
  Run(seconds(2));
  EXPECT_LT(a_->fake.RequestCount(RequestCode::kPullMessage), 20u);
  a_->fake.ClearOverrides();
  Run(seconds(2));
  EXPECT_EQ(Poll().moved, (QueueList{Queue(0), Queue(1)}));
  EXPECT_EQ(Bodies(1), "q0-0 ");
}

TEST_F(PullCoreTest, ManualCommit_QueueTruncated_ResumesAtGroupOffsetWithoutCommitting) {
  options_.auto_commit = false;
  a_->fake.SetCommittedOffset(kGroup, Queue(0), 2);
  Join();
  const ReceivedMessage last = Poll().messages.at(7);
  Poll();
  // Apache's broker suggests the end of the queue, and OrbitMQ's the group's offset.
  for (const int64_t suggested : {7, 2}) {
    TruncateQueueZero({.next_begin_offset = suggested, .max_offset = 7});
    EXPECT_EQ(Poll().moved, QueueList{Queue(0)});
    EXPECT_EQ(Bodies(1), "q0-2 ");
  }
  EXPECT_EQ(Await([&](auto done) { core_->CommitMessage(last, std::move(done)); }).status().code(),
            StatusCode::kFailedPrecondition);
  Shutdown(*core_, {});
  EXPECT_TRUE(a_->fake.CommitHistory(Queue(0)).empty());
}

TEST_F(PullCoreTest, ManualCommit_PastTruncatedEnd_IsLowered) {
  options_.auto_commit = false;
  Join();
  Poll();
  ASSERT_TRUE(Commit().ok());
  TruncateQueueZero({.next_begin_offset = 7, .max_offset = 7});
  EXPECT_EQ(CommittedOffset(), 7);
}

TEST_F(PullCoreTest, Retention_PassesThePrefetchedMessages_DeliversThemAndCommitsNothing) {
  options_.auto_commit = false;
  options_.pull_batch_size = options_.queue_messages_max = 2;
  a_->fake.SetCommittedOffset(kGroup, Queue(0), 0);
  Join();
  a_->fake.SetMinOffset(Queue(0), 8);
  EXPECT_EQ(Bodies(2), "q0-0 q0-1 ");
  EXPECT_EQ(Bodies(1), "q0-2 ");
  EXPECT_EQ(Bodies(9), "q0-3 q0-8 q0-9 ");
  Run(seconds(2));
  EXPECT_TRUE(a_->fake.CommitHistory(Queue(0)).empty());
}

TEST_F(PullCoreTest, CommitAsync_LaterPollsOvertakeIt_CoversOnlyEarlierMessages) {
  options_.auto_commit = false;
  Join();
  Poll(2);
  const auto committed = Await([&](auto done) {
    core_->CommitPositions(std::move(done));
    Poll(3);
    Poll(3);
  });
  ASSERT_TRUE(committed.ok());
  EXPECT_EQ(CommittedOffset(), 2);
}

TEST_F(PullCoreTest, Shutdown_DuringSeek_FailsSeek) {
  Join();
  a_->fake.NeverRespondTo(RequestCode::kGetMaxOffset);
  const auto seek_result = Await([&](auto done) {
    core_->Seek(Queue(0), 1, std::move(done));
    Run(milliseconds(100));
    Shutdown(*core_, {});
  });
  EXPECT_FALSE(seek_result.ok());
  EXPECT_EQ(Seek(1).code(), StatusCode::kFailedPrecondition);
}

TEST_F(PullCoreTest, Pause_LimitsPrefetch_AndPollAlternatesQueuesAfterResume) {
  options_.pull_batch_size = options_.queue_messages_max = 2;
  StoreMany(1, 10);
  Join();
  EXPECT_EQ(core_->Pause({Queue(7), Queue(0)}).code(), StatusCode::kNotFound);
  EXPECT_EQ(Bodies(32), "q1-0 q1-1 q1-2 q1-3 ");
  EXPECT_EQ(a_->fake.RequestCount(RequestCode::kPullMessage), 4u);
  EXPECT_EQ(Bodies(32), "");
  ASSERT_TRUE(core_->Resume({Queue(0)}).ok());
  EXPECT_EQ(Bodies(1), "q0-0 ");
  EXPECT_EQ(Bodies(1), "q1-4 ");
}

TEST_F(PullCoreTest, Rebalance_RevokedQueue_CanBeCommittedUntilTheNextPoll) {
  options_.auto_commit = false;
  Join();
  Poll(3);
  LoseQueueZero();
  EXPECT_EQ(core_->Assignment(), QueueList{Queue(1)});
  EXPECT_EQ(Poll().revoked, QueueList{Queue(0)});
  ASSERT_TRUE(Commit().ok());
  EXPECT_EQ(CommittedOffset(), 3);
  EXPECT_EQ(Bodies(9), "");
  EXPECT_EQ(Commit({{Queue(0), 4}}).code(), StatusCode::kNotFound);
}

TEST_F(PullCoreTest, Rebalance_SlowApplication_KeepsNextOwnersOffsetAndNotifiesInOrder) {
  Join();
  Poll(3);
  LoseQueueZero();
  Run(seconds(4));
  a_->fake.SetCommittedOffset(kGroup, Queue(0), 9);
  ASSERT_TRUE(Commit().ok());
  a_->fake.RemoveMember("0@first");
  Rebalance();
  EXPECT_EQ(Poll().revoked, QueueList{Queue(0)});
  EXPECT_EQ(Poll().assigned, QueueList{Queue(0)});
  EXPECT_EQ(Bodies(9), "q0-9 ");
}

TEST_F(PullCoreTest, Rebalance_QueueAssignedAndRevokedBetweenPolls_IsNotReported) {
  Start();
  LoseQueueZero();
  EXPECT_EQ(Poll().assigned, QueueList{Queue(1)});
  EXPECT_TRUE(Poll().revoked.empty());
  ASSERT_TRUE(core_->Unsubscribe(kTopic).ok());
  Run(milliseconds(100));
  EXPECT_EQ(Poll().revoked, QueueList{Queue(1)});
  EXPECT_EQ(Assign({Queue(0)}).code(), StatusCode::kFailedPrecondition);
}

TEST_F(PullCoreTest, Assign_DoesNotJoinGroup_AndKeepsPositions) {
  options_.subscriptions.clear();
  Start();
  EXPECT_EQ(core_->Poll({}, 1).status().code(), StatusCode::kFailedPrecondition);
  ASSERT_TRUE(Assign({Queue(0)}).ok());
  EXPECT_EQ(Bodies(1), "q0-0 ");
  EXPECT_EQ(Assign({Queue(1), Queue(2)}).code(), StatusCode::kNotFound);
  EXPECT_EQ(Assign({Queue(1)}, {{"Other"}}).code(), StatusCode::kInvalidArgument);
  ASSERT_TRUE(Assign({Queue(0), Queue(1)}).ok());
  EXPECT_EQ(Bodies(1), "q0-1 ");
  EXPECT_TRUE(a_->fake.Members(kGroup).empty());
  EXPECT_EQ(core_->Subscribe({kTopic}).code(), StatusCode::kFailedPrecondition);
  ASSERT_TRUE(Assign({}).ok());
  EXPECT_EQ(Bodies(1), "");
  EXPECT_EQ(CommittedOffset(), 1);
}

TEST_F(PullCoreTest, Assign_BroadcastQueueReassigned_ResumesAtCommittedOffset) {
  options_.subscriptions.clear();
  options_.model = MessageModel::kBroadcasting;
  Start();
  ASSERT_TRUE(Assign({Queue(0)}).ok());
  EXPECT_EQ(Bodies(1), "q0-0 ");
  ASSERT_TRUE(Commit().ok());
  ASSERT_TRUE(Assign({}).ok());
  ASSERT_TRUE(Assign({Queue(0)}).ok());
  EXPECT_EQ(Bodies(1), "q0-1 ");
}

TEST_F(PullCoreTest, AdminRequests_ResetOffsetAndReportRunningInfo) {
  options_.auto_commit = false;
  Join();
  Poll(6);
  proto::ResetOffsetRequestHeader header;
  header.topic = kTopic;
  header.group = kGroup;
  proto::Command reset = proto::MakeRequest(RequestCode::kResetConsumerClientOffset, header);
  reset.body.push_back(Bytes::Copy(R"({"offsetTable":{{"brokerName":"a","queueId":0,"topic":"T"}:2}})"));
  a_->fake.Notify(std::move(reset));
  Run(milliseconds(200));
  EXPECT_EQ(Poll().moved, QueueList{Queue(0)});
  EXPECT_EQ(Bodies(1), "q0-2 ");
  EXPECT_EQ(Bodies(1), "q0-3 ");
  EXPECT_EQ(CommittedOffset(), 2);

  proto::GetConsumerRunningInfoRequestHeader query;
  query.consumer_group = kGroup;
  const auto call_client = [&](int32_t code) {
    return Await<proto::Command>(
               [&](auto done) { a_->fake.CallClient(proto::MakeRequest(code, query), std::move(done)); })
        .value();
  };
  const auto info = proto::DecodeBody<proto::ConsumerRunningInfo>(
                        call_client(RequestCode::kGetConsumerRunningInfo).JoinedBody().view())
                        .value();
  EXPECT_EQ(info.properties.at("PROP_CONSUME_TYPE"), "CONSUME_ACTIVELY");
  EXPECT_EQ(info.mq_table.at(Queue(0)).commit_offset, 2);
  EXPECT_EQ(info.mq_table.at(Queue(0)).cached_msg_count, 7);
  EXPECT_EQ(call_client(RequestCode::kConsumeMessageDirectly).code, proto::ResponseCode::kSystemError);
}

TEST_F(PullCoreTest, Poll_BodyDoesNotDecompress_ReportsMessageAsUnreadable) {
  Join();
  Poll();
  proto::SendMessageRequestHeader header;
  header.topic = kTopic;
  header.sys_flag = sys_flag::kCompressed;
  const auto rpc = net::RpcClient::New(*env_, {}, *loop_);
  BytesChain body;
  body.push_back(Bytes::Copy("no zlib"));
  net::BrokerStub(*rpc).Send(a_->fake.address(), header, net::SendKind::kSingle, std::move(body), seconds(1),
                             [&](Result<net::SendReply>) { StoreMany(0, 1); });
  Run(milliseconds(500));
  const PollResult polled = Poll();
  ASSERT_EQ(polled.unreadable.size(), 1u);
  EXPECT_EQ(polled.unreadable[0].body(), "no zlib");
  EXPECT_EQ(polled.messages.size(), 1u);
}

TEST_F(PullCoreTest, Backlog_IsPulledInLargeRequestsUntilTheWindowIsFull) {
  StoreMany(0, 990);
  options_.queue_messages_max = 400;
  std::string counts;
  a_->fake.Override(RequestCode::kPullMessage, [&](const proto::CommandView& request) {
    if (request.Ext("queueId") == "0")
      StrAppend(counts, *request.Ext("maxMsgNums"), request.Ext("orbitmqSizedByBytes") ? "! " : " ");
    return std::nullopt;
  });
  Join();
  a_->fake.ClearOverrides();
  EXPECT_EQ(counts, "32 200! 200! ");
}

TEST(PullSizeTest, Next_ExceedsTheUsualCountOnlyWithMemorySetAside) {
  PullSize size(SettingsOf(PullConsumerOptions(), nullptr));
  size.RecordResponse(10, 20'000, 10'240);
  const auto next = [&](int64_t backlog, size_t room) {
    if (backlog > 0) size.ExpectBacklog(backlog, 20'000);
    const PullSize::Request request = size.Next(room);
    return StrCat(request.count, " ", request.expected_bytes);
  };
  EXPECT_EQ(next(9999, 9'000'000), "256 512000");
  EXPECT_EQ(next(9999, 200'000), "100 200000");
  EXPECT_EQ(next(50, 9'000'000), "50 100000");
  EXPECT_EQ(next(0, 9'000'000), "32 0");
}

// Seeks race with in-flight pulls and commits.
TEST_F(PullCoreTest, RandomCalls_MatchModelPosition) {
  options_.pull_batch_size = 3;
  options_.queue_messages_max = 12;
  StoreMany(0, 90);
  Join();
  Random random = env_->NewRandom("calls");
  int64_t position = 0;
  int received = 0;
  for (int step = 0; step < 500; ++step) {
    const uint64_t call = random.Below(10);
    if (call < 2) {
      position = static_cast<int64_t>(random.Below(101));
      ASSERT_TRUE(Seek(position).ok());
    } else if (call == 2) {
      ASSERT_TRUE(Commit().ok());
      ASSERT_EQ(CommittedOffset(), position) << step;
    } else if (call < 5) {
      Run(milliseconds(random.Below(10)));
    } else {
      for (const ReceivedMessage& message : Poll(1 + random.Below(5)).messages) {
        ASSERT_EQ(message.queue_offset(), position++) << step;
        ++received;
      }
    }
    ASSERT_EQ(Position().value(), position) << step;
  }
  EXPECT_GT(received, 100);
}

TEST_F(PullCoreTest, Seek_InProgress_PollNeitherReturnsNorCommitsTheQueue) {
  Join();
  EXPECT_EQ(Bodies(2), "q0-0 q0-1 ");
  a_->fake.NeverRespondTo(RequestCode::kGetMaxOffset);
  const auto seek = [&](auto done) {
    core_->Seek(Queue(0), int64_t{0}, std::move(done));
    EXPECT_TRUE(Poll().messages.empty());
    Run(seconds(2));
    EXPECT_EQ(CommittedOffset().value_or(0), 0);
  };
  EXPECT_FALSE(Await(seek).ok());
  EXPECT_EQ(Bodies(1), "q0-2 ");
}

TEST_F(PullCoreTest, Seek_InProgress_IsNotOvertakenByLaterCalls) {
  options_.auto_commit = false;
  Join();
  EXPECT_EQ(Poll(5).messages.size(), 5u);
  EXPECT_EQ(Poll(1).messages.size(), 1u);
  core_->Seek(Queue(0), int64_t{2}, [](Result<Done>) {});
  EXPECT_TRUE(Commit().ok());
  for (const int64_t commit : a_->fake.CommitHistory(Queue(0))) EXPECT_LE(commit, 2);
  EXPECT_EQ(CommittedOffset(), 2);
  // A seek to a time needs one request fewer than a seek to an offset.
  ASSERT_TRUE(Seek(WallTime()).ok());
  const int64_t at_time = Position().value();
  core_->Seek(Queue(0), int64_t{7}, [](Result<Done>) {});
  EXPECT_EQ(Position().value(), 7);
  core_->Seek(Queue(0), int64_t{8}, [](Result<Done>) {});
  core_->Seek(Queue(0), WallTime(), [](Result<Done>) {});
  Run(seconds(1));
  EXPECT_EQ(Position().value(), at_time);
}

TEST_F(PullCoreTest, Commit_WaitedForASeekThatFailed_DoesNotCoverItsQueue) {
  options_.auto_commit = false;
  Join();
  EXPECT_EQ(Poll(5).messages.size(), 5u);
  EXPECT_EQ(Poll(1).messages.size(), 1u);
  a_->fake.NeverRespondTo(RequestCode::kGetMaxOffset);
  core_->Seek(Queue(0), int64_t{2}, [](Result<Done>) {});
  EXPECT_TRUE(Commit().ok());
  EXPECT_EQ(CommittedOffset().value_or(0), 0);
}

TEST_F(PullCoreTest, Commit_WaitsForASeek_IsNotOvertakenByASeekInAnotherQueue) {
  options_.auto_commit = false;
  Join();
  a_->fake.NeverRespondTo(RequestCode::kSearchOffsetByTimestamp);
  core_->Seek(Queue(1), WallTime(), [](Result<Done>) {});
  core_->CommitPositions([](Result<Done>) {});
  EXPECT_TRUE(Seek(QueueEdge::kEnd).ok());
  Run(seconds(10));
  EXPECT_EQ(CommittedOffset().value_or(0), 0);
}

TEST_F(PullCoreTest, Shutdown_CallsWaitForASeek_FailsThemAll) {
  Join();
  a_->fake.NeverRespondTo(RequestCode::kGetMaxOffset);
  const auto failures = std::make_shared<int>(0);
  const auto count = [failures](const auto& result) { *failures += result.ok() ? 0 : 1; };
  core_->Seek(Queue(0), QueueEdge::kEnd, count);
  core_->Seek(Queue(0), QueueEdge::kBegin, count);
  core_->Position(Queue(0), count);
  core_->CommitPositions(count);
  Run(milliseconds(200));
  Shutdown(*core_, {});
  EXPECT_TRUE(RunUntil(seconds(5), [&] { return *failures == 4; }));
}

}  // namespace
}  // namespace orbitmq::client
