// SPDX-License-Identifier: Apache-2.0
// Key queries for which the index alone is imprecise, because it stores only hashes and whole seconds.
#include <utility>

#include "store/api/limits.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

class KeyQueryTest : public StoreTest {
 protected:
  struct Wanted {
    std::string topic{};
    std::string key{};
    KeyType type = KeyType::kAny;
    int32_t messages_max = 32;
    WallTime begin{};
    WallTime end = FromEpochMillis(INT64_MAX);
  };
  static QueryRequest AllWithKey(const std::string& key, int32_t messages_max) {
    return {"T", key, KeyType::kAny, messages_max, WallTime{}, WallTime::max()};
  }
  std::vector<std::string> Query(const Wanted& wanted) {
    const auto reply =
        store().Query({wanted.topic, wanted.key, wanted.type, wanted.messages_max, wanted.begin, wanted.end});
    std::vector<std::string> bodies;
    EXPECT_TRUE(reply.ok()) << reply.status().ToString();
    if (!reply.ok()) return bodies;
    for (const Bytes& record : reply->records.partial()) {
      bodies.emplace_back(DecodeMessage(record.view(), BodyCheck::kVerifyCrc)->body);
    }
    return bodies;
  }
};

// "Aa" and "BB" have the same Java hash, as do strings that differ only in those substrings.
TEST_F(KeyQueryTest, LongKeysAndTags_AreFound) {
  Open();
  for (std::string key(250, 'k'); key.size() < 260; key += 'k') {
    Append({.topic = "T", .body = key, .tags = key, .keys = key});
    WaitForDispatch();
    EXPECT_EQ(Query({.topic = "T", .key = key}), std::vector{key});
    EXPECT_EQ(Query({.topic = "T", .key = key, .type = KeyType::kTag}), std::vector{key});
  }
}

TEST_F(KeyQueryTest, HashCollision_ReturnsOnlyRequestedTopicAndKey) {
  Open();
  for (int i = 0; i < 40; ++i) Append({.topic = "TBB", .body = StrCat("other topic ", i), .keys = "K"});
  TestMessage unique{.topic = "TAa", .body = "unique"};
  AppendProperty(unique.extra_properties, property::kUniqueKey, "idAa");
  Append(unique);
  Append({.topic = "TAa", .body = "mine", .keys = "K kAa"});
  for (int i = 0; i < 40; ++i) Append({.topic = "TAa", .body = StrCat("other key ", i), .keys = "kBB idBB"});
  Append({.topic = "TAa", .body = "tagged", .tags = "tBB"});
  WaitForDispatch();
  EXPECT_EQ(Query({.topic = "TAa", .key = "K"}), (std::vector<std::string>{"mine"}));
  EXPECT_EQ(Query({.topic = "TAa", .key = "kAa"}), (std::vector<std::string>{"mine"}));
  EXPECT_EQ(Query({.topic = "TAa", .key = "idAa", .type = KeyType::kUnique}),
            (std::vector<std::string>{"unique"}));
  EXPECT_TRUE(Query({.topic = "TAa", .key = "tAa", .type = KeyType::kTag}).empty());
  EXPECT_EQ(Query({.topic = "TAa", .key = "tBB", .type = KeyType::kTag}),
            (std::vector<std::string>{"tagged"}));
}

// A producer may repeat a key in one message. The index has an entry for each occurrence.
TEST_F(KeyQueryTest, RepeatedKey_ReturnsEachMessageOnce) {
  options.index_entries = 5;  // One message's entries span two files.
  Open();
  for (int i = 0; i < 4; ++i) Append({.body = StrCat(i), .keys = "dup dup dup"});
  WaitForDispatch();
  EXPECT_EQ(Query({.topic = "T", .key = "dup"}), (std::vector<std::string>{"0", "1", "2", "3"}));
  EXPECT_EQ(Query({.topic = "T", .key = "dup", .messages_max = 3}),
            (std::vector<std::string>{"1", "2", "3"}));
}

TEST_F(KeyQueryTest, LongChain_IsFollowedAcrossBlocks) {
  options.index_slots = 1;
  options.index_entries = 10'000;
  Open();
  std::string keys;
  for (int i = 0; i < 2500; ++i) StrAppend(keys, " ", i);
  Append({.body = "first", .keys = "wanted"});
  Append({.keys = keys});
  Append({.body = "second", .keys = "wanted"});
  Append({.keys = keys});
  WaitForDispatch();
  EXPECT_EQ(Query({.topic = "T", .key = "wanted"}), (std::vector<std::string>{"first", "second"}));
}

