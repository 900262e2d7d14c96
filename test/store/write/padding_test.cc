// SPDX-License-Identifier: Apache-2.0
// Whatever producers send, only real records state their own log offset.
#include "common/base/bytes.h"
#include "store/log/padding.h"
#include "store/log/segment_file.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

class PaddingTest : public StoreTest {
 protected:
  static constexpr int64_t kBodyPosition = 88;

  // The first 36 bytes of a record.
  static std::string Head(LogOffset at) {
    std::string head;
    ByteWriter out(head);
    out.Write<int32_t>(200);
    out.Write(static_cast<uint32_t>(RecordMagic::kV1));
    out.WriteBytes(std::string(20, '\0'));
    out.Write(at.value);
    return head;
  }
  // A body with a head for each of `count` consecutive places of its record.
  static std::string HeadsFor(LogOffset record, int count, std::string body = {}) {
    for (int shift = 0; shift < count; ++shift)
      body += Head(record + shift + kBodyPosition + std::ssize(body));
    return body;
  }
  LogOffset end() { return store().watermarks().appended; }
  void ExpectNoForgery(int64_t segment = 0) {
    const std::string log = ReadFile("/store/commitlog/" + OffsetFileName(segment));
    int64_t next_record = 0;
    for (int64_t at = 0; at < std::ssize(log); ++at) {
      const auto head = ReadRecordHead(std::string_view(log).substr(static_cast<size_t>(at)));
      if (!head || head->log_offset.value != segment + at) continue;
      ASSERT_EQ(at, next_record);
      next_record += head->total_bytes;
    }
  }
};

TEST_F(PaddingTest, ForgedHeads_AreMoved_AndTheMessagesSurviveACrash) {
  options.segment_bytes = 1 << 17;
  Open();
  std::vector<std::string> bodies;
  for (size_t lead = 0; lead < 130; ++lead)
    Append({.body = bodies.emplace_back(HeadsFor(end(), 1, std::string(lead, '\xDA')))});
  Append({.body = bodies.emplace_back(HeadsFor(end(), 300))});
  ExpectNoForgery();
  Crash(Loss::kProcess);
  Open();
  EXPECT_EQ(Bodies("T", 0), bodies);
  EXPECT_EQ(store().Queues().size(), 1u);
}

TEST_F(PaddingTest, HeadWithAnotherOffset_NeedsNoPadding) {
  Open();
  EXPECT_EQ(Append({.body = HeadsFor({1}, 10) + Head({-1}) + Head({INT64_MAX})}).log_offsets[0].value, 0);
}

TEST_F(PaddingTest, HeadThatTheNextRecordWouldComplete_IsFollowedByPadding) {
  options.record_crc = RecordCrc::kNone;
  Open();
  Append({.body = std::string(8, 'x')});
  const int64_t record_bytes = end().value;
  Append({.body = Head({}).substr(0, 8)});
  EXPECT_EQ(end().value, 2 * record_bytes + PaddingBytesMin(RecordCrc::kNone));
}

TEST_F(PaddingTest, NoRoomForThePadding_UsesTheNextSegment) {
  Open();
  Append({.body = ""});
  const int64_t overhead = end().value;
  Append({.body = std::string(1000, 'x')});
  std::string body = HeadsFor({options.segment_bytes}, 1, HeadsFor(end(), 1));
  body.resize(static_cast<size_t>(options.segment_bytes - end().value - overhead - kFillerHeaderBytes));
  EXPECT_GT(Append({.body = body}).log_offsets[0].value, options.segment_bytes);
  ExpectNoForgery(options.segment_bytes);
}

}  // namespace
}  // namespace orbitmq::store
