// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/env/file_system.h"
#include "common/message/message_codec.h"
#include "store/log/segment_file.h"

namespace orbitmq::store {

// Gives the record at `at` another body of the same size, and valid checksums. Unlike our writer, Apache's
// broker stores a body with a forged record where its sender expects it.
inline void ReplaceBody(FileSystem& files, const std::string& root, LogOffset at, std::string_view body,
                        LogOffset segment = {0}) {
  const auto file =
      files.Open(StrCat(root, "/commitlog/", OffsetFileName(segment.value)), OpenMode::kReadWrite);
  std::string bytes(body.size() + 1024, '\0');
  const auto position = static_cast<uint64_t>(at - segment);
  ASSERT_TRUE(file.ok() && (*file)->ReadAt(position, bytes).ok());
  const MessageView old = DecodeMessage(bytes, BodyCheck::kTrust).value();
  RecordFields fields;
  fields.topic = old.topic;
  fields.queue_id = old.queue_id;
  fields.store_host = old.store_host;
  fields.properties = old.properties.substr(0, old.properties.size() - kRecordCrcBytes);
  fields.body = body;
  RecordDraft draft{.bytes = {}, .record_count = 0, .crc = RecordCrc::kWhole};
  ASSERT_TRUE(AppendRecord(fields, draft).ok());
  ASSERT_EQ(std::ssize(draft.bytes), old.total_bytes);
  PatchRecord(draft.bytes.data(), {old.queue_offset, at, old.store_time}, draft.crc);
  const std::string_view pieces[] = {draft.bytes};
  ASSERT_TRUE((*file)->WriteAt(position, pieces).ok());
}

}  // namespace orbitmq::store
