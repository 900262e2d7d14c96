// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/metadata/offset_fences.h"
#include "broker/metadata/offset_table.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"

namespace orbitmq::broker {

// The parts of a "topic@group" key, as used in the file and in statistics. Only %LMQ% names may contain '@'.
struct KeyParts {
  std::string_view topic;
  std::string_view group;
};
KeyParts SplitKey(std::string_view key);
std::string KeyText(std::string_view group, std::string_view topic);

// kAdvance: no offset has been lowered or removed.
enum class OffsetChange : bool { kAdvance, kAny };

// Converts between an OffsetTable and its copies in the file, in the journal and on other replicas. All have
// the form of Apache's config/consumerOffset.json. ConsumerOffsets keeps the table's version.
//
// Threads: any.
class OffsetCopies final {
 public:
  using Copy = proto::ConsumerOffsetSerializeWrapper;
  struct OffsetAheadOfMaster {
    std::string group;
    std::string topic;
    QueueId queue_id = 0;
    int64_t offset = 0;
  };
  // `on_change` is called when the table must be saved.
  OffsetCopies(OffsetTable& table, OffsetFences& fences, std::function<void(OffsetChange)> on_change)
      : table_(table), fences_(fences), on_change_(std::move(on_change)) {}

  // kPretty selects the form for the file.
  std::string Encode(const proto::DataVersion& version, proto::JsonStyle style, bool with_fences) const;
  void Load(Copy file);

  // For OffsetJournal. Export adds the offset and the pending reset of one queue to `record`. Import replaces
  // those of all queues in `record`; it skips the offsets of topics for which `deleted` returns true.
  void Export(const OffsetKey& key, Copy& record) const;
  void Import(const Copy& record, const std::function<bool(std::string_view topic)>& deleted);

  // Installs the master's table. Returns some of the local offsets that are ahead of the master's, for the
  // caller to commit there. The master's offset wins even if it is smaller (a reset) or missing (the group or
  // topic was removed), with two exceptions in which the larger offset is kept: it was committed on this
  // slave, or the master's table is older than the previous copy because the master restarted and lost its
  // last commits.
  std::vector<OffsetAheadOfMaster> SyncFromMaster(const Copy& master, bool master_is_older);
  // Handles the master's rejection of an offset that this slave committed: either the master does not know
  // the group or topic, or its queue ends at `end`, in which case the local offset is lowered to `end`.
  // The offset no longer counts as ahead.
  void OnCommitRejected(const OffsetKey& key, std::optional<int64_t> end);
  // Merges a slave's offsets into a starting master. Accepts only larger offsets, and never past the end of
  // the queue. Returns the number accepted.
  size_t MergeFromSlave(const Copy& slave, store::QueueReader& queues);

 private:
  void AddResetsAndFences(const Copy& from);

  OffsetTable& table_;
  OffsetFences& fences_;
  const std::function<void(OffsetChange)> on_change_;
};

}  // namespace orbitmq::broker
