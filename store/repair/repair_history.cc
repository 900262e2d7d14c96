// SPDX-License-Identifier: Apache-2.0
#include "store/repair/repair_history.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "common/env/file_system.h"
#include "store/api/store_files.h"

namespace orbitmq::store {
namespace {

constexpr size_t kRepairDetailBytesMax = 512;
constexpr uint64_t kRepairFileBytesMax = 64 << 10;
constexpr std::string_view kCorruptRecordField = "corrupt";

}  // namespace

RepairHistory::RepairHistory(Env& env, Executor& disk_executor, const std::string& root)
    : env_(env), disk_executor_(disk_executor), path_(PathOf(root, StoreFile::kRepairHistory)) {}

void RepairHistory::Load() {
  const auto text = ReadFileOrBackup(env_.files(), path_, kRepairFileBytesMax);
  if (!text.ok()) return;
  const MutexLock lock(mutex_);
  for (const std::string_view line : Split(*text, '\n')) {
    const auto fields = Split(line, '\t');
    if (fields.size() == 2 && fields[0] == kCorruptRecordField) {
      if (const auto at = ParseInt<int64_t>(fields[1])) corrupt_record_ = LogOffset{*at};
    }
    if (fields.size() != 4) continue;
    const auto kind =
        static_cast<size_t>(std::ranges::find(kRepairKindNames, fields[0]) - kRepairKindNames.begin());
    const auto count = ParseInt<uint32_t>(fields[1]);
    const auto millis = ParseInt<int64_t>(fields[2]);
    if (kind == summaries_.size() || !count || !millis || *millis < 0) continue;
    summaries_[kind] = {*count, FromEpochMillis(*millis), std::string(fields[3])};
  }
}

void RepairHistory::Record(RepairKind kind, std::string detail) {
  const auto index = static_cast<size_t>(kind);
  detail = Printable(detail, kRepairDetailBytesMax);
  env_.log().Warn("automatic repair", {{"kind", kRepairKindNames[index]}, {"detail", detail}});
  {
    const MutexLock lock(mutex_);
    summaries_[index] = {summaries_[index].count + 1, env_.clock().Wall(), std::move(detail)};
  }
  (void)disk_executor_.Post([this] { Save(); });
}

RepairSummaries RepairHistory::summaries() const {
  const MutexLock lock(mutex_);
  return summaries_;
}

void RepairHistory::SetCorruptRecord(std::optional<LogOffset> at) {
  {
    const MutexLock lock(mutex_);
    if (std::exchange(corrupt_record_, at) == at) return;
  }
  (void)disk_executor_.Post([this] { Save(); });
}

std::optional<LogOffset> RepairHistory::corrupt_record() const {
  const MutexLock lock(mutex_);
  return corrupt_record_;
}

void RepairHistory::Save() {
  const RepairSummaries all = summaries();
  std::string text;
  for (size_t i = 0; i < all.size(); ++i) {
    if (all[i].count == 0) continue;
    StrAppend(text, kRepairKindNames[i], "\t", all[i].count, "\t", ToEpochMillis(all[i].last_time), "\t",
              all[i].last_detail, "\n");
  }
  if (const auto at = corrupt_record()) StrAppend(text, kCorruptRecordField, "\t", at->value, "\n");
  if (const Status saved = WriteFileAtomically(env_.files(), path_, text); !saved.ok())
    env_.log().Warn("cannot save the history of repairs", {{"error", saved.ToString()}});
}

}  // namespace orbitmq::store
