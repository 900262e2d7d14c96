// SPDX-License-Identifier: Apache-2.0
// Batches that the broker stores whole in an ordinary topic, as clients that know nothing of it see them.
#include <format>
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "store/api/packed_batch.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::seconds;
using Numbers = std::vector<int>;

class PackedBatchesTest : public BrokerFixture {
 protected:
  static BrokerOptions Config() {
    BrokerOptions options = Options();
    options.message_delay_level = "1s 1s 1s";
    options.enable_property_filter = true;
    return options;
  }
  void RaiseTo(int32_t level) {
    const proto::RaiseFormatLevelRequestHeader raise{level};
    ASSERT_EQ(caller_->Call(RequestCode::kRaiseFormatLevel, raise).code, ResponseCode::kSuccess);
  }
  void StartAt(int32_t level = store::kPackedBatchFormatLevel, const std::string& attributes = {}) {
    Start(Config());
    RaiseTo(level);
    ASSERT_EQ(CreateTopic("T", 1, 6, attributes).code, ResponseCode::kSuccess);
  }

  static std::string IdOf(int number) { return std::format("0A0000020001000000000000{:08X}", number); }
  static std::string PropertiesOf(int number) {
    return PropertiesFromMap({{"UNIQ_KEY", IdOf(number)},
                              {"TAGS", StrCat("tag", number % 3)},
                              {"KEYS", StrCat("key", number, " pair", number / 2)},
                              {"n", StrCat(number)}});
  }
  static std::string BodyOfNumber(int number) { return StrCat(number, ":", std::string(100, 'x')); }
  static Command BatchRequest(const Numbers& numbers) {
    std::string body;
    for (const int number : numbers)
      AppendBatchEntry({number, BodyOfNumber(number), PropertiesOf(number)}, body);
    return SendRequest({.body = body, .batch = true});
  }
  static Numbers Range(int from, int to, int step = 1) {
    Numbers numbers;
    for (int number = from; number < to; number += step) numbers.push_back(number);
    return numbers;
  }
  // Returns the log offsets in the offset ids.
  std::vector<int64_t> SendBatch(const Numbers& numbers) {
    const auto reply =
        proto::DecodeHeader<proto::SendMessageResponseHeader>(caller_->Call(BatchRequest(numbers)));
    std::vector<int64_t> offsets;
    for (const std::string_view id : Split(reply.value().msg_id, ','))
      offsets.push_back(DecodeOffsetMessageId(id).value().log_offset.value);
    Run(Millis(50));
    return offsets;
  }
  // Also checks that each message has its own body and properties.
  static Numbers NumbersIn(const Command& reply) {
    Numbers numbers;
    for (const DecodedMessage& message : Decode(reply)) {
      const int number = ParseInt<int>(FindProperty(message.properties, "n").value_or("")).value_or(-1);
      EXPECT_EQ(message.body, BodyOfNumber(number));
      EXPECT_EQ(FindProperty(message.properties, property::kUniqueKey), IdOf(number));
      numbers.push_back(number);
    }
    return numbers;
  }
  size_t StoredRecords() {
    return Decode(Pull({.max = 1000, .extra_flags = pull_flag::kPackedBatches})).size();
  }
  Numbers Query(const std::string& key, const std::string& type) {
    return NumbersIn(caller_->Call(
        RequestCode::kQueryMessage,
        proto::QueryMessageRequestHeader{
            .topic = "T", .key = key, .max_num = 64, .end_timestamp = INT64_MAX, .index_type = type}));
  }
  Command View(int64_t log_offset) {
    return caller_->Call(RequestCode::kViewMessageById, proto::ViewMessageRequestHeader{"T", log_offset});
  }
  Command Pop(int32_t count) {
    return caller_->Call(RequestCode::kPopMessage,
                         proto::PopMessageRequestHeader{.consumer_group = "G",
                                                        .topic = "T",
                                                        .queue_id = 0,
                                                        .max_msg_nums = count,
                                                        .invisible_time = 2000,
                                                        .init_mode = proto::kPopFromFirst});
  }
};

