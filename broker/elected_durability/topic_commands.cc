// SPDX-License-Identifier: Apache-2.0
#include "broker/elected_durability/topic_commands.h"

#include <utility>

#include "broker/message/put_message.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"

namespace orbitmq::broker {
namespace {

using Phase = store::TopicCommand::Phase;

constexpr Duration kRetryCommitAfter = std::chrono::milliseconds(100);

QueueKey CommandQueue() { return {std::string(names::kMetadataTopic), store::kTopicCommandQueue}; }

Status NoLongerTheMaster() { return {StatusCode::kUnavailable, "this broker is no longer the master"}; }

Result<store::AppendRequest> MakeCommandAppend(const store::TopicCommand& command,
                                               const SystemRecordOrigin& origin) {
  std::string properties;
  if (command.action == store::TopicCommand::Action::kForget)
    AppendProperty(properties, store::kFormatLevelProperty, StrCat(proto::kLiteFormatLevel));
  auto append = MakeSystemAppend(CommandQueue(), command.Encode(), std::move(properties), origin);
  if (append.ok()) append->durability = store::Durability::kAppended;
  return append;
}

}  // namespace

void CommitTopicCommand(store::LogAppender& log, store::TopicCommand command,
                        const SystemRecordOrigin& origin, Completion<Done> done) {
  command.phase = Phase::kCommit;
  auto append = MakeCommandAppend(command, origin);
  if (!append.ok()) return done(append.status());
  append->ignore_in_sync_min = true;
  append->done = [then = std::move(done)](const store::AppendResult& result) mutable {
    then(ToResult(result.status()));
  };
  log.Append(*std::move(append));
}

std::optional<store::TopicCommand> TopicCommands::FindUncommitted(LogOffset from) const {
  const auto range = deps_.store.Range(CommandQueue()).value_or(store::OffsetRange{});
  if (range.min == range.max) return std::nullopt;
  const auto units = deps_.store.ReadUnits(CommandQueue(), range.max - 1, 1);
  if (units.empty() || units[0].log_offset < from) return std::nullopt;
  const auto record = ReadMessage(deps_.store, units[0].log_offset);
  auto command = record.ok() ? store::TopicCommandOf(record->view) : std::nullopt;
  return command && command->phase == Phase::kPrepare ? command : std::nullopt;
}

void TopicCommands::Begin(std::optional<store::TopicCommand> uncommitted) {
  CHECK_ON(deps_.loop);
  active_ = true;
  if (!uncommitted) return;
  // A master with too few replicas starts before its log is confirmed, and has to prepare again.
  const store::Watermarks watermarks = deps_.store.watermarks();
  if (watermarks.confirmed >= watermarks.appended) uncommitted->phase = Phase::kCommit;
  deps_.env.log().Info("finishing a command of the previous master", {{"command", uncommitted->Encode()}});
  jobs_.push_back({*std::move(uncommitted), [](const Result<Done>&) {}});
  Write();
}

void TopicCommands::End() {
  CHECK_ON(deps_.loop);
  active_ = false;
  term_lifetime_.Renew();
  retry_.Cancel();
  written_offset_.reset();
  for (Job& job : std::exchange(jobs_, {})) job.done(NoLongerTheMaster());
}

void TopicCommands::Enqueue(Job job) {
  deps_.loop.Post(lifetime_.Guard([this, job = std::move(job)]() mutable {
    if (!active_) return job.done(NoLongerTheMaster());
    jobs_.push_back(std::move(job));
    if (jobs_.size() == 1) Write();
  }));
}

void TopicCommands::Arrived() {
  deps_.loop.Post(lifetime_.Guard([this] { AdvanceIfDispatched(); }));
}

void TopicCommands::Write() {
  CHECK_ON(deps_.loop);
  auto append = MakeCommandAppend(jobs_.front().command, {deps_.env.clock().Wall(), deps_.identity.store_host,
                                                          RecordCrcOf(*deps_.options.Get())});
  if (!append.ok()) return FinishCurrentJob(append.status());
  append->done =
      term_lifetime_.GuardOn(deps_.loop, [this](const store::AppendResult& result) { OnWritten(result); });
  deps_.store.Append(*std::move(append));
}

void TopicCommands::OnWritten(const store::AppendResult& result) {
  CHECK_ON(deps_.loop);
  if (result.ok()) {
    written_offset_ = result->queue_offset.value;
    return AdvanceIfDispatched();
  }
  if (jobs_.front().command.phase == Phase::kPrepare) return FinishCurrentJob(result.status());
  retry_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + kRetryCommitAfter, [this] { Write(); });
}

// A master dispatches a record only when all in-sync replicas have it.
void TopicCommands::AdvanceIfDispatched() {
  CHECK_ON(deps_.loop);
  if (!written_offset_ ||
      deps_.store.Range(CommandQueue()).value_or(store::OffsetRange{}).max.value <= *written_offset_)
    return;
  written_offset_.reset();
  if (std::exchange(jobs_.front().command.phase, Phase::kCommit) == Phase::kPrepare) return Write();
  FinishCurrentJob(Done{});
}

void TopicCommands::FinishCurrentJob(Result<Done> result) {
  Completion<Done> done = std::move(jobs_.front().done);
  jobs_.pop_front();
  if (!jobs_.empty()) Write();
  done(std::move(result));
}

}  // namespace orbitmq::broker
