// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "broker/failover/replica_dependencies.h"
#include "broker/metadata/offset_fences.h"
#include "broker/metadata/persisted_file.h"
#include "common/base/mutex.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"

namespace orbitmq::broker {

// Carries the provisional offset fences of a broker without replicas over its restarts (decision 0182). A
// consumer whose store went back may return only after the next restart, and new fences would then be beyond
// the messages that it has missed.
//
// Threads: any; one leaf lock. Destroy it after the disk executor has stopped.
// Format: docs/internals/store-format/README.md "Provisional fences".
class CarriedFences final {
 public:
  // An older release would serve groups without recording them.
  static constexpr int32_t kFormatLevel = 3;
  // Also the most that a group repeats if it is missing from the file, as after a snapshot is restored.
  static constexpr Duration kPeriod = std::chrono::hours(1);

  // Reads the file, and therefore blocks. `deps` must outlive this object.
  explicit CarriedFences(const ReplicaDependencies& deps);

  // Call when the broker takes provisional fences. Returns the earlier ones if they are still valid,
  // and otherwise saves and returns `ends`.
  OffsetFences::Earlier Begin(OffsetFences::QueueEnds ends);
  // Call when the broker leads without them, because it then records no groups.
  void End();
  // Call when the format level may have risen.
  void SaveIfAllowed();

 private:
  // Beyond it, the fences are not carried, because each new entry rewrites the file.
  static constexpr size_t kEntriesMax = 20'000;
  void FenceLatestReaders(OffsetFences::QueueEnds& ends) ORBITMQ_REQUIRES(mutex_);
  void RecordReader(const OffsetKey& key);
  void ForgetReaders(std::string_view topic);
  bool Valid() const ORBITMQ_REQUIRES(mutex_);
  void Clear() ORBITMQ_REQUIRES(mutex_);
  std::string Render() const;

  const ReplicaDependencies& deps_;
  mutable Mutex mutex_;
  proto::ConsumerOffsetSerializeWrapper state_ ORBITMQ_GUARDED_BY(mutex_);
  size_t entries_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  std::set<std::string, std::less<>> went_back_ ORBITMQ_GUARDED_BY(mutex_);  // Topics.
  bool unsaved_ ORBITMQ_GUARDED_BY(mutex_) = false;
  PersistedFile file_;
};

}  // namespace orbitmq::broker
