// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/table_records.h"

#include <utility>

#include "common/base/strings.h"
#include "namesrv/controller/limits.h"
#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {
ORBITMQ_BODY_CODEC(controller::TableCommand)
}  // namespace orbitmq::proto

namespace orbitmq::controller {

std::string TableRecords::Command(const TableCommand& command) {
  return proto::EncodeBody(command, proto::JsonStyle::kStandard);
}

const TableRecord* TableRecords::Find(const proto::ClusterTableId& id) const {
  const auto found = records_.find(id);
  return found == records_.end() ? nullptr : &found->second;
}

Status TableRecords::CheckRoomFor(const TableCommand& command) const {
  // An existing entry may use a reserve, so that a user can be disabled when no more can be created.
  constexpr size_t kReserveBytes = size_t{1} << 20;
  size_t bytes_max = limits::kClusterTablesBytesMax;
  const TableRecord* existing = Find(command.id);
  if (!command.replace) {
    const proto::TableEntries& entries = command.contents.entries;
    if (entries.empty() || entries.begin()->second.empty()) return {};
    if (existing->contents.entries.contains(entries.begin()->first)) bytes_max += kReserveBytes;
  } else if (existing != nullptr && existing->contents.history == command.contents.history) {
    return {};  // Only the key changes.
  }
  size_t bytes = Command(command).size();
  for (const auto& [id, record] : records_)
    bytes += command.replace && id == command.id ? 0 : record.encoded.size();
  if (bytes <= bytes_max) return {};
  return {StatusCode::kResourceExhausted,
          StrCat("the users and quotas of all clusters of these controllers would exceed ",
                 limits::kClusterTablesBytesMax,
                 " bytes; delete some, or give this cluster its own controllers")};
}

void TableRecords::Apply(std::string_view command) {
  if (!command.starts_with('{')) return groups_.Apply(command);
  auto decoded = proto::DecodeBody<TableCommand>(command);
  if (!decoded.ok()) return log_.Error("skipping invalid Raft log entry", {{"command", Printable(command)}});
  TableRecord& record = records_[decoded->id];
  if (decoded->replace) record.contents.entries.clear();
  for (auto& [name, value] : decoded->contents.entries) {
    if (value.empty()) {
      record.contents.entries.erase(name);
    } else {
      record.contents.entries[name] = std::move(value);
    }
  }
  record.contents.history = std::move(decoded->contents.history);
  // Entries of two keys must be encrypted again.
  record.key_id = decoded->replace || record.key_id == decoded->key_id ? decoded->key_id : "mixed";
  record.encoded = Bytes(proto::EncodeBody(record.contents));
}

std::string TableRecords::Snapshot() const {
  std::string snapshot = groups_.Snapshot();
  for (const auto& [id, record] : records_)
    StrAppend(snapshot, "\n", Command({record.contents, id, record.key_id, true}));
  return snapshot;
}

void TableRecords::Restore(std::string_view snapshot) {
  records_.clear();
  groups_.Restore({});
  if (snapshot.empty()) return;
  for (const std::string_view command : Split(snapshot, '\n')) Apply(command);
}

}  // namespace orbitmq::controller
