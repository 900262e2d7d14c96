// SPDX-License-Identifier: Apache-2.0
#include <cstdint>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "broker/replication/record_assembler.h"
#include "common/base/bytes.h"

namespace orbitmq::broker {
namespace {

// One record for each letter: with a (v)alid record CRC, a (s)tale one, or (n)one.
std::string LogWithCrcs(std::string_view kinds) {
  std::string log;
  for (const char kind : kinds) {
    RecordFields fields;
    fields.topic = "T";
    fields.body = "body";
    fields.properties = kind == 's' ? "__CRC32#\0010123456789\2" : "";
    RecordDraft draft{
        .bytes = {}, .record_count = 0, .crc = kind == 'v' ? RecordCrc::kWhole : RecordCrc::kNone};
    EXPECT_TRUE(AppendRecord(fields, draft).ok());
    PatchRecord(draft.bytes.data(), {{0}, {std::ssize(log)}, {}}, draft.crc);
    log += draft.bytes;
  }
  return log;
}

// How many bytes it passes to the store, or -1 if it rejects a record.
int64_t BytesTaken(RecordAssembler& assembler, std::string_view received) {
  assembler.pending += received;
  const auto chunk = assembler.TakeCompleteRecords(1 << 20, RecordCrc::kWhole);
  if (!chunk.ok()) return -1;
  return chunk->has_value() ? std::ssize((*chunk)->bytes) : 0;
}

TEST(RecordAssemblerTest, WrongRecordCrc_IsAcceptedOnlyBesideARecordWithoutOne) {
  for (const std::string_view kinds : {"vsn", "nsv", "ns", "vssv", "vsv", "vs", "sv"}) {
    const std::string log = LogWithCrcs(kinds);
    const bool stale = kinds.find('n') != kinds.npos || kinds == "vssv";
    RecordAssembler assembler;
    EXPECT_EQ(BytesTaken(assembler, log), stale ? std::ssize(log) : -1) << kinds;
  }
}

TEST(RecordAssemblerTest, WrongRecordCrc_WaitsForTheRestOfTheNextRecord) {
  const std::string log = LogWithCrcs("sn");
  for (size_t received = LogWithCrcs("s").size() + 1; received < log.size(); ++received) {
    RecordAssembler assembler;
    ASSERT_EQ(BytesTaken(assembler, log.substr(0, received)), 0);
    ASSERT_EQ(BytesTaken(assembler, log.substr(received)), std::ssize(log));
  }
}

TEST(RecordAssemblerTest, WrongRecordCrc_LastInItsSegment_DependsOnTheNextSegment) {
  constexpr int32_t kFillerBytes = 100;
  std::string filler(kFillerBytes, '\0');
  StoreBigEndian<int32_t>(filler.data(), kFillerBytes);
  StoreBigEndian<uint32_t>(filler.data() + 4, static_cast<uint32_t>(RecordMagic::kBlank));
  const std::string segment = LogWithCrcs("s") + filler;
  for (const std::string_view next : {"n", "v"}) {
    RecordAssembler assembler{.begin = {0}, .pending = segment};
    EXPECT_FALSE(assembler.TakeCompleteRecords(std::ssize(segment), RecordCrc::kWhole).value().has_value());
    assembler.pending += LogWithCrcs(next);
    EXPECT_EQ(assembler.TakeCompleteRecords(std::ssize(segment), RecordCrc::kWhole).ok(), next == "n");
  }
}

}  // namespace
}  // namespace orbitmq::broker
