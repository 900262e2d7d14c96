// SPDX-License-Identifier: Apache-2.0
// The dumpCompactionLog command, which reads a local file written by an Apache broker.
#include <algorithm>

#include "common/base/strings.h"
#include "tools/admin/query/messages/message_view.h"
#include "tools/mqadmin/print/message_printer.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

// The records end at a filler record, or at the zeroed tail of a partially written file.
bool IsEnd(const RecordPeek& peek) { return peek.total_bytes == 0 || peek.IsFiller(); }

Status DumpRecords(Session& session, std::string_view records) {
  const size_t all = records.size();
  while (!records.empty()) {
    const std::string position = StrCat("at byte ", all - records.size());
    const auto peek = PeekRecord(records);
    if (!peek.ok()) return peek.status().Annotate(position);
    if (IsEnd(*peek)) return {};
    const auto bytes = static_cast<size_t>(std::max(peek->total_bytes, 0));
    const auto messages = DecodeMessages(records.substr(0, bytes == 0 ? records.size() : bytes), {});
    if (!messages.ok()) return messages.status().Annotate(position);
    for (const ShownMessage& message : *messages) {
      session.out().JsonLine(MessageJson(message));
      session.out().Line(MessageText(message, TextForm::kRecord));
    }
    records.remove_prefix(bytes);
  }
  return {};
}

Status RunDumpCompactionLog(Session& session) {
  session.out().BeginStreaming();
  const std::string path = session.args().Text("file");
  FileSystem& files = session.env().files();
  if (!files.Exists(path)) return {StatusCode::kNotFound, StrCat("file ", path, " not exist.")};
  if (files.List(path).ok()) {
    return {StatusCode::kFailedPrecondition, StrCat("file ", path, " is a directory.")};
  }
  const auto file = files.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return file.status();
  const auto size = (*file)->Size();
  if (!size.ok()) return size.status();
  if (*size == 0) return {};
  const auto mapping = (*file)->Map(*size);
  if (!mapping.ok()) return mapping.status();
  const Status dumped = DumpRecords(session, {(*mapping)->data(), (*mapping)->size()});
  return dumped.ok() ? session.out().Flush() : dumped.Annotate(path);
}

constexpr CliOption kDumpCompactionLog[] = {
    {"f", "file", ValueKind::kPath, Need::kRequired, "segment file of a compacted topic"}};

constexpr CommandSpec kCompactionCommands[] = {
    {"dumpCompactionLog", "Messages", "Print the messages in a compaction log file, without bodies",
     kDumpCompactionLog,
     "mqadmin dumpCompactionLog -f store/compaction/compactionLog/orders/0/00000000000000000000",
     ServerRequirement::kNoServer, RunDumpCompactionLog},
};

}  // namespace

std::span<const CommandSpec> CompactionCommands() { return kCompactionCommands; }

}  // namespace orbitmq::tools
