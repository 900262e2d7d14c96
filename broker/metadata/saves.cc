// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/saves.h"

#include <cstddef>
#include <memory>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

struct SaveSequence {
  std::vector<SaveStep> steps;
  Completion<Done> done;
  Status failed;
};

void Finish(SaveSequence& sequence, const Status& status) {
  if (!sequence.done) return;
  sequence.done(ToResult(status));
}

void RunFrom(std::unique_ptr<SaveSequence> sequence, size_t index) {
  if (index == sequence->steps.size()) return Finish(*sequence, sequence->failed);
  // Move the step out of `sequence`, which may be destroyed before the call returns.
  const SaveStep step = std::move(sequence->steps[index]);
  step([sequence = std::move(sequence), index](const Result<Done>& saved) mutable {
    if (saved.status().code() == StatusCode::kCancelled) return Finish(*sequence, saved.status());
    sequence->failed = CombineStatuses(sequence->failed, saved.status());
    RunFrom(std::move(sequence), index + 1);
  });
}

}  // namespace

void SaveSequentially(std::vector<SaveStep> steps, Completion<Done> done) {
  RunFrom(std::make_unique<SaveSequence>(SaveSequence{std::move(steps), std::move(done), {}}), 0);
}

Status CombineStatuses(const Status& first, const Status& second) {
  if (first.ok()) return second;
  if (second.ok()) return first;
  return {first.code(), StrCat(first.text(), "; ", second.text())};
}

}  // namespace orbitmq::broker