TEST_F(PackedBatchesTest, Pull_FromAnyOffset_ReturnsEachMessageWithItsOwnOffsets) {
  StartAt();
  const std::vector<int64_t> offsets = SendBatch(Range(0, 200));  // Needs several records.
  ASSERT_EQ(offsets.size(), 200u);
  EXPECT_EQ(offsets[1], offsets[0] + 1) << "they are not packed";
  for (int from = 0; from < 200; from += 13) {
    const Command reply = Pull({.offset = from, .max = 20});
    ASSERT_EQ(NumbersIn(reply), Range(from, std::min(from + 20, 200)));
    for (size_t at = static_cast<size_t>(from); const DecodedMessage& message : Decode(reply)) {
      EXPECT_EQ(message.queue_offset, static_cast<int64_t>(at));
      EXPECT_EQ(message.log_offset, offsets[at++]);
    }
    EXPECT_EQ(DecodeMessage(reply.JoinedBody().view(), BodyCheck::kVerifyCrc)->flag, from);
  }
}

TEST_F(PackedBatchesTest, Pull_ByAClientThatSplitsThem_ReturnsTheRecord) {
  StartAt();
  SendBatch(Range(0, 20));
  EXPECT_EQ(StoredRecords(), 1u);
  EXPECT_EQ(*Pull({.extra_flags = pull_flag::kPackedBatches}).ext.Find("nextBeginOffset"), "20");
  EXPECT_EQ(NumbersIn(Pull({.offset = 17, .extra_flags = pull_flag::kPackedBatches})), Range(17, 20));
}

TEST_F(PackedBatchesTest, LowerFormatLevel_StoresEachMessageAsARecord) {
  StartAt(store::kPackedBatchFormatLevel - 1);
  SendBatch(Range(0, 20));
  EXPECT_EQ(StoredRecords(), 20u);
}

TEST_F(PackedBatchesTest, LevelIsRaised_ExistingTopicKeepsItsMessagesAndPacksNewOnes) {
  StartAt(1);
  SendBatch(Range(0, 5));
  RaiseTo(store::kPackedBatchFormatLevel);
  SendBatch(Range(5, 10));
  EXPECT_EQ(StoredRecords(), 6u);
  EXPECT_EQ(NumbersIn(Pull()), Range(0, 10));
}

TEST_F(PackedBatchesTest, Filters_SelectSingleMessages) {
  StartAt();
  SendBatch(Range(0, 20));
  const int32_t flags = pull_flag::kPackedBatches;
  EXPECT_EQ(NumbersIn(Pull({.expression = "tag1", .extra_flags = flags})), Range(1, 20, 3));
  EXPECT_EQ(NumbersIn(Pull({.expression = "n > 15", .expression_type = "SQL92", .extra_flags = flags})),
            Range(16, 20));
}

TEST_F(PackedBatchesTest, ParkedPull_WakesOnlyForItsTag) {
  StartAt();
  const auto reply =
      caller_->CallAsync(PullRequest({.wait = seconds(15), .expression = "tag1"}), seconds(20));
  Run(Millis(50));
  SendBatch({0, 2});
  EXPECT_FALSE(reply->has_value());
  SendBatch({3, 4, 5});
  ASSERT_TRUE(reply->has_value());
  EXPECT_EQ(NumbersIn(**reply), Numbers{4});
}

