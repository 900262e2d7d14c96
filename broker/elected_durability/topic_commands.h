// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/message/put_message.h"
#include "common/env/lifetime.h"
#include "store/api/message_store.h"
#include "store/api/topic_command.h"

namespace orbitmq::broker {

// Deletes and purges topics, and hides their expired messages, on all replicas in controller mode by writing
// store::TopicCommand records (decision 0112). Commands run one at a time: prepare, wait for the in-sync
// replicas, commit.
//
// Threads: Run, Expire and Arrived from any thread; FindUncommitted on an executor that may block; the rest
// on the loop. Invariant: a prepared command is eventually committed, either by this master or by its
// successor, which resumes it with its first record.
class TopicCommands final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    store::MessageStore& store;
  };
  explicit TopicCommands(Dependencies deps) : deps_(deps) {}

  // Returns the last command in the log if it is prepared but not committed and its record starts at or after
  // `from`.
  std::optional<store::TopicCommand> FindUncommitted(LogOffset from) const;
  // Resumes `uncommitted` before any new command.
  void Begin(std::optional<store::TopicCommand> uncommitted);
  void End();

  // Calls `done` on the loop once the in-sync replicas have the commit and the local store has executed it.
  // There is no timeout, because the command cannot be cancelled. Errors: the log rejected the first record,
  // in which case nothing has changed; or kUnavailable if this broker is not, or is no longer, the master, in
  // which case its successor may finish the command.
  void Run(store::TopicCommand::Action action, std::string topic, Completion<Done> done) {
    Run({action, store::TopicCommand::Phase::kPrepare, std::move(topic)}, std::move(done));
  }
  void Expire(store::TopicFloors floors, Completion<Done> done) {
    using Command = store::TopicCommand;
    Run({Command::Action::kExpire, Command::Phase::kPrepare, {}, std::move(floors)}, std::move(done));
  }
  void Run(store::TopicCommand prepared, Completion<Done> done) {
    Enqueue({std::move(prepared), std::move(done)});
  }
  // Called when a record arrives in the command queue.
  void Arrived();

 private:
  struct Job {
    store::TopicCommand command;
    Completion<Done> done;
  };
  void Enqueue(Job job);
  void Write();
  void OnWritten(const store::AppendResult& result);
  void AdvanceIfDispatched();
  void FinishCurrentJob(Result<Done> result);

  Dependencies deps_;
  bool active_ = false;
  std::deque<Job> jobs_;  // The first one is in progress.
  std::optional<int64_t>
      written_offset_;  // The queue offset of the current job's record, until it is dispatched.
  Timer retry_;
  Lifetime term_lifetime_;
  Lifetime lifetime_;
};

// For a master without controllers, whose successor would not resume a prepared command: appends only the
// commit. Calls `done` on any thread, possibly before the store has executed it. Errors: those of the append.
void CommitTopicCommand(store::LogAppender& log, store::TopicCommand command,
                        const SystemRecordOrigin& origin, Completion<Done> done);

}  // namespace orbitmq::broker
