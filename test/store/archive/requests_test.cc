// SPDX-License-Identifier: Apache-2.0
// Clients' requests for archived messages, on a single broker.
#include <algorithm>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/cluster/archive_bodies.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "store/log/segment_file.h"
#include "test/broker/access/access_requests.h"
#include "test/broker/pop/pop_service_fixture.h"
#include "test/sim/sim_object_store.h"
#include "test/store/archive/copy_tree.h"

namespace orbitmq::broker {
namespace {

using sim::BucketFault;

class ArchiveRequestsTest : public PopServiceTest {
 protected:
  ArchiveRequestsTest() {
    options_.tiered_store_url = "s3://bucket/prefix";
    options_.open_bucket = bucket_.opener();
    options_.retention_bytes = 1;
  }
  ~ArchiveRequestsTest() override { Stop(); }

  void RaiseLevel() {
    const Command reply =
        caller_->Call(RequestCode::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2});
    ASSERT_EQ(reply.code, 0) << reply.remark;
  }
  void StartTiered(std::string_view letters) {
    StartWith(letters, options_);
    RaiseLevel();
  }
  void StartArchived(std::string_view letters) {
    StartTiered(letters);
    Archive();
  }
  // Empties the cache.
  void Restart() {
    Stop();
    Start(options_);
    Run(seconds(1));
  }
  // Returns the path of the segment that it has filled.
  std::string Seal() {
    const int64_t end = HaStatusAt(kMaster).master_commit_log_max_offset;
    for (int i = 0; i < 8; ++i) EXPECT_EQ(Send({.topic = "Other", .body = std::string(16'000, 'x')}).code, 0);
    return "/data/commitlog/" + store::OffsetFileName(end - end % options_.mapped_file_size_commit_log);
  }
  bool GetsDeleted(const std::string& path) {
    return Eventually([&] { return !broker_env_->files().Exists(path); });
  }
  // Moves all messages so far out of the local log.
  void Archive() {
    ASSERT_TRUE(GetsDeleted(Seal()));
    Run(seconds(1));
  }
  // Also waits until the broker has forgotten earlier failures.
  void SetFault(BucketFault fault) {
    bucket_.behavior.outages[broker_host_.name] = fault;
    Run(seconds(2));
  }
  // Pulls until the end or an error.
  std::string Replay(PullArguments pull = {}) {
    std::string bodies;
    for (int i = 0; i < 100; ++i) {
      Command request = PullRequest(pull);
      request.version = 317;  // Cannot split batches.
      const Command reply = caller_->Call(std::move(request));
      for (const DecodedMessage& message : Decode(reply)) bodies += message.body;
      if (reply.code == ResponseCode::kPullNotFound) return bodies;
      const std::string* next = reply.ext.Find("nextBeginOffset");
      if (next == nullptr) return StrCat(bodies, " error ", reply.code);
      pull.offset = ParseInt<int64_t>(*next).value();
    }
    return bodies + " stuck";
  }
  int64_t NowMillis() { return broker_env_->clock().WallMillis(); }
  int32_t ResetToTime(int64_t time) {
    const proto::ResetOffsetRequestHeader header{
        .topic = "T", .group = "G", .timestamp = time, .force = true};
    return caller_->Call(RequestCode::kInvokeBrokerToResetOffset, header).code;
  }
  static Command DeadLetterRequest(int64_t log_offset, const std::string& topic) {
    proto::ConsumerSendMsgBackRequestHeader header;
    header.offset = log_offset;
    header.group = "G";
    header.delay_level = -1;
    header.origin_topic = topic;
    return proto::MakeRequest(RequestCode::kConsumerSendMsgBack, header);
  }
  static Command ViewRequest(int64_t log_offset, const std::string& topic) {
    return proto::MakeRequest(RequestCode::kViewMessageById,
                              proto::ViewMessageRequestHeader{topic, log_offset});
  }
  std::string Resend(const DecodedMessage& letter, int32_t code = RequestCode::kResendDeadLetters) {
    const proto::ResendDeadLettersBody body{{{letter.log_offset, letter.queue_offset}}};
    proto::ResendResultList list;
    EXPECT_TRUE(Eventually([&] {
      list = BodyOf<proto::ResendResultList>(caller_->Call(code, dead_letters_, proto::EncodeBody(body)));
      return list.waiting_for.empty();
    }));
    return list.results.at(0).outcome;
  }

  sim::SimBucket bucket_{scheduler_};
  BrokerOptions options_ = Options();
  const proto::DeadLettersRequestHeader dead_letters_{"G", DlqTopic("G")};
};

TEST_F(ArchiveRequestsTest, Pull_ColdCache_ReturnsTheOriginalRecords) {
  StartTiered("abc");
  const Command local = Pull();
  Archive();
  EXPECT_EQ(Pull().JoinedBody().view(), local.JoinedBody().view());
  SendLetters("d");
  EXPECT_EQ(Replay({.max = 2}), "abcd");
}

TEST_F(ArchiveRequestsTest, Filters_ApplyToPullsAndPops) {
  StartArchived("aa");
  for (const char* letters : {"aa", "abcb"}) {
    SendLetters(letters);
    Archive();
  }
  for (const auto& [type, expression] : {std::pair("TAG", "b || x"), std::pair("SQL92", "TAGS = 'b'")}) {
    Restart();
    EXPECT_EQ(Replay({.expression = expression, .expression_type = type}), "bb") << type;
    Restart();
    EXPECT_EQ(Replay({.wait = seconds(1), .expression = expression, .expression_type = type}), "bb") << type;
    Restart();
    EXPECT_EQ(PopAsText({.group = type,
                         .invisible = hours(1),
                         .wait = seconds(2),
                         .expression = expression,
                         .expression_type = type}),
              "b0 b0");
  }
}

TEST_F(ArchiveRequestsTest, BatchQueue_IsSplitAndFiltered) {
  StartTiered("");
  ASSERT_EQ(CreateTopic("B", 1, 6, "+queue.type=BatchCQ").code, 0);
  for (const std::string_view letters : {"abc", "de", "fgh"}) {
    std::string batch;
    for (const char& letter : letters) AppendBatchEntry({0, {&letter, 1}, TagProperty({&letter, 1})}, batch);
    ASSERT_EQ(Send({.topic = "B", .body = batch, .properties = "UNIQ_KEY\1k\2", .batch = true}).code, 0);
    if (letters != "abc") Archive();
  }
  Restart();
  for (int from = 7; from >= 0; --from)
    EXPECT_EQ(Replay({.topic = "B", .offset = from, .max = 2}), std::string("abcdefgh").substr(from));
  EXPECT_EQ(Replay({.topic = "B", .expression = "b || h"}), "bh");
  EXPECT_EQ(PopAsText({.topic = "B", .max = 4}), "a0 b0 c0 d0");
}

TEST_F(ArchiveRequestsTest, BatchEntry_ResemblesARecordCrc_IsNotTakenForCorruption) {
  options_.max_message_size = 48 << 10;
  options_.mapped_file_size_commit_log = 256 << 10;
  StartTiered("");
  const std::string padding(29'000, 'x');
  std::string batch;
  AppendBatchEntry({0, "a", "p\1" + padding + "\2__CRC32#\1\2name\1text\2"}, batch);
  ASSERT_EQ(Send({.body = batch, .batch = true}).code, 0);
  SendLetters("b");
  EXPECT_NE(PullAll("T").at(0).record_crc, RecordCrcCheck::kDiffers);
  Crash();
  Start(options_);
  Run(seconds(1));
  EXPECT_EQ(Replay(), "ab");
}

TEST_F(ArchiveRequestsTest, Outage_FailsOnlyArchivedReadsAndMovesNoOffset) {
  StartArchived("ab");
  for (const BucketFault fault : {BucketFault::kFail, BucketFault::kHang}) {
    SetFault(fault);
    EXPECT_EQ(Pull().code, ResponseCode::kServiceNotAvailable);
    EXPECT_EQ(CallLeader(PopRequest({})).code, ResponseCode::kPollingFull);
    std::vector<Pending> waiting;
    for (int i = 0; i < 20; ++i) waiting.push_back(CallAsync(PullRequest({.offset = i % 2})));
    const MonoTime start = scheduler_.now();
    SendLetters("x", 1);
    EXPECT_EQ(Pull({.queue_id = 1}).code, 0);
    EXPECT_EQ(PopAsText({.invisible = hours(1)}), "x0");
    EXPECT_LT(scheduler_.now() - start, milliseconds(200));
    EXPECT_EQ(CommittedOffset("T"), 0);
  }
  SetFault(BucketFault::kNone);
  Run(minutes(1));
  EXPECT_EQ(PopAsText(), "a0 b0");
}

TEST_F(ArchiveRequestsTest, PeekAndPop_ColdCache_WaitForTheDownload) {
  StartArchived("abc");
  const proto::PeekMessageRequestHeader peek{"G", "T", 0, 2};
  EXPECT_EQ(FormatDeliveries(Decode(caller_->Call(RequestCode::kPeekMessage, peek))), "a0 b0");
  Restart();
  bucket_.behavior.latency_min = bucket_.behavior.latency_max = seconds(2);
  const Pending poll = StartLongPoll();
  Run(milliseconds(8100));
  ASSERT_EQ(ResultOf(poll), "a0 b0 c0");
  for (const PoppedMessage& message : DecodePopped(**poll)) Ack(message);
  EXPECT_TRUE(Eventually([&] { return CommittedOffset("T") == 3; }));
}

TEST_F(ArchiveRequestsTest, Pop_InFlightMessagesExpireInAnOutage_AreRedeliveredAfterIt) {
  StartTiered("abc");
  Ack(Pop({.invisible = minutes(1)}).at(0));
  Ack(Pop({.group = "ordered", .invisible = minutes(1), .ordered = true}).at(0));
  Archive();
  SetFault(BucketFault::kFail);
  Restart();
  SendLetters("d");
  Run(minutes(2));
  EXPECT_EQ(CallLeader(PopRequest({.group = "ordered", .ordered = true})).code, ResponseCode::kPollingFull);
  EXPECT_EQ(PopAsText({.invisible = hours(1)}), "d0");
  SetFault(BucketFault::kNone);
  EXPECT_EQ(PopAsText({.group = "ordered", .max = 2, .ordered = true}), "b1 c0");
  Run(seconds(10));
  EXPECT_EQ(PopAsText(), "b1 c1");
}

TEST_F(ArchiveRequestsTest, Pop_RetriesUsedUp_MakesADeadLetter) {
  StartArchived("a");
  for (const bool ordered : {false, true}) {
    const std::string group = ordered ? "ordered" : "G";
    SetRetriesMax(group, 0);
    EXPECT_EQ(PopAsText({.group = group, .ordered = ordered}), "a0");
    Run(seconds(15));
    EXPECT_EQ(Replay({.topic = DlqTopic(group)}), "a");
  }
}

TEST_F(ArchiveRequestsTest, Gap_ConsumersContinueBehindIt) {
  options_.clean_file_forcibly_enable = true;
  StartArchived("a");
  SetFault(BucketFault::kFail);
  SendLetters("bc");
  broker_host_.disk.OccupyPercent(87);
  Archive();
  broker_host_.disk.OccupyPercent(0);
  SetFault(BucketFault::kNone);
  SendLetters("d");
  for (const std::string tier : {"local", "archived"}) {
    EXPECT_EQ(Replay(), "ad") << tier;
    for (const bool ordered : {false, true}) {
      for (const char* expected : {"a0", "d0"}) {
        const auto popped =
            Pop({.group = tier + (ordered ? "1" : "0"), .max = 1, .wait = seconds(2), .ordered = ordered});
        ASSERT_EQ(FormatDeliveries(popped), expected) << tier << ordered;
        Ack(popped[0]);
      }
    }
    Archive();
  }
}

TEST_F(ArchiveRequestsTest, NewGroup_ReplaysOnlyOnRequest) {
  StartArchived("ab");
  proto::QueryConsumerOffsetRequestHeader query;
  query.consumer_group = "new";
  query.topic = "T";
  EXPECT_EQ(caller_->Call(RequestCode::kQueryConsumerOffset, query).code, ResponseCode::kQueryNotFound);
  const PopArguments from_last{.group = "new", .init_mode = proto::kPopFromLast};
  EXPECT_EQ(PopAsText(from_last), "");
  EXPECT_EQ(PopAsText(), "a0 b0");
  SendLetters("c");
  EXPECT_EQ(PopAsText(from_last), "c0");
}

TEST_F(ArchiveRequestsTest, SeekAndReset_FailedSearch_ChangesNoOffset) {
  StartTiered("ab");
  const int64_t time = NowMillis() - 10;
  SendLetters("cd");
  Archive();
  SendLetters("x", 1);
  for (const PoppedMessage& message : Pop({.queue_id = 0})) Ack(message);
  Ack(Pop().at(0));
  Restart();
  SetFault(BucketFault::kFail);
  const auto seek = [&](proto::BoundaryType boundary) -> std::string {
    const Command reply = caller_->Call(RequestCode::kSearchOffsetByTimestamp,
                                        proto::SearchOffsetRequestHeader{"T", 0, time, boundary});
    return reply.code == 0 ? *reply.ext.Find("offset") : "error";
  };
  EXPECT_EQ(seek(proto::BoundaryType::kLower), "error");
  EXPECT_EQ(ResetToTime(time), ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(CommittedOffset("T", 0), 4);
  EXPECT_EQ(CommittedOffset("T", 1), 1);
  SetFault(BucketFault::kNone);
  EXPECT_EQ(ResetToTime(time), 0);
  EXPECT_EQ(seek(proto::BoundaryType::kLower), "2");
  EXPECT_EQ(seek(proto::BoundaryType::kUpper), "1");
  EXPECT_EQ(PopAsText({.queue_id = 0}), "c0 d0");
  EXPECT_EQ(PopAsText(), "x0");
  ResetTo(1);
  EXPECT_EQ(PopAsText(), "b0 c0 d0");
}

TEST_F(ArchiveRequestsTest, SendBack_ColdCache_RetriesAndThenMakesADeadLetter) {
  StartTiered("a");
  SendLetters("b", 1);
  SendLetters("c");
  const int64_t at = PullAll("T", 1).at(0).log_offset;
  Archive();
  SetFault(BucketFault::kFail);
  EXPECT_EQ(SendBack(at, 1).code, ResponseCode::kServiceNotAvailable);
  SetFault(BucketFault::kNone);
  ASSERT_EQ(SendBack(at, 1).code, 0);
  EXPECT_EQ(SendBack(at + 1, 1).code, ResponseCode::kSystemError);
  Run(seconds(2));
  Archive();
  const auto retries = PullAll(RetryTopic("G"));
  ASSERT_EQ(FormatDeliveries(retries), "b1");
  Restart();
  EXPECT_EQ(CallLeader(DeadLetterRequest(retries[0].log_offset, "T")).code, 0);
  EXPECT_EQ(FormatDeliveries(PullAll(DlqTopic("G"))), "b2");
}

TEST_F(ArchiveRequestsTest, LogOffset_OfAnotherUsersMessage_LooksLikeNoMessage) {
  options_.access = access::Enforced();
  caller_ = NewCaller("admin", "10.0.0.2",
                      {.sign = [](Command& request) { request = access::As("admin", std::move(request)); }});
  StartTiered("a");
  ASSERT_EQ(CallLeader(access::PutUser("user")).code, 0);
  ASSERT_EQ(
      CallLeader(access::PutAcl("user", {access::Allow("Topic:T", "Sub"), access::Allow("Group:G", "Sub")}))
          .code,
      0);
  // The search includes this topic, because its name could be T with a namespace.
  ASSERT_EQ(Send({.topic = "secret%T", .body = "s"}).code, 0);
  const int64_t own = PullAll("T").at(0).log_offset;
  const int64_t secret = PullAll("secret%T").at(0).log_offset;
  for (const char* topic : {"T", "secret%T"}) ASSERT_EQ(CommitOffset(topic, 0).code, 0);
  Archive();
  const auto user = NewCaller("user", "10.0.5.1");
  for (const auto make : {DeadLetterRequest, ViewRequest}) {
    const auto outcome = [&](int64_t at, const char* topic) {
      const Command reply = user->Call(access::As("user", make(at, topic)));
      std::string text = reply.remark;
      std::erase_if(text, [](char c) { return c >= '0' && c <= '9'; });
      return StrCat(reply.code, text);
    };
    for (const char* topic : {"T", "", "secret%T"}) {
      Restart();
      EXPECT_NE(outcome(secret, topic), "0") << topic;
      EXPECT_EQ(outcome(secret, topic), outcome(secret + 1, topic)) << topic;
    }
    EXPECT_EQ(outcome(own, "T"), "0");
  }
  Restart();
  EXPECT_EQ(user->Call(access::As("user", DeadLetterRequest(own, ""))).code, 0);
  EXPECT_EQ(FormatDeliveries(PullAll(DlqTopic("G"))), "a1 a1");
  EXPECT_EQ(FormatDeliveries(Decode(CallLeader(ViewRequest(secret, "secret%T")))), "s0");
}

TEST_F(ArchiveRequestsTest, DeadLetters_AndTheirResentCopies_AreFoundInTheArchive) {
  StartTiered("ab");
  for (const DecodedMessage& message : PullAll("T")) ASSERT_EQ(SendBack(message.log_offset, -1).code, 0);
  const auto letters = PullAll(DlqTopic("G"));
  Archive();
  ASSERT_EQ(Resend(letters.at(1)), "resent");
  ASSERT_EQ(Resend(letters.at(0), RequestCode::kDiscardDeadLetters), "discarded");
  Archive();
  Restart();
  ASSERT_EQ(Replay({.topic = DlqTopic("G")}), "ab");
  SetFault(BucketFault::kFail);
  EXPECT_EQ(Resend(letters[1]), "failed");
  SetFault(BucketFault::kNone);
  Restart();
  Command page;
  ASSERT_TRUE(Eventually([&] {
    page = caller_->Call(RequestCode::kGetDeadLetterStates, dead_letters_);
    return page.code != 0 || !Decode(page).empty();
  }));
  EXPECT_EQ(FormatDeliveries(Decode(page)), "a1 b1");
  const std::string times = proto::DecodeHeader<proto::DeadLetterPageHeader>(page).value().resent_times;
  EXPECT_TRUE(times.starts_with("0,") && times != "0,0") << times;
  EXPECT_EQ(Resend(letters[1]), "alreadyResent");
  EXPECT_EQ(Resend(letters[0]), "alreadyDiscarded");
}

TEST_F(ArchiveRequestsTest, LightQueues_HoldTheLogForTheirTopicsReserveTime) {
  options_.enable_lmq = options_.enable_multi_dispatch = true;
  StartTiered("a");
  for (const char* topic : {"T", "L"}) ASSERT_EQ(CreateTopic(topic, 2, 6, "+reserve.time=100").code, 0);
  const std::string ordinary = Seal();
  ASSERT_EQ(Send({.topic = "L", .body = "l", .properties = "INNER_MULTI_DISPATCH\1%LMQ%q\2"}).code, 0);
  const std::string light = Seal();
  broker_host_.skew += hours(99);
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kDeleteExpiredCommitlog).code, 0);
  EXPECT_TRUE(GetsDeleted(ordinary));
  EXPECT_FALSE(GetsDeleted(light));
  EXPECT_EQ(Replay() + Replay({.topic = "%LMQ%q"}), "al");
  broker_host_.skew += hours(2);
  EXPECT_TRUE(GetsDeleted(light));
}

TEST_F(ArchiveRequestsTest, LiteTopics_HoldTheLogOnlyFromTheirOldestUnexpiredMessage) {
  options_.enable_lmq = options_.enable_multi_dispatch = true;
  options_.lite_expiration_min = seconds(1);
  StartTiered("a");
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "needs +lite.topic.expiration",
                      CreateTopic("L", 2, 6, "+message.type=LITE").remark);
  ASSERT_EQ(CreateTopic("L", 2, 6, "+message.type=LITE,+lite.topic.expiration=10,+reserve.time=100").code, 0);
  EXPECT_NE(CreateTopic("L", 2, 6, "-lite.topic.expiration").code, 0);
  ASSERT_EQ(Send({.topic = "L", .body = "1", .properties = "__LITE_TOPIC\1first\2"}).code, 0);
  const std::string first = Seal();
  Run(minutes(8));
  EXPECT_TRUE(broker_env_->files().Exists(first));
  const auto info = BodyOf<proto::KVTable>(caller_->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo));
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "first", info.table.at("commitLogHeldBy"));
  ASSERT_EQ(Send({.topic = "L", .body = "2", .properties = "__LITE_TOPIC\1second\2"}).code, 0);
  const std::string second = Seal();
  Run(minutes(6));
  EXPECT_FALSE(broker_env_->files().Exists(first));
  EXPECT_TRUE(broker_env_->files().Exists(second));
  Run(minutes(8));
  EXPECT_FALSE(broker_env_->files().Exists(second));
  EXPECT_EQ(Replay({.topic = "L"}), "12");
}

TEST_F(ArchiveRequestsTest, LiteTopicThatIsNeverIdle_HoldsTheLogOnlyWhileTheDiskHasSpace) {
  options_.enable_lmq = options_.enable_multi_dispatch = true;
  options_.lite_expiration_min = seconds(1);
  StartTiered("a");
  ASSERT_EQ(CreateTopic("L", 2, 6, "+message.type=LITE,+lite.topic.expiration=2").code, 0);
  const auto keep_active = [this](int count) {
    for (int i = 0; i < count; ++i, Run(minutes(1)))
      ASSERT_EQ(Send({.topic = "L", .body = "m", .properties = "__LITE_TOPIC\1device\2"}).code, 0);
  };
  keep_active(1);
  const std::string first = Seal();
  keep_active(5);
  EXPECT_TRUE(broker_env_->files().Exists(first));
  const std::string second = Seal();
  broker_host_.disk.OccupyPercent(78);
  keep_active(1);
  EXPECT_FALSE(broker_env_->files().Exists(first));
  EXPECT_TRUE(broker_env_->files().Exists(second)) << "its last message is younger than the expiration";
}

TEST_F(ArchiveRequestsTest, Resume_AfterARestore_RevivesNoExpiredLiteTopic) {
  options_.enable_lmq = options_.enable_multi_dispatch = true;
  StartTiered("a");
  ASSERT_EQ(CreateTopic("L", 1, 6, "+message.type=LITE,+lite.topic.expiration=10").code, 0);
  Run(seconds(10));
  store::CopyDirectoryTree(broker_env_->files(), "/data", "/backup");
  ASSERT_EQ(Send({.topic = "L", .body = "1", .properties = "__LITE_TOPIC\1old\2"}).code, 0);
  broker_host_.skew += minutes(11);
  ASSERT_EQ(Send({.topic = "L", .body = "2", .properties = "__LITE_TOPIC\1new\2"}).code, 0);
  Seal();
  Run(seconds(10));
  Crash();
  StartProcess();
  options_.store_path_root_dir = "/backup";
  ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), "/backup/orbitmq/archive_restored", "").ok());
  ASSERT_TRUE(TryStart(options_).ok());
  Run(seconds(5));
  ASSERT_EQ(caller_->Call(RequestCode::kChangeArchive, proto::ChangeArchiveRequestHeader{"resume"}).code, 0);
  Run(seconds(5));
  EXPECT_EQ(Replay({.topic = "L"}), "12");
  EXPECT_EQ(Replay({.topic = "%LMQ%$L$old"}), "");
  EXPECT_EQ(Replay({.topic = "%LMQ%$L$new"}), "2");
}

