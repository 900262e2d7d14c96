// SPDX-License-Identifier: Apache-2.0
#include "store/read/cold_reads.h"

#include <algorithm>

namespace orbitmq::store {

ColdReads::Hints ColdReads::Next(size_t reader_id, Range read, MonoTime now) {
  const MutexLock lock(mutex_);
  // Readers that hash to the same slot evict each other and lose their state.
  Reader& reader = readers_[reader_id % readers_.size()];
  const bool known = reader.id == reader_id && reader.last_read_time != MonoTime::min() &&
                     now - reader.last_read_time <= kReaderIdleTimeout;
  // The reader may have consumed less than it announced, because responses have a size limit.
  const bool sequential =
      known && read.begin > reader.last_read_begin &&
      read.begin <= std::max(reader.last_read_end, reader.prefetched_to) + kReadAheadBytes;
  if (!sequential) reader = {reader_id, read.begin, read.end, read.end, now};
  reader.last_read_begin = read.begin;
  reader.last_read_time = now;
  Hints hints;
  if (sequential) hints.will_need = RangeToPrefetch(reader, read);
  reader.last_read_end = read.end;
  if (dropped_to_.value < 0 || read.begin < dropped_to_) dropped_to_ = read.begin;
  hints.dont_need = RangeToEvict(now);
  return hints;
}

ColdReads::Range ColdReads::RangeToPrefetch(Reader& reader, Range read) {
  if (read.end + kReadAheadBytes / 2 <= reader.prefetched_to) return {};
  const Range wanted{std::max(read.end, reader.prefetched_to), read.end + kReadAheadBytes};
  reader.prefetched_to = wanted.end;
  // If the records of several queues are interleaved in the log, one reader's hint serves them all.
  for (const Reader& other : readers_) {
    if (&other != &reader && other.last_read_end <= wanted.begin && other.prefetched_to >= wanted.end)
      return {};
  }
  return wanted;
}

ColdReads::Range ColdReads::RangeToEvict(MonoTime now) {
  LogOffset slowest{INT64_MAX};
  for (const Reader& reader : readers_) {
    if (reader.last_read_time != MonoTime::min() && now - reader.last_read_time <= kReaderIdleTimeout) {
      slowest = std::min(slowest, reader.last_read_begin);
    }
  }
  if (slowest - dropped_to_ < kKeptBehindBytes + kDropStepBytes) return {};
  const Range passed{dropped_to_, slowest - kKeptBehindBytes};
  dropped_to_ = passed.end;
  return passed;
}

}  // namespace orbitmq::store
