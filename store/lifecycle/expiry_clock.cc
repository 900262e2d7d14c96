// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/expiry_clock.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "store/api/store_files.h"

namespace orbitmq::store {
namespace {

// Smaller steps, and a quick restart, are followed immediately.
constexpr Millis kClockStepTolerance = std::chrono::minutes(1);
constexpr Duration kClockSaveInterval = std::chrono::minutes(5);
constexpr Duration kClockSaveRetryDelay = std::chrono::seconds(10);
constexpr uint64_t kClockFileBytesMax = 128;
constexpr int64_t kSavedTimeMsMax = int64_t{1} << 52;
constexpr int64_t kSavedWaitMsMax = int64_t{1} << 40;

int64_t WholeMinutes(Duration span) { return std::chrono::duration_cast<std::chrono::minutes>(span).count(); }

}  // namespace

ExpiryClock::ExpiryClock(Env& env, const std::string& root, Duration delay)
    : env_(env),
      path_(PathOf(root, StoreFile::kExpiryClock)),
      enabled_(delay > Duration{}),
      trusted_offset_(WallOffset()),
      last_offset_(WallOffset()) {}

Millis ExpiryClock::Uptime() const {
  return std::chrono::floor<Millis>(env_.clock().Monotonic().time_since_epoch());
}

Millis ExpiryClock::WallOffset() const { return Millis(env_.clock().WallMillis()) - Uptime(); }

WallTime ExpiryClock::Now() const {
  const WallTime wall = env_.clock().Wall();
  if (!enabled_.load()) return wall;
  const WallTime trusted = FromEpochMillis((Uptime() + trusted_offset_.load()).count());
  return wall <= trusted + kClockStepTolerance ? wall : trusted;
}

void ExpiryClock::Load(std::optional<WallTime> newest_record) {
  if (!enabled_.load()) return;
  if (newest_record) trusted_offset_.store(Millis(ToEpochMillis(*newest_record)) - Uptime());
  // The file exists only during a jump, when the newest records may have been stored by the wrong clock.
  const auto text = ReadFileOrBackup(env_.files(), path_, kClockFileBytesMax);
  if (text.status().code() == StatusCode::kNotFound) return;
  has_file_ = true;
  std::vector<int64_t> numbers;
  for (const std::string_view word : Split(text.ok() ? std::string_view(*text) : "", ' '))
    numbers.push_back(ParseInt<int64_t>(word).value_or(-1));
  const auto is_time = [](int64_t ms) { return ms >= 0 && ms <= kSavedTimeMsMax; };
  if (numbers.size() != 3 || !std::ranges::all_of(numbers, is_time) || numbers[2] > kSavedWaitMsMax) {
    env_.log().Warn("cannot read the file; nothing expires until clockJumpDelay has passed",
                    {{"file", path_}});
    trusted_offset_.store(-Uptime());
    return;
  }
  trusted_offset_.store(Millis(numbers[0]) - Uptime());
  jump_ = Jump{Millis(numbers[1]) - Uptime(), env_.clock().Monotonic() - Millis(numbers[2])};
}

void ExpiryClock::Tick(Duration delay) {
  enabled_.store(delay > Duration{});
  Advance(delay);
  if (jump_ ? env_.clock().Monotonic() >= next_save_ : has_file_) Save();
}

void ExpiryClock::Advance(Duration delay) {
  const MonoTime now = env_.clock().Monotonic();
  const Millis offset = WallOffset();
  const bool stepped = offset > std::exchange(last_offset_, offset) + kClockStepTolerance;
  const bool was_waiting = jump_.has_value();
  const bool was_jump = jump_ && jump_->while_running;
  if (jump_) {
    jump_->offset = std::min(jump_->offset, offset);
    // A further jump since then has not lasted as long, and begins a wait of its own.
    if (now - jump_->since >= delay) trusted_offset_.store(std::exchange(jump_, std::nullopt)->offset);
  }
  if (delay == Duration{} || offset <= trusted_offset_.load() + kClockStepTolerance) {
    trusted_offset_.store(offset);
    jump_.reset();
    if (was_waiting) {
      env_.log().Info("messages expire by the clock again");
      lead_.Set(ClockLead());
    }
    return;
  }
  const Millis lead = offset - trusted_offset_.load();
  if (!jump_) {
    jump_ = Jump{offset, now, was_jump};
    next_save_ = now;
  }
  jump_->while_running |= stepped;
  if (stepped) {
    env_.log().Warn("the clock has jumped forward; expiry ignores the jump until clockJumpDelay has passed",
                    {{"minutes", WholeMinutes(lead)}});
  } else if (!was_waiting) {
    env_.log().Info("expiry ignores the time since the last stored record until clockJumpDelay has passed",
                    {{"minutes", WholeMinutes(lead)}});
  }
  lead_.Set(ClockLead{lead, jump_->since + delay - now, jump_->while_running});
}

void ExpiryClock::Save() {
  FileSystem& files = env_.files();
  if (!jump_) {
    // A file that survives merely causes another wait.
    (void)files.Remove(path_ + ".bak");
    (void)files.Remove(path_);
    has_file_ = false;
    return;
  }
  const MonoTime now = env_.clock().Monotonic();
  const std::string text = StrCat((Uptime() + trusted_offset_.load()).count(), " ",
                                  (Uptime() + jump_->offset).count(), " ", (now - jump_->since) / Millis(1));
  Status saved = CreateDirectoriesDurably(files, DirectoryOf(path_));
  if (saved.ok()) saved = WriteFileAtomically(files, path_, text);
  has_file_ = true;
  next_save_ = now + (saved.ok() ? kClockSaveInterval : kClockSaveRetryDelay);
}

}  // namespace orbitmq::store
