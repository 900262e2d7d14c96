// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/admin/mirror/group_progress.h"
#include "tools/admin/mirror/target_group.h"

namespace orbitmq::tools {

// Moves the target offsets of consumer groups past the copies whose originals they have consumed, until they
// consume at the target themselves. Each offset is saved in the state before it is set, so any other offset
// at the target is the group's own.
// Threads: the thread of the clusters. Every method blocks.
class OffsetCarrier final {
 public:
  explicit OffsetCarrier(const MirrorContext& context) : context_(context) {}

  // Records the next offsets in the states of `targets`, which must be held. Returns the first failure, after
  // doing the rest.
  Status Plan(GroupProgress progress, const std::vector<TargetGroup*>& targets);
  // Sets the planned offsets on the replica groups that are still held. Save their states first.
  Status Commit();
  // Whether the last Plan has run out of time.
  bool behind() const { return behind_; }

 private:
  struct Consumer {
    const std::string& topic;
    const std::string& group;
    const SourceCommits& commits;
    std::string key;  // In MirrorState::groups.
  };
  using Offsets = std::map<int32_t, int64_t>;
  struct Move {
    TargetGroup* target;
    std::string topic;
    std::string group;
    Offsets offsets;
  };

  Status PlanFor(const Consumer& consumer, const std::vector<TargetGroup*>& targets);
  void VerifyCommits(GroupProgress& progress, const std::vector<TargetGroup*>& targets);
  Result<Offsets> Translate(const Consumer& consumer, TargetGroup& target);
  // The group's offsets at the target, or nullopt if it consumes there itself.
  Result<std::optional<Offsets>> FetchCarried(const Consumer& consumer, TargetGroup& target);

  const MirrorContext& context_;
  MonoTime deadline_{};
  bool behind_ = false;
  std::vector<Move> moves_;
  decltype(GroupProgress::by_topic) verified_;  // The commits of the last Plan.
  // When to compare a group's offsets with the target's again, even if they have not changed.
  std::map<std::string, MonoTime> next_comparison_;
};

}  // namespace orbitmq::tools