TEST_F(ArchiveRequestsTest, PendingTimers_OutliveTheirSegmentWithoutTheBucket) {
  StartTiered("");
  ASSERT_EQ(Send({.body = "t", .properties = "TIMER_DELAY_SEC\00190\2"}).code, 0);
  ASSERT_EQ(Send({.body = "d", .properties = "DELAY\0016\2"}).code, 0);
  Archive();
  SetFault(BucketFault::kFail);
  Restart();
  EXPECT_EQ(Replay(), "");
  Run(minutes(2));
  EXPECT_EQ(Replay(), "td");
}

TEST_F(ArchiveRequestsTest, CleaningRequests_KeepAQueueThatIsOnlyArchived) {
  StartArchived("ab");
  for (const int32_t code : {RequestCode::kCleanExpiredConsumequeue, RequestCode::kCleanUnusedTopic})
    ASSERT_EQ(caller_->CallWithoutHeader(code).code, 0);
  Restart();
  EXPECT_EQ(Replay(), "ab");
}

TEST_F(ArchiveRequestsTest, TopicRecreatedDuringADownload_PullGetsNoOldMessage) {
  StartArchived("ab");
  bucket_.behavior.latency_min = bucket_.behavior.latency_max = milliseconds(400);
  const Pending pull = CallAsync(PullRequest({}));
  ASSERT_EQ(DeleteTopic("T").code, 0);
  ASSERT_EQ(CreateTopic("T").code, 0);
  SendLetters("xyz");
  ASSERT_FALSE(pull->has_value());
  Archive();
  EXPECT_EQ(FormatDeliveries(Decode(pull->value())), "x0 y0 z0");
  EXPECT_EQ(Replay(), "xyz");
}

