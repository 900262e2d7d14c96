// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/promotion_time.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/env/file_system.h"

namespace orbitmq::broker {
namespace {

constexpr std::string_view kMagic = "OMQLEAD";
constexpr std::string_view kVersion = "1";

}  // namespace

PromotionTime::PromotionTime(Dependencies deps)
    : deps_(std::move(deps)), file_(deps_.env, deps_.disk, deps_.path, [this] { return Render(); }) {}

Result<std::unique_ptr<PromotionTime>> PromotionTime::Load(Dependencies deps) {
  // The store does not create this directory until its first checkpoint. If creating it fails here, the next
  // save reports the error.
  (void)CreateDirectoriesDurably(deps.env.files(), DirectoryOf(deps.path));
  auto promotion_time = std::make_unique<PromotionTime>(std::move(deps));
  const Status read =
      PersistedFile::Load(promotion_time->deps_.env, promotion_time->deps_.path,
                          [&promotion_time](std::string_view text) { return promotion_time->Read(text); });
  if (read.ok()) return promotion_time;
  if (read.code() != StatusCode::kCorrupt) return read;
  promotion_time->deps_.env.log().Error(
      "cannot read the promotion time; this broker will step down for any other master of its replica group",
      {{"reason", read.ToString()}});
  return promotion_time;
}

Status PromotionTime::Read(std::string_view text) {
  const size_t crc_at = text.rfind(' ');
  const std::vector<std::string_view> words = Split(Trim(text), ' ');
  if (crc_at == text.npos || words.size() != 5 || words[0] != kMagic || words[1] != kVersion) {
    return {StatusCode::kCorrupt, "not a version 1 leader_claim file"};
  }
  const auto since = ParseInt<int64_t>(words[2]);
  const auto observed = ParseInt<int64_t>(words[3]);
  const auto crc = ParseInt<uint32_t>(words[4]);
  if (!since || !observed || !crc || *since < 0 || *observed < 0 || *crc != Crc32(text.substr(0, crc_at))) {
    return {StatusCode::kCorrupt, "the leader_claim file is corrupt"};
  }
  const MutexLock lock(mutex_);
  since_ms_ = *since;
  latest_peer_ms_ = *observed;
  inherited_ms_ = since_ms_;
  from_previous_run_ = since_ms_ != 0;
  return {};
}

std::string PromotionTime::Render() const {
  std::string line;
  {
    const MutexLock lock(mutex_);
    line = StrCat(kMagic, " ", kVersion, " ", since_ms_, " ", latest_peer_ms_);
  }
  return StrCat(line, " ", Crc32(line), "\n");
}

int64_t PromotionTime::since_ms() const {
  const MutexLock lock(mutex_);
  return since_ms_;
}

int64_t PromotionTime::inherited_ms() const {
  const MutexLock lock(mutex_);
  return inherited_ms_;
}

void PromotionTime::RecordIfUnset() {
  {
    const MutexLock lock(mutex_);
    if (since_ms_ != 0) return;
    since_ms_ = std::max(ToEpochMillis(deps_.env.clock().Wall()), latest_peer_ms_ + 1);
  }
  file_.Save();
}

void PromotionTime::Clear() {
  {
    const MutexLock lock(mutex_);
    if (since_ms_ == 0) return;
    latest_peer_ms_ = std::max(latest_peer_ms_, since_ms_);  // The next promotion time must be later.
    since_ms_ = 0;
    inherited_ms_ = 0;
    from_previous_run_ = false;
  }
  file_.Save();
}

void PromotionTime::RefreshOnceAfterRestart() {
  {
    const MutexLock lock(mutex_);
    if (!std::exchange(from_previous_run_, false)) return;
    latest_peer_ms_ = std::max(latest_peer_ms_, since_ms_);
    since_ms_ = std::max(ToEpochMillis(deps_.env.clock().Wall()), latest_peer_ms_ + 1);
  }
  file_.Save();
}

void PromotionTime::ObservePeer(int64_t since_ms) {
  {
    const MutexLock lock(mutex_);
    // Ignore the maximum value: no real clock produces it, and no later time would be possible.
    if (since_ms <= latest_peer_ms_ || since_ms == std::numeric_limits<int64_t>::max()) return;
    latest_peer_ms_ = since_ms;
  }
  file_.Save();
}

}  // namespace orbitmq::broker
