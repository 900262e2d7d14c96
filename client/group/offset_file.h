// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/runtime/client_runtime.h"
#include "common/base/completion.h"
#include "common/env/env.h"
#include "orbitmq/client_options.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/subscription.h"

namespace orbitmq::client {

struct StoredOffset {
  int64_t offset = 0;
  // A time on the broker's clock by which it had stored all messages below the offset. If a later message is
  // there, the store has gone back and reused the offsets from that message on (decision 0182).
  std::optional<WallTime> read_at{};
};

// Stores the offsets of a broadcasting consumer in the JSON format of Java's LocalFileOffsetStore. The
// interop suite "ordered" verifies that each client can read the other's file.
//
// Threads: call Open on a thread that may block; afterwards owned by the loop. A dedicated thread writes.
// Invariants:
//   1. After a crash, the file or its .bak holds the latest or the previous version.
//   2. At most one write is in progress, and it covers all earlier commits.
//   3. Only one consumer has the file open.
class OffsetFile final : public std::enable_shared_from_this<OffsetFile> {
 public:
  // Opens the file that the options of a push or pull consumer select. Returns null if the consumer has none.
  template <class Options>
  static Result<std::shared_ptr<OffsetFile>> OpenFor(ClientRuntime& runtime, const Options& options) {
    if (options.model != MessageModel::kBroadcasting || options.offset_file == kOffsetsInMemory)
      return std::shared_ptr<OffsetFile>();
    if (options.offset_file.empty()) return OpenDefault(runtime, options.client, options.group);
    return Open(runtime, options.client, options.offset_file);
  }
  // Locks and reads the file, or creates it. Fails if it is not writable.
  static Result<std::shared_ptr<OffsetFile>> Open(ClientRuntime& runtime, const ClientOptions& client,
                                                  const std::string& path);
  // Opens an unused file in the directory of MakeOffsetDirectory, or a new one. Fails if that directory
  // cannot be created.
  static Result<std::shared_ptr<OffsetFile>> OpenDefault(ClientRuntime& runtime, const ClientOptions& client,
                                                         const std::string& group);
  OffsetFile(ClientRuntime& runtime, std::string path);

  const std::map<MessageQueue, int64_t>& offsets() const { return offsets_; }
  // The StoredOffset::read_at that is valid for `offset`, if the file has one.
  std::optional<WallTime> ReadAt(const MessageQueue& queue, int64_t offset) const;
  // When a previous consumer last wrote the file, or nullopt for a new file.
  std::optional<WallTime> last_modified() const { return last_modified_; }
  // Calls `done` when the offset is on disk, or with the I/O error. The next commit retries a failed write.
  void Commit(const MessageQueue& queue, StoredOffset offset, Completion<Done> done);
  // Omits this topic's queues from the next write.
  void RemoveTopic(const std::string& topic);
  // Releases the file lock as soon as no write is in progress. Returns OK if the latest commits are on disk.
  Status Close();

 private:
  // These two require the lock of the directory. The first returns null if all files are in use.
  static Result<std::shared_ptr<OffsetFile>> LoadUnused(ClientRuntime& runtime, Logger& log,
                                                        const std::string& directory);
  static Result<std::shared_ptr<OffsetFile>> CreateNumbered(ClientRuntime& runtime, Logger& log,
                                                            const std::string& directory);
  Status Load(Logger& log);
  // Moves the offsets back, so that they skip nothing that `other` has yet to consume.
  void RewindTo(const OffsetFile& other);
  Status StartWriter();
  std::string Text() const;
  void Write();
  void OnWritten(const Status& outcome);

  Env& env_;
  Executor& loop_;
  const std::string path_;
  std::map<MessageQueue, int64_t> offsets_;
  std::map<std::string, int64_t> read_at_ms_;  // For some of offsets_.
  std::optional<WallTime> last_modified_;
  bool changed_ = false;  // Modified since the last write started.
  bool writing_ = false;
  bool closed_ = false;
  Status last_write_status_;
  std::vector<Completion<Done>> current_write_waiters_;
  std::vector<Completion<Done>> next_write_waiters_;
  std::unique_ptr<FileLock> lock_;
  // Declared last so that it stops before the members it uses are destroyed.
  std::unique_ptr<Executor> writer_;
};

}  // namespace orbitmq::client