TEST_F(KeyQueryTest, MoreMatchesThanRequested_AreIncomplete) {
  Open();
  for (int i = 0; i < 3; ++i) Append({.keys = "k"});
  WaitForDispatch();
  EXPECT_TRUE(store().Query(AllWithKey("k", 3))->records.complete());
  auto capped = store().Query(AllWithKey("k", 2));
  EXPECT_EQ(capped->records.partial().size(), 2u);
  EXPECT_EQ(std::move(capped->records).AllOrError().status().code(), StatusCode::kResourceExhausted);
}

TEST_F(KeyQueryTest, Filter_FindsAnOldMatch_UntilItHasRejectedTooMany) {
  Open();
  Append({.body = "wanted", .keys = "k"});
  QueryRequest request = AllWithKey("k", 1);
  request.filter = [](const MessageView& record) { return record.body == "wanted"; };
  for (size_t i = 1; i < limits::kQueryFilteredRecordsMax; ++i) Append({.body = "other", .keys = "k"});
  WaitForDispatch();
  EXPECT_EQ(store().Query(request)->records.partial().size(), 1u);
  Append({.body = "other", .keys = "k"});
  WaitForDispatch();
  const auto reply = store().Query(request);
  EXPECT_TRUE(reply->records.partial().empty());
  EXPECT_FALSE(reply->records.complete());
}

// A trace message of Apache's Java client has one key for every message that it describes.
TEST_F(KeyQueryTest, ManyKeys_AllAreIndexed) {
  options.index_entries = 1000;
  Open();
  std::string keys;
  for (int i = 0; i < 1500; ++i) StrAppend(keys, i == 0 ? "" : " ", i);
  for (int i = 0; i < 3; ++i) Append({.body = StrCat(i), .tags = "tag", .keys = keys});
  WaitForDispatch();
  for (const char* key : {"0", "128", "999", "1499"})
    EXPECT_EQ(Query({.topic = "T", .key = key}).size(), 3u) << key;
  EXPECT_EQ(Query({.topic = "T", .key = "tag", .type = KeyType::kTag}).size(), 3u);
}

// The parameter is the number of entries per index file.
class ClockRollbackTest : public KeyQueryTest, public testing::WithParamInterface<int32_t> {};

TEST_P(ClockRollbackTest, ClockWasInTheFuture_EveryMessageIsFoundByItsStoreTime) {
  options.index_entries = GetParam();
  Open();
  std::vector<WallTime> times;
  for (const int days_ahead : {365, 0, 0, 30, 0, -1, 0}) {
    SetClockSkew(std::chrono::hours(24 * days_ahead));
    times.push_back(Append({.body = StrCat(times.size()), .keys = "k"}).store_time);
    RunFor(std::chrono::seconds(3));
  }
  for (const char* when : {"before the restart", "after the restart"}) {
    WaitForDispatch();
    for (size_t i = 0; i < times.size(); ++i) {
      EXPECT_EQ(Query({.topic = "T", .key = "k", .begin = times[i], .end = times[i]}), std::vector{StrCat(i)})
          << when;
    }
    Reopen();
  }
}

INSTANTIATE_TEST_SUITE_P(Files, ClockRollbackTest, testing::Values(3, 400));

TEST_F(KeyQueryTest, Window_IsExactToTheMillisecond) {
  Open();
  std::vector<WallTime> times;
  for (int i = 0; i < 30; ++i) {
    times.push_back(Append({.body = StrCat(i), .keys = "k"}).store_time);
    RunFor(std::chrono::milliseconds(130));
  }
  WaitForDispatch();
  const auto between = [this](WallTime begin, WallTime end) {
    return Query({.topic = "T", .key = "k", .begin = begin, .end = end});
  };
  for (size_t i = 0; i < times.size(); ++i) {
    const std::vector<std::string> expected{StrCat(i)};
    EXPECT_EQ(between(times[i], times[i]), expected);
    EXPECT_EQ(between(times[i] - Millis(100), times[i] + Millis(100)), expected);
    EXPECT_TRUE(between(times[i] + Millis(1), times[i] + Millis(100)).empty());
  }
}

}  // namespace
}  // namespace orbitmq::store
