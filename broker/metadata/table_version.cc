// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/table_version.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::broker {

int CompareVersions(const proto::DataVersion& a, const proto::DataVersion& b) {
  if (a.state_version != b.state_version) return a.state_version < b.state_version ? -1 : 1;
  if (a.counter != b.counter) return a.counter < b.counter ? -1 : 1;
  if (a.timestamp != b.timestamp) return a.timestamp < b.timestamp ? -1 : 1;
  return 0;
}

int64_t StateVersionForEpoch(int64_t epoch, int64_t before) {
  return before == INT64_MAX ? before : std::max<int64_t>(epoch, before + 1);
}

Status CheckTableChange(std::string_view body) {
  if (body.size() <= kTableChangeBytesMax) return {};
  return {StatusCode::kInvalidArgument, StrCat("the configuration has ", body.size(), " bytes, but at most ",
                                               kTableChangeBytesMax, " can be replicated; shorten it")};
}

Status UnknownOperationError(std::string_view operation) {
  return {StatusCode::kCorrupt, StrCat("unknown operation '", Printable(operation), "'")};
}

TableVersion::TableVersion(const Clock& clock, const BrokerOptions& options, Counter counter)
    : clock_(clock),
      counter_(counter),
      controller_mode_(options.enable_controller_mode),
      follower_(options.broker_role == BrokerRole::kSlave) {}

proto::DataVersion TableVersion::Get() const {
  const MutexLock lock(mutex_);
  return version_;
}

void TableVersion::Set(const proto::DataVersion& version) {
  const MutexLock lock(mutex_);
  version_ = version;
}

bool TableVersion::follower() const {
  const MutexLock lock(mutex_);
  return follower_;
}

bool TableVersion::logs_changes() const { return controller_mode_ && !follower(); }

std::optional<TableVersion::Step> TableVersion::Record(std::string_view operation,
                                                       const std::function<std::string()>& body) {
  const MutexLock lock(mutex_);
  if (follower_) return std::nullopt;
  const proto::DataVersion before = version_;
  Raise();
  if (controller_mode_ && body) changes_.push_back({version_, std::string(operation), body()});
  return Step{before, version_};
}

void TableVersion::Raise() {
  version_.timestamp = clock_.WallMillis();
  ++version_.counter;
  if (counter_ == Counter::kWallClock) version_.counter = std::max(version_.counter, version_.timestamp);
}

bool TableVersion::SetFollower(bool follower) {
  const MutexLock lock(mutex_);
  changes_.clear();
  const bool promoted = follower_ && !follower;
  follower_ = follower;
  // The previous master must discard the changes that it did not replicate, so this table has to look
  // newer. A table that has never been copied must not replace the real one.
  if (!promoted || controller_mode_ || counter_ != Counter::kWallClock || version_.counter == 0) return false;
  Raise();
  return true;
}

void TableVersion::BeginEpoch(int64_t epoch) {
  const MutexLock lock(mutex_);
  version_.state_version = StateVersionForEpoch(epoch, version_.state_version);
  Raise();
}

std::vector<TableChange> TableVersion::TakeChanges() {
  const MutexLock lock(mutex_);
  return std::exchange(changes_, {});
}

}  // namespace orbitmq::broker