TEST_F(ArchiveRequestsTest, TopicRecreatedDuringADownload_SendBackFindsNoOldMessage) {
  StartTiered("a");
  const int64_t at = PullAll("T").at(0).log_offset;
  Archive();
  bucket_.behavior.latency_min = bucket_.behavior.latency_max = milliseconds(450);
  const Pending call = CallAsync(DeadLetterRequest(at, "T"));
  Run(seconds(1));
  ASSERT_EQ(DeleteTopic("T").code, 0);
  ASSERT_EQ(CreateTopic("T").code, 0);
  ASSERT_FALSE(call->has_value());
  Run(seconds(2));
  EXPECT_EQ(call->value().code, ResponseCode::kSystemError);
}

TEST_F(ArchiveRequestsTest, Reset_StillSearching_DoesNotOverwriteANewerOne) {
  StartTiered("a");
  const int64_t time = NowMillis() - 10;
  SendLetters("b");
  ASSERT_EQ(PullAll("T").size(), 2u);
  Archive();
  bucket_.behavior.latency_min = bucket_.behavior.latency_max = milliseconds(450);
  const proto::ResetOffsetRequestHeader reset{.topic = "T", .group = "G", .timestamp = time};
  const Pending call = CallAsync(proto::MakeRequest(RequestCode::kInvokeBrokerToResetOffset, reset));
  ResetTo(0);
  Run(seconds(3));
  EXPECT_EQ(call->value().code, ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(CommittedOffset("T", 0), 0);
}

TEST_F(ArchiveRequestsTest, Lookup_WithPaddedFields_DoesNotWaitForTheBucket) {
  StartTiered("a");
  Command request = ViewRequest(PullAll("T").at(0).log_offset, "T");
  request.ext.Set("padding", std::string(10'000, 'x'));
  Archive();
  SetFault(BucketFault::kHang);
  const Pending call = CallAsync(request);
  Run(seconds(1));
  ASSERT_TRUE(call->has_value());
  EXPECT_EQ(call->value().code, ResponseCode::kSystemError);
}

TEST_F(ArchiveRequestsTest, Shutdown_RequestsAwaitTheBucket_IsNotDelayed) {
  StartTiered("a");
  const int64_t time = NowMillis() - 10;
  SendLetters("b");
  const int64_t at = PullAll("T").at(0).log_offset;
  Archive();
  SetFault(BucketFault::kHang);
  const proto::ResetOffsetRequestHeader reset{.topic = "T", .group = "G", .timestamp = time};
  const Pending calls[] = {CallAsync(PullRequest({})), StartLongPoll(), CallAsync(ViewRequest(at, "T")),
                           CallAsync(DeadLetterRequest(at, "T")),
                           CallAsync(proto::MakeRequest(RequestCode::kInvokeBrokerToResetOffset, reset))};
  for (const Pending& call : calls) ASSERT_FALSE(call->has_value());
  const MonoTime start = scheduler_.now();
  Stop();
  EXPECT_LT(std::chrono::duration_cast<Millis>(scheduler_.now() - start).count(), 4000);
  Run(seconds(1));
  for (const Pending& call : calls) EXPECT_NE(call->value().code, 0);
}

TEST_F(ArchiveRequestsTest, FormatLevelOne_KeepsTheSegmentsUntilItIsRaised) {
  StartWith("a", options_);
  const std::string segment = Seal();
  EXPECT_FALSE(GetsDeleted(segment));
  EXPECT_TRUE(bucket_.history.empty());
  EXPECT_TRUE(Logged("run mqadmin raiseFormatLevel"));
  RaiseLevel();
  EXPECT_TRUE(GetsDeleted(segment));
  EXPECT_EQ(Replay(), "a");
}

TEST_F(ArchiveRequestsTest, FixedRolesOrAMalformedUrl_AreRejected) {
  StartProcess();
  std::vector<BrokerOptions> invalid(4, options_);
  invalid[0].written.insert("brokerRole");
  invalid[1].broker_role = BrokerRole::kSlave;
  invalid[1].broker_id = 1;
  invalid[2].open_bucket = {};
  invalid[2].tiered_store_url = "bucket/prefix";
  invalid[3].open_bucket = {};
  invalid[3].tiered_store_url += "?endpoint=https://127.0.0.1&caFile=/missing.pem";
  for (const BrokerOptions& options : invalid)
    EXPECT_PRED_FORMAT2(testing::IsSubstring, "tieredStoreUrl", TryStart(options).ToString());
  EXPECT_FALSE(broker_env_->files().Exists("/data/abort"));
  ASSERT_TRUE(TryStart(options_).ok());
  for (const char* change : {"brokerRole=SYNC_MASTER\n", kBecomeSlave})
    EXPECT_PRED_FORMAT2(testing::IsSubstring, "tieredStoreUrl", UpdateConfig(kMaster, change).remark);
}

}  // namespace
}  // namespace orbitmq::broker
