// SPDX-License-Identifier: Apache-2.0
#include <string>

#include <gtest/gtest.h>

#include "common/base/bytes.h"
#include "common/base/crc32.h"
#include "common/base/random.h"
#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"

namespace orbitmq {
namespace {

std::string Hex(std::string_view hex) {
  std::string compact;
  for (const char c : hex) {
    if (c != ' ') compact += c;
  }
  return *FromHex(compact);
}

HostAddress Host(std::string_view ip, uint16_t port) { return *ParseHostAddress(ip, port); }

RecordFields HiFields() {
  RecordFields fields;
  fields.topic = "T1";
  fields.queue_id = 3;
  fields.born_time = FromEpochMillis(1700000000000);
  fields.born_host = Host("10.0.0.9", 51234);
  fields.store_host = Host("10.0.0.1", 10911);
  fields.body = "hi";
  fields.properties = "WAIT\x01true\x02";
  return fields;
}

// HiFields() at queue offset 5 and log offset 1000, encoded as in docs/internals/store-format/commit-log.md
// "Record".
const std::string& HiRecord() {
  static const std::string record =
      Hex("00000069 DAA320A7 58932AAC 00000003 00000000 0000000000000005 00000000000003E8 00000000 "
          "0000018BCFE56800 "
          "0A000009 0000C822 0000018BCFE56801 0A000001 00002A9F 00000000 0000000000000000 00000002 6869 02 "
          "5431 000A "
          "57414954017472756502");
  return record;
}

std::string EncodeAt(const RecordFields& fields, const RecordPlacement& placement,
                     RecordCrc crc = RecordCrc::kNone) {
  RecordDraft draft{.bytes = {}, .record_count = 0, .crc = crc};
  EXPECT_TRUE(AppendRecord(fields, draft).ok());
  EXPECT_EQ(draft.record_count, 1);
  PatchRecord(draft.bytes.data(), placement, crc);
  return draft.bytes;
}

TEST(Record, SpecVector_IsWrittenByteForByte) {
  EXPECT_EQ(ToHex(EncodeAt(HiFields(), {{5}, {1000}, FromEpochMillis(1700000000001)})), ToHex(HiRecord()));
}

TEST(Record, StoreVector_IsWrittenByteForByte) {
  RecordFields fields;
  fields.topic = "TopicTest";
  fields.queue_id = 3;
  fields.born_time = FromEpochMillis(1700000000000);
  fields.born_host = Host("10.1.2.3", 50000);
  fields.store_host = Host("127.0.0.1", 10911);
  fields.body = "Hello RocketMQ";
  fields.properties = "TAGS\x01TagA\x02";
  EXPECT_EQ(
      ToHex(EncodeAt(fields, {{7}, {1234}, FromEpochMillis(1700000000005)})),
      ToHex(Hex(
          "0000007cdaa320a769c865ed00000003 000000000000000000000007000000000000 04d2000000000000018bcfe56800"
          "0a0102030000c3500000018bcfe56805 7f00000100002a9f0000000000000000000000000000000e"
          "48656c6c6f20526f636b65744d5109546f70696354657374000a54414753015461674102")));
}

TEST(Record, SpecVector_IsDecoded) {
  const std::string bytes = HiRecord() + "whatever follows";
  const auto view = DecodeMessage(bytes, BodyCheck::kVerifyCrc);
  ASSERT_TRUE(view.ok()) << view.status().text();
  EXPECT_EQ(view->total_bytes, 105);
  EXPECT_EQ(view->magic, RecordMagic::kV1);
  EXPECT_EQ(view->body_crc, 1486039724u);
  EXPECT_EQ(view->queue_id, 3);
  EXPECT_EQ(view->flag, 0);
  EXPECT_EQ(view->queue_offset.value, 5);
  EXPECT_EQ(view->log_offset.value, 1000);
  EXPECT_EQ(view->sys_flag, 0);
  EXPECT_EQ(ToEpochMillis(view->born_time), 1700000000000);
  EXPECT_EQ(view->born_host.ToString(), "10.0.0.9:51234");
  EXPECT_EQ(ToEpochMillis(view->store_time), 1700000000001);
  EXPECT_EQ(view->store_host.ToString(), "10.0.0.1:10911");
  EXPECT_EQ(view->reconsume_times, 0);
  EXPECT_EQ(view->prepared_transaction_offset, 0);
  EXPECT_EQ(view->body, "hi");
  EXPECT_EQ(view->topic, "T1");
  EXPECT_EQ(view->properties, "WAIT\x01true\x02");
}

struct Shape {
  const char* born;
  const char* store;
  size_t topic_bytes;
};

TEST(Record, EveryShape_RoundTrips) {
  const Shape shapes[] = {{"1.2.3.4", "5.6.7.8", 1},
                          {"::1", "5.6.7.8", 127},
                          {"1.2.3.4", "2001:db8::2", 127},
                          {"::1", "2001:db8::2", 128},
                          {"1.2.3.4", "::1", 255}};
  for (const Shape& shape : shapes) {
    const std::string topic(shape.topic_bytes, 't');
    RecordFields fields;
    fields.topic = topic;
    fields.queue_id = 65535;
    fields.flag = -7;
    fields.sys_flag =
        // The encoder overrides the host bits.
        sys_flag::kCompressed | sys_flag::kBornHostV6 | sys_flag::kStoreHostV6;
    fields.born_time = FromEpochMillis(-1);
    fields.born_host = Host(shape.born, 1);
    fields.store_host = Host(shape.store, 65535);
    fields.reconsume_times = 16;
    fields.prepared_transaction_offset = int64_t{1} << 40;
    const std::string properties(kPropertiesBytesMax, 'p');
    fields.properties = properties;
    const std::string record = EncodeAt(fields, {{1}, {int64_t{1} << 50}, FromEpochMillis(99)});
    const auto view = DecodeMessage(record, BodyCheck::kVerifyCrc);
    ASSERT_TRUE(view.ok()) << view.status().text();
    EXPECT_EQ(view->magic, shape.topic_bytes > 127 ? RecordMagic::kV2 : RecordMagic::kV1);
    EXPECT_EQ(view->total_bytes, static_cast<int32_t>(RecordBytes(view->magic, view->sys_flag, 0,
                                                                  topic.size(), properties.size())));
    EXPECT_EQ(view->born_host, fields.born_host);
    EXPECT_EQ(view->store_host, fields.store_host);
    EXPECT_EQ((view->sys_flag & sys_flag::kBornHostV6) != 0, fields.born_host.ipv6);
    EXPECT_EQ((view->sys_flag & sys_flag::kStoreHostV6) != 0, fields.store_host.ipv6);
    EXPECT_NE(view->sys_flag & sys_flag::kCompressed, 0);
    EXPECT_EQ(view->flag, -7);
    EXPECT_EQ(view->queue_offset.value, 1);
    EXPECT_EQ(view->log_offset.value, int64_t{1} << 50);
    EXPECT_EQ(ToEpochMillis(view->store_time), 99);
    EXPECT_EQ(ToEpochMillis(view->born_time), -1);
    EXPECT_EQ(view->topic, topic);
    EXPECT_EQ(view->properties, properties);
    EXPECT_EQ(view->body, "");
    EXPECT_EQ(view->reconsume_times, 16);
    EXPECT_EQ(view->prepared_transaction_offset, int64_t{1} << 40);
  }
}

TEST(Record, Draft_HoldsSeveralContiguousRecords) {
  RecordDraft draft;
  RecordFields fields = HiFields();
  ASSERT_TRUE(AppendRecord(fields, draft).ok());
  fields.body = "second";
  ASSERT_TRUE(AppendRecord(fields, draft).ok());
  EXPECT_EQ(draft.record_count, 2);
  const auto first = DecodeMessage(draft.bytes, BodyCheck::kVerifyCrc);
  ASSERT_TRUE(first.ok());
  const auto second = DecodeMessage(
      std::string_view(draft.bytes).substr(static_cast<size_t>(first->total_bytes)), BodyCheck::kVerifyCrc);
  ASSERT_TRUE(second.ok());
  EXPECT_EQ(second->body, "second");
}

TEST(Record, TooLongFields_AreRejectedAndDraftIsUnchanged) {
  RecordDraft draft;
  const std::string topic(256, 't');
  const std::string properties(kPropertiesBytesMax + 1, 'p');
  RecordFields fields = HiFields();
  fields.topic = topic;
  EXPECT_EQ(AppendRecord(fields, draft).text(), "message topic has 256 bytes; the limit is 255");
  fields.topic = "";
  EXPECT_EQ(AppendRecord(fields, draft).code(), StatusCode::kInvalidArgument);
  fields = HiFields();
  fields.properties = properties;
  EXPECT_EQ(AppendRecord(fields, draft).text(), "message properties has 32768 bytes; the limit is 32767");
  const std::string body((size_t{15} << 20) + 1, 'b');
  fields = HiFields();
  fields.body = body;
  EXPECT_EQ(AppendRecord(fields, draft).code(), StatusCode::kInvalidArgument);
  EXPECT_TRUE(draft.bytes.empty());
  EXPECT_EQ(draft.record_count, 0);
}

std::string CrcOf(const std::string& record) { return std::string(record.end() - 11, record.end() - 1); }

TEST(RecordCrc, Digits_MatchSpec) {
  // docs/internals/store-format/commit-log.md "Record CRC": for the CRC value 305419896 the record ends with
  // `__CRC32#` 01 `6989145030` 02. This test recomputes the value from the preceding bytes.
  const std::string record =
      EncodeAt(HiFields(), {{5}, {1000}, FromEpochMillis(1700000000001)}, RecordCrc::kWhole);
  ASSERT_EQ(record.size(), HiRecord().size() + kRecordCrcBytes);
  std::string expected;
  uint32_t crc = BodyCrc(std::string_view(record).substr(0, record.size() - kRecordCrcBytes));
  for (int i = 0; i < 10; ++i, crc /= 10) expected.push_back(static_cast<char>('0' + crc % 10));
  EXPECT_EQ(record.substr(record.size() - kRecordCrcBytes), "__CRC32#\x01" + expected + "\x02");
  const auto view = DecodeMessage(record, BodyCheck::kVerifyCrc);
  ASSERT_TRUE(view.ok()) << view.status().ToString();
  EXPECT_EQ(FindProperty(view->properties, property::kCrc32), CrcOf(record));
  EXPECT_EQ(FindProperty(view->properties, "WAIT"), "true");
  EXPECT_EQ(CheckRecordCrc(record, *view), RecordCrcCheck::kMatches);
}

TEST(RecordCrc, SmallAndLargeRecords_HaveValidCrcAtEverySize) {
  for (std::string body; body.size() < 1024; body += 'x') {
    RecordFields fields = HiFields();
    fields.body = body;
    const std::string record = EncodeAt(fields, {{5}, {1000}, FromEpochMillis(1)}, RecordCrc::kWhole);
    const auto view = DecodeMessage(record, BodyCheck::kVerifyCrc);
    ASSERT_TRUE(view.ok()) << body.size();
    ASSERT_EQ(CheckRecordCrc(record, *view), RecordCrcCheck::kMatches) << body.size();
  }
}

TEST(RecordCrc, EveryChangedByteIsFound) {
  const std::string record =
      EncodeAt(HiFields(), {{5}, {1000}, FromEpochMillis(1700000000001)}, RecordCrc::kWhole);
  for (size_t at = 0; at < record.size(); ++at) {
    std::string bad = record;
    bad[at] = static_cast<char>(bad[at] ^ 0x10);
    const auto view = DecodeMessage(bad, BodyCheck::kTrust);
    if (!view.ok()) continue;  // A changed length already fails decoding.
    EXPECT_NE(CheckRecordCrc(bad, *view), RecordCrcCheck::kMatches) << at;
  }
}

TEST(RecordCrc, EveryRecordLayout_HasValidCrc) {
  const std::string long_topic(200, 'L');
  const std::string long_properties = "k\x01" + std::string(20000, 'v');  // Without the last separator.
  int shapes = 0;
  for (const char* born : {"10.0.0.9", "::1"}) {
    for (const char* store : {"10.0.0.1", "fe80::1"}) {
      for (std::string_view topic : {std::string_view("T"), std::string_view(long_topic)}) {
        for (std::string_view properties : {std::string_view(), std::string_view("a\x01 b\x02"),
                                            std::string_view("a\x01 b"), std::string_view(long_properties)}) {
          for (size_t body_bytes : {0, 1, 3900, 4096, 5000, 1 << 20}) {
            RecordFields fields = HiFields();
            const std::string body(body_bytes, 'x');
            fields.born_host = Host(born, 1);
            fields.store_host = Host(store, 2);
            fields.topic = topic;
            fields.properties = properties;
            fields.body = body;
            const std::string record =
                EncodeAt(fields, {{shapes}, {int64_t{1} << 40}, FromEpochMillis(1700000000000 + shapes)},
                         RecordCrc::kWhole);
            const auto view = DecodeMessage(record, BodyCheck::kVerifyCrc);
            ASSERT_TRUE(view.ok()) << view.status().ToString();
            ASSERT_EQ(CheckRecordCrc(record, *view), RecordCrcCheck::kMatches) << shapes;
            ASSERT_EQ(view->queue_offset.value, shapes);
            ++shapes;
          }
        }
      }
    }
  }
  EXPECT_EQ(shapes, 2 * 2 * 2 * 4 * 6);
}

TEST(RecordCrc, SeveralRecordsInOneDraft_EachHasItsOwnCrc) {
  RecordDraft draft;
  for (const char* body : {"one", "two"}) {
    RecordFields fields = HiFields();
    fields.body = body;
    ASSERT_TRUE(AppendRecord(fields, draft).ok());
  }
  const auto first_bytes = static_cast<size_t>(PeekRecord(draft.bytes)->total_bytes);
  PatchRecord(draft.bytes.data(), {{1}, {0}, FromEpochMillis(1)}, draft.crc);
  PatchRecord(draft.bytes.data() + first_bytes, {{2}, {100}, FromEpochMillis(1)}, draft.crc);
  for (const std::string& record : {draft.bytes.substr(0, first_bytes), draft.bytes.substr(first_bytes)}) {
    const auto view = DecodeMessage(record, BodyCheck::kVerifyCrc);
    ASSERT_TRUE(view.ok());
    EXPECT_EQ(CheckRecordCrc(record, *view), RecordCrcCheck::kMatches);
  }
  EXPECT_NE(CrcOf(draft.bytes.substr(0, first_bytes)), CrcOf(draft.bytes));
}

TEST(RecordCrc, PropertiesFull_MessageIsAcceptedWithoutCrc) {
  // Apache without the CRC option accepts properties of up to 32,767 bytes, so OrbitMQ accepts them too.
  for (const size_t bytes : {kPropertiesBytesMax - kRecordCrcBytes, kPropertiesBytesMax - kRecordCrcBytes + 1,
                             kPropertiesBytesMax}) {
    RecordFields fields = HiFields();
    const std::string properties = "k\x01" + std::string(bytes - 3, 'v') + "\x02";
    fields.properties = properties;
    const std::string record = EncodeAt(fields, {{5}, {1000}, FromEpochMillis(1)}, RecordCrc::kWhole);
    const auto view = DecodeMessage(record, BodyCheck::kVerifyCrc);
    ASSERT_TRUE(view.ok()) << view.status().ToString();
    const bool crc_fits = bytes + kRecordCrcBytes <= kPropertiesBytesMax;
    EXPECT_EQ(view->properties.size(), crc_fits ? bytes + kRecordCrcBytes : bytes);
    EXPECT_EQ(CheckRecordCrc(record, *view), crc_fits ? RecordCrcCheck::kMatches : RecordCrcCheck::kNoSpace);
  }
}

TEST(RecordCrc, FullPropertiesThatEndLikeOne_GetARealOne_AndAreNotCorruptWithoutIt) {
  RecordFields fields = HiFields();
  const std::string properties =
      "k\x01" + std::string(kPropertiesBytesMax - 30, 'v') + "\x02__CRC32#\x01" + "0000000000\x02";
  fields.properties = properties;
  // The second record is like one of release 0.1.0.
  for (const RecordCrc crc : {RecordCrc::kWhole, RecordCrc::kNone}) {
    const std::string record = EncodeAt(fields, {{5}, {1000}, FromEpochMillis(1)}, crc);
    EXPECT_EQ(CheckRecordCrc(record, DecodeMessage(record, BodyCheck::kVerifyCrc).value()),
              crc == RecordCrc::kWhole ? RecordCrcCheck::kMatches : RecordCrcCheck::kNoSpace);
  }
}

TEST(RecordCrc, CrcProperty_IsCheckedOnlyInLastPosition) {
  RecordFields fields = HiFields();
  const struct {
    std::string_view properties;
    RecordCrcCheck expected;
  } rows[] = {
      {"__CRC32#\x01"
       "0000000000\x02",
       RecordCrcCheck::kDiffers},
      {"a\x01z\x02__CRC32#\x01"
       "0000000000\x02",
       RecordCrcCheck::kDiffers},
      {"a\x01z\x02X__CRC32#\x01"
       "0000000000\x02",
       RecordCrcCheck::kAbsent},
      {"__CRC32#\x01"
       "0000000000\x02z\x01z\x02",
       RecordCrcCheck::kAbsent},
      {"__CRC32#\x01"
       "000000000\x02",
       RecordCrcCheck::kAbsent},
      {"", RecordCrcCheck::kAbsent},
  };
  for (const auto& row : rows) {
    fields.properties = row.properties;
    const std::string record = EncodeAt(fields, {{5}, {1000}, FromEpochMillis(1)});
    EXPECT_EQ(CheckRecordCrc(record, *DecodeMessage(record, BodyCheck::kTrust)), row.expected)
        << Printable(row.properties);
  }
}

TEST(Record, AnySize_HasTheRightCrc) {
  for (size_t bytes = 1; bytes <= 4 << 20; bytes += bytes < 2100 ? 1 : bytes) {
    const std::string body(bytes, 'b');
    RecordFields fields = HiFields();
    fields.body = body;
    const std::string record = EncodeAt(fields, {{5}, {1000}, FromEpochMillis(1)}, RecordCrc::kWhole);
    ASSERT_EQ(CheckRecordCrc(record, *DecodeMessage(record, BodyCheck::kTrust)), RecordCrcCheck::kMatches)
        << bytes;
  }
}

TEST(Record, EveryTruncation_IsCorrupt) {
  for (size_t length = 0; length < HiRecord().size(); ++length) {
    const auto view = DecodeMessage(HiRecord().substr(0, length), BodyCheck::kTrust);
    ASSERT_FALSE(view.ok()) << length;
    EXPECT_EQ(view.status().code(), StatusCode::kCorrupt);
  }
}

TEST(Record, InvalidLengths_NameTheField) {
  const struct {
    size_t at;
    size_t width;
    int64_t value;
    const char* field;
  } cases[] = {
      {0, 4, 104, "properties length"}, {0, 4, 106, "total size"},         {0, 4, 0, "total size"},
      {0, 4, -1, "total size"},         {0, 4, INT32_MAX, "total size"},   {4, 4, 0, "magic"},
      {84, 4, -1, "body length"},       {84, 4, INT32_MAX, "body length"}, {90, 1, -1, "topic length"},
      {90, 1, 0, "topic length"},       {90, 1, 100, "topic length"},      {93, 2, -1, "properties length"},
      {93, 2, 11, "properties length"}, {93, 2, 9, "total size"},
  };
  for (const auto& c : cases) {
    std::string record = HiRecord() + "x";
    if (c.width == 4) StoreBigEndian<int32_t>(record.data() + c.at, static_cast<int32_t>(c.value));
    if (c.width == 2) StoreBigEndian<int16_t>(record.data() + c.at, static_cast<int16_t>(c.value));
    if (c.width == 1) StoreBigEndian<int8_t>(record.data() + c.at, static_cast<int8_t>(c.value));
    if (c.at == 0 && c.value == 106) record.append("yy");
    const auto view = DecodeMessage(record, BodyCheck::kTrust);
    ASSERT_FALSE(view.ok()) << c.field << ' ' << c.value;
    EXPECT_NE(view.status().text().find(c.field), std::string_view::npos) << view.status().text();
  }
}

TEST(Record, FlippedBodyBit_FailsOnlyWhenTheCrcIsVerified) {
  std::string record = HiRecord();
  record[88] ^= 1;
  EXPECT_EQ(DecodeMessage(record, BodyCheck::kVerifyCrc).status().code(), StatusCode::kCorrupt);
  EXPECT_TRUE(DecodeMessage(record, BodyCheck::kTrust).ok());
}

TEST(Record, BlankFiller_IsCorruptButCanBePeeked) {
  const std::string blank = Hex("00000064CBD43194") + std::string(92, '\0');
  EXPECT_EQ(DecodeMessage(blank, BodyCheck::kTrust).status().code(), StatusCode::kCorrupt);
  const auto peek = PeekRecord(blank);
  ASSERT_TRUE(peek.ok());
  EXPECT_EQ(peek->total_bytes, 100);
  EXPECT_EQ(peek->magic, static_cast<uint32_t>(RecordMagic::kBlank));
  EXPECT_FALSE(PeekRecord(blank.substr(0, 7)).ok());
}

TEST(RecordHead, Head_MatchesFullDecode) {
  for (const char* born : {"10.0.0.9", "::1"}) {
    for (const size_t topic_bytes : {1, 200}) {
      const std::string topic(topic_bytes, 't');
      RecordFields fields = HiFields();
      fields.topic = topic;
      fields.born_host = Host(born, 1);
      fields.sys_flag = static_cast<int32_t>(TransactionType::kRollback);
      const std::string record = EncodeAt(fields, {{5}, {1000}, FromEpochMillis(77)});
      const auto view = DecodeMessage(record, BodyCheck::kTrust);
      const auto head = ReadRecordHead(std::string_view(record).substr(0, kRecordHeadBytes));
      ASSERT_TRUE(view.ok() && head) << born;
      EXPECT_EQ(head->total_bytes, view->total_bytes);
      EXPECT_EQ(head->log_offset, LogOffset{1000});
      EXPECT_EQ(head->sys_flag, view->sys_flag);
      EXPECT_EQ(ToEpochMillis(head->store_time), 77);
      EXPECT_FALSE(ReadRecordHead(std::string_view(record).substr(0, kRecordHeadBytes - 1)));
    }
  }
}

TEST(RecordHead, Filler_HasNoRecordHead) {
  const std::string header = FillerHeader(100);
  EXPECT_EQ(ToHex(header), ToHex(Hex("00000064CBD43194")));
  EXPECT_TRUE(PeekRecord(header)->IsFiller());
  EXPECT_FALSE(PeekRecord(header)->IsMessage());
  EXPECT_FALSE(ReadRecordHead(header + std::string(92, '\0')));
}

TEST(FindRecordBegin, MagicNumber_LocatesStartOfEachRecord) {
  const std::string bytes = "xxxxxx" + HiRecord() + HiRecord();
  EXPECT_EQ(FindRecordBegin(bytes, 0), 6u);
  EXPECT_EQ(FindRecordBegin(bytes, 6), 6u);
  EXPECT_EQ(FindRecordBegin(bytes, 7), 6 + HiRecord().size());
  EXPECT_EQ(FindRecordBegin(bytes, 7 + HiRecord().size()), std::string::npos);
  // The record's first byte is missing.
  EXPECT_EQ(FindRecordBegin(HiRecord().substr(1), 0), std::string::npos);
}

TEST(Record, RandomMutations_NeverPointOutsideBuffer) {
  Random random(20260101);
  for (int round = 0; round < 20000; ++round) {
    std::string record = HiRecord();
    for (uint64_t n = 1 + random.Below(4); n > 0; --n) {
      record[random.Below(record.size())] = static_cast<char>(random.Below(256));
    }
    record.resize(1 + random.Below(record.size()));
    const auto view = DecodeMessage(record, BodyCheck::kTrust);
    if (!view.ok()) continue;
    for (const std::string_view part : {view->body, view->topic, view->properties}) {
      if (part.empty()) continue;
      EXPECT_GE(part.data(), record.data());
      EXPECT_LE(part.data() + part.size(), record.data() + record.size());
    }
  }
}

TEST(BodyCrc, KnownVectors_HaveTopBitCleared) {
  EXPECT_EQ(BodyCrc("hi"), 0x58932AACu);
  EXPECT_EQ(BodyCrc("Hello RocketMQ"), 0x69c865edu);
  EXPECT_EQ(Crc32("Hello"), 0xf7d18982u);
  EXPECT_EQ(BodyCrc("Hello"), 0x77d18982u);
  EXPECT_EQ(Crc32(""), 0u);
  EXPECT_EQ(Crc32("lo", Crc32("Hel")), Crc32("Hello"));
  EXPECT_EQ(Crc32("", 77), 77u);
}

TEST(HostAddress, Literals_RoundTripAndHostNamesAreRejected) {
  EXPECT_EQ(Host("2001:db8::1", 5).ToString(), "[2001:db8::1]:5");
  EXPECT_EQ(Host("0.0.0.0", 0).ToString(), "0.0.0.0:0");
  for (const std::string& bad :
       {std::string("localhost"), std::string("1.2.3"), std::string("1.2.3.256"), std::string(""),
        std::string("::1%eth0"), std::string("1.2.3.4\0x", 9), std::string(500, '1')}) {
    EXPECT_EQ(ParseHostAddress(bad, 1).status().code(), StatusCode::kInvalidArgument) << bad;
  }
}

TEST(Batch, SpecVector_RoundTrips) {
  std::string body;
  AppendBatchEntry({0, "hi", "WAIT\x01true\x02"}, body);
  EXPECT_EQ(ToHex(body),
            ToHex(Hex("00000022 00000000 00000000 00000000 00000002 6869 000A 57414954 01 74727565 02")));
  AppendBatchEntry({7, "", ""}, body);
  const auto entries = DecodeBatch(body, 2);
  ASSERT_TRUE(entries.ok()) << entries.status().text();
  ASSERT_EQ(entries->size(), 2u);
  EXPECT_EQ((*entries)[0].body, "hi");
  EXPECT_EQ((*entries)[0].properties, "WAIT\x01true\x02");
  EXPECT_EQ((*entries)[1].flag, 7);
  EXPECT_EQ((*entries)[1].body, "");
}

TEST(Batch, Empty_HasNoEntries) {
  const auto entries = DecodeBatch("", 1);
  ASSERT_TRUE(entries.ok());
  EXPECT_TRUE(entries->empty());
}

TEST(Batch, EveryTruncation_IsCorrupt) {
  std::string body;
  AppendBatchEntry({0, "first",
                    "A\x01"
                    "b\x02"},
                   body);
  const size_t boundary = body.size();
  AppendBatchEntry({0, "second", ""}, body);
  for (size_t length = 1; length < body.size(); ++length) {
    const auto entries = DecodeBatch(body.substr(0, length), 10);
    EXPECT_EQ(entries.ok(), length == boundary) << length;
  }
}

TEST(Batch, TooManyEntries_AreRejected) {
  std::string body;
  for (int i = 0; i < 3; ++i) AppendBatchEntry({}, body);
  EXPECT_TRUE(DecodeBatch(body, 3).ok());
  EXPECT_EQ(DecodeBatch(body, 2).status().code(), StatusCode::kResourceExhausted);
}

TEST(Batch, HostileLengths_NameTheEntryAndField) {
  std::string good;
  AppendBatchEntry({0, "hi", "WAIT\x01true\x02"}, good);
  const struct {
    size_t at;
    int32_t value;
    const char* text;
  } cases[] = {{0, 0, "batch entry 0: body length"},        {0, -34, "batch entry 0: total size"},
               {0, INT32_MAX, "batch entry 0: total size"}, {0, 33, "batch entry 0: properties length"},
               {16, -1, "batch entry 0: body length"},      {16, INT32_MAX, "batch entry 0: body length"},
               {16, 1, "batch entry 0: properties length"}};
  for (const auto& c : cases) {
    std::string bad = good;
    StoreBigEndian<int32_t>(bad.data() + c.at, c.value);
    const auto entries = DecodeBatch(bad, 10);
    ASSERT_FALSE(entries.ok()) << c.text;
    EXPECT_NE(entries.status().text().find(c.text), std::string_view::npos) << entries.status().text();
  }
}

}  // namespace
}  // namespace orbitmq