TEST_F(PackedBatchesTest, Lookups_FindSingleMessages_AlsoAfterACrash) {
  StartAt();
  Numbers numbers = Range(200, 300);  // These ids count up.
  std::vector<int64_t> offsets = SendBatch(numbers);
  numbers.append_range(Range(1000, 1020, 5));
  offsets.append_range(SendBatch(Range(1000, 1020, 5)));
  for (const bool crashed : {false, true}) {
    for (size_t i = 0; i < numbers.size(); ++i) {
      EXPECT_EQ(Query(IdOf(numbers[i]), "U"), Numbers{numbers[i]}) << crashed;
      EXPECT_EQ(Query(StrCat("key", numbers[i]), "K"), Numbers{numbers[i]}) << crashed;
      EXPECT_EQ(NumbersIn(View(offsets[i])), Numbers{numbers[i]}) << crashed;
    }
    EXPECT_EQ(Query("pair110", "K"), (Numbers{220, 221}));
    EXPECT_EQ(Query("tag0", "T").size(), 34u);
    EXPECT_EQ(Query(IdOf(300), "U"), Numbers{});
    EXPECT_NE(View(offsets.back() + 1).code, ResponseCode::kSuccess);
    Crash(sim::SimEnv::Loss::kPower);
    Start(Config());
    Run(seconds(1));
  }
}

TEST_F(PackedBatchesTest, SendBack_RetriesOrDeadLettersOnlyThatMessage) {
  StartAt();
  const std::vector<int64_t> offsets = SendBatch(Range(0, 10));
  ASSERT_EQ(SendBack(offsets[0], 1).code, ResponseCode::kSuccess);
  ASSERT_EQ(SendBack(offsets[7], 1).code, ResponseCode::kSuccess);
  ASSERT_EQ(SendBack(offsets[9], -1).code, ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_EQ(NumbersIn(Pull({.topic = RetryTopic("G")})), (Numbers{0, 7}));
  EXPECT_EQ(NumbersIn(Pull({.topic = DlqTopic("G")})), Numbers{9});
}

TEST_F(PackedBatchesTest, Pop_DeliversAndRedeliversSingleMessages) {
  StartAt();
  SendBatch(Range(0, 10));
  EXPECT_EQ(NumbersIn(Pop(3)), Range(0, 3));
  EXPECT_EQ(NumbersIn(Pop(32)), Range(3, 10));
  Run(seconds(10));
  Numbers again = NumbersIn(Pop(32));
  std::ranges::sort(again);
  EXPECT_EQ(again, Range(0, 10));
}

TEST_F(PackedBatchesTest, DedupWindow_DropsSingleMessagesOfABatch) {
  StartAt(store::kPackedBatchFormatLevel, "+dedup.window=60");
  SendBatch(Range(0, 6));
  SendBatch(Range(3, 9));
  EXPECT_EQ(NumbersIn(Pull()), Range(0, 9));
}

TEST_F(PackedBatchesTest, AnyCorruptByte_NeverChangesWhatIsDelivered) {
  StartAt();
  SendBatch({0, 1});
  const int64_t end = SendBatch({2, 3}).front();
  const auto intact = [&](int64_t offset) { return Pull({.offset = offset, .max = 1}).JoinedBody(); };
  const Bytes second = intact(1);
  const Bytes whole = Pull({.max = 2, .extra_flags = pull_flag::kPackedBatches}).JoinedBody();
  ASSERT_EQ(std::ssize(whole.view()), end);
  const auto file = broker_env_->files().Open("/data/commitlog/00000000000000000000", OpenMode::kReadWrite);
  for (size_t at = 0; at < whole.size() - kRecordCrcBytes; ++at) {
    const std::string flipped(1, static_cast<char>(whole.view()[at] ^ 1));
    const std::string_view pieces[] = {flipped, whole.view().substr(at, 1)};
    ASSERT_TRUE(file.value()->WriteAt(at, std::span(pieces).first(1)).ok());
    EXPECT_NE(Pull({.offset = 1, .max = 1}).code, ResponseCode::kSuccess) << at;
    EXPECT_NE(Pull({.max = 2, .extra_flags = pull_flag::kPackedBatches}).code, ResponseCode::kSuccess) << at;
    EXPECT_NE(View(1).code, ResponseCode::kSuccess) << at;
    EXPECT_EQ(Query("key1", "K"), Numbers{}) << at;
    ASSERT_TRUE(file.value()->WriteAt(at, std::span(pieces).last(1)).ok());
  }
  EXPECT_EQ(intact(1).view(), second.view());
}

}  // namespace
}  // namespace orbitmq::broker
