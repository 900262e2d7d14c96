// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/persisted_file.h"

#include <utility>

#include "common/env/file_with_backup.h"

namespace orbitmq::broker {

PersistedFile::PersistedFile(Env& env, Executor& disk, std::string path, Render render,
                             BeforeWrite before_write)
    : env_(env),
      disk_(disk),
      path_(std::move(path)),
      render_(std::move(render)),
      before_write_(std::move(before_write)),
      journal_(env.files(), path_),
      step_task_(disk, [this] { return Write(); }) {}

void PersistedFile::Save(Completion<Done> done) {
  stale_.store(true);
  if (done) {
    MutexLock lock(mutex_);
    waiting_.push_back(std::move(done));
  }
  step_task_.Signal();
}

Status PersistedFile::SaveNow() {
  stale_.store(false);
  const std::string content = render_();
  Status status = before_write_ ? before_write_() : Status();
  if (status.ok()) status = WriteFileAtomically(env_.files(), path_, content);
  if (!status.ok()) stale_.store(true);
  return status;
}

Status PersistedFile::AppendOrRewrite() {
  const bool was_empty = journal_.empty();
  if (!journal_.TryAppend()) {
    fold_journal_.Cancel();
    const Status status = SaveNow();
    journal_.OnRewritten(status);
    return status;
  }
  if (was_empty) {
    fold_journal_ = disk_.PostAt(env_.clock().Monotonic() + kFoldJournalAfter, [this] {
      journal_.RequireRewrite();
      step_task_.Signal();
    });
  }
  return {};
}

Progress PersistedFile::Write() {
  std::vector<Completion<Done>> waiting;
  {
    // Collect the waiters before rendering, so that a later Save waits for the next write.
    MutexLock lock(mutex_);
    waiting.swap(waiting_);
  }
  const Status status = AppendOrRewrite();
  const bool was_failing = std::exchange(failing_, !status.ok());
  if (failing_ && !was_failing) {
    env_.log().Error("cannot write a configuration file; retrying",
                     {{"path", path_}, {"error", status.ToString()}});
  }
  if (was_failing && !failing_) env_.log().Info("wrote the configuration file again", {{"path", path_}});
  if (failing_)
    retry_ = disk_.PostAt(env_.clock().Monotonic() + kRetryAfter, [this] { step_task_.Signal(); });
  for (Completion<Done>& done : waiting) done(ToResult(status));
  return Progress::kIdle;
}

Status PersistedFile::Load(Env& env, const std::string& path, UniqueFunction<Status(std::string_view)> read,
                           uint64_t bytes_max) {
  auto version = LoadFileWithBackup(env.files(), env.log(), {.path = path, .bytes_max = bytes_max},
                                    [&read](std::string_view text) -> Status {
                                      const Status parsed = read(text);
                                      // The file is intact if only its key is missing.
                                      if (parsed.ok() || parsed.code() == StatusCode::kPermissionDenied)
                                        return parsed;
                                      // Report other errors as corruption so that the backup is tried.
                                      return {StatusCode::kCorrupt, std::string(parsed.text())};
                                    });
  return version.ok() ? Status() : version.status();
}

}  // namespace orbitmq::broker
