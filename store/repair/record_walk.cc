// SPDX-License-Identifier: Apache-2.0
#include "store/repair/record_walk.h"

#include "common/base/strings.h"
#include "store/log/log_search.h"

namespace orbitmq::store {
namespace {

Status CorruptRecordAt(LogOffset at) {
  return {StatusCode::kCorrupt, StrCat("the record at log offset ", at.value, " is corrupt")};
}

// Readers ignore that size, but a slave rejects such a filler.
bool HasWrongFillerSize(const CommitLog& log, LogOffset at) {
  const auto segment = log.Find(at);
  char bytes[kRecordPeekBytes];
  if (segment == nullptr || !segment->Read(at, bytes).ok()) return false;
  const auto peek = PeekRecord({bytes, sizeof(bytes)});
  return peek.ok() && peek->IsFiller() && at + peek->total_bytes != segment->end();
}

}  // namespace

Result<bool> RecordWalk::Next() {
  using Found = LogScanner::Found;
  if (scanner_.position() >= to_) return false;
  const LogOffset expected = scanner_.position();
  const Found found = scanner_.Next();
  position_ = found == Found::kRecord ? record().log_offset : scanner_.position();
  if (position_ != expected && HasWrongFillerSize(log_, expected)) {
    position_ = expected;
    return CorruptRecordAt(expected);
  }
  if (position_ >= to_) return false;  // A filler has led out of the range.
  if (found == Found::kFailed) return Status(StatusCode::kIoError, scanner_.why().text());
  const RecordIntegrity integrity =
      found == Found::kRecord ? scanner_.integrity() : RecordIntegrity::kCorrupt;
  const bool corrupt = integrity == RecordIntegrity::kSuspect && crc_ != RecordCrc::kNone
                           ? IsSuspectCorrupt(log_, ranges_, record(), log_.appended())
                           : integrity == RecordIntegrity::kCorrupt;
  if (!corrupt) return true;
  return CorruptRecordAt(position_);
}

}  // namespace orbitmq::store
