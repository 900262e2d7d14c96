// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "store/log/tail_backup.h"
#include "test/store/store_fixture.h"
#include "test/tools/mqstore/mqstore_fixture.h"

namespace orbitmq::tools {
namespace {

TEST(MqstoreDumpTest, ParseDumpTime_ValidAndInvalidFormats) {
  EXPECT_EQ(ToEpochMillis(*ParseDumpTime("1700000000123")), 1700000000123);
  EXPECT_EQ(ToEpochMillis(*ParseDumpTime("2023-11-14T22:13:20")), 1700000000000);
  EXPECT_EQ(ToEpochMillis(*ParseDumpTime("2023-11-14 22:13")), 1699999980000);
  EXPECT_EQ(ToEpochMillis(*ParseDumpTime("2023-11-14")), 1699920000000);
  for (const char* text : {"", "yesterday", "2023-13-01", "2023-11-14 22:13:20 and more"}) {
    EXPECT_EQ(ParseDumpTime(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

TEST_F(MqstoreTest, Dump_AppliesEveryFilter) {
  CreateStore();
  EXPECT_EQ(Lines(DumpText({})), 120);
  EXPECT_EQ(Lines(DumpText({.topic = "Alpha"})), 40);
  EXPECT_EQ(Lines(DumpText({.topic = "Alpha", .queue = 1})), 20);
  EXPECT_EQ(Lines(DumpText({.limit = 7})), 7);
  EXPECT_EQ(Lines(DumpText({.from_offset = offsets_[100], .to_offset = offsets_[110]})), 10);
  EXPECT_EQ(Lines(DumpText({.from = FromEpochMillis(int64_t{1} << 42)})), 0);
  EXPECT_EQ(Lines(DumpText({.to = FromEpochMillis(1)})), 0);
  const std::string one = DumpText({.key = "key77"});
  EXPECT_EQ(Lines(one), 1);
  for (const char* part : {"\"topic\":\"Beta\"", "\"queueId\":1", "\"keys\":\"key77\"", "\"tags\":\"tag\"",
                           "\"bodyText\":\"body-77xxx", "\"bornHost\":\"10.1.2.3:50000\"",
                           "\"bornTime\":1700000000000", "\"properties\":{"}) {
    EXPECT_NE(one.find(part), std::string::npos) << part << " is not in " << one;
  }
  EXPECT_NE(DumpText({.key = "key77"}, BodyForm::kBase64).find("\"body\":\"Ym9keS03N3h4"), std::string::npos);
  EXPECT_EQ(DumpText({.key = "key77"}, BodyForm::kNone).find("\"body\""), std::string::npos);
}

// When a slave's log is truncated in the middle of a segment, the backup starts at that offset.
TEST_F(MqstoreTest, Dump_TruncatedTailBackup_IsReadable) {
  CreateStore();
  options_.follower = true;
  OpenStore();
  auto promise = std::make_shared<std::promise<Status>>();
  store_->replication().Truncate(offsets_[70], offsets_[69],
                                 [promise](const Result<Done>& done) { promise->set_value(done.status()); });
  const Status truncated = promise->get_future().get();
  ASSERT_TRUE(truncated.ok()) << truncated.ToString();
  CloseStore();
  EXPECT_EQ(Lines(DumpText({})), 70);
  const auto backup = store::ListTailBackups(env_->files(), options_.root);
  ASSERT_EQ(backup.size(), 1u);
  location_.root = backup[0].directory;
  const std::string text = DumpText({.from_offset = offsets_[70]});
  EXPECT_EQ(Lines(text), 50);
  EXPECT_EQ(corrupt_ranges_, 0);
  EXPECT_NE(text.find("body-70x"), std::string::npos);
  EXPECT_NE(text.find("body-119x"), std::string::npos);
}

TEST_F(MqstoreTest, PackedBatches_AreDumpedAsMessages_AndRepairedAsRecords) {
  OpenStore();
  for (int batch = 0; batch < 3; ++batch) {
    std::vector<store::TestMessage> messages;
    for (int i = batch * 40; i < (batch + 1) * 40; ++i)
      messages.push_back({.body = StrCat("m", i), .tags = StrCat("tag", i % 2), .keys = StrCat("key", i)});
    RecordDraft draft;
    store::AddPackedToDraft(messages, draft);
    offsets_.push_back(Append({"T", 0}, std::move(draft)));
  }
  CloseStore();
  EXPECT_EQ(FindingsText(Verify()), "");
  EXPECT_EQ(Verify().messages, 120);
  EXPECT_EQ(Lines(DumpText({})), 120);
  EXPECT_EQ(Lines(DumpText({.limit = 7})), 7);
  const std::string one = DumpText({.from_offset = offsets_[1] + 5, .to_offset = offsets_[1] + 6});
  EXPECT_EQ(one, DumpText({.key = "key45"}));
  EXPECT_TRUE(one.contains(StrCat("\"batchOffset\":", offsets_[1].value, ","))) << one;
  for (const char* part : {"\"queueOffset\":45,", "\"tags\":\"tag1\"", "\"bodyText\":\"m45\"", "\"CLUSTER\""})
    EXPECT_TRUE(one.contains(part)) << part << " is not in " << one;

  OverwriteLog(offsets_[1] + 500, "?");
  EXPECT_EQ(Verify().log_corruption.size(), 1u);
  EXPECT_TRUE(Repair().contains("skip the corrupt range"));
  OpenStore();
  std::vector<std::string> kept = store::NumberedBodies(40);
  kept.append_range(store::NumberedBodies(120, "m", 80));
  EXPECT_EQ(Bodies("T", 0), kept);
  CloseStore();
}

}  // namespace
}  // namespace orbitmq::tools
