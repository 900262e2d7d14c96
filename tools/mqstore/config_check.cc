// SPDX-License-Identifier: Apache-2.0
// The part of `verify` that checks the checkpoints and the JSON files.
#include <algorithm>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/unsupported_topics.h"
#include "remoting/protocol/json/json.h"
#include "store/api/store_files.h"
#include "store/api/unsupported_content.h"
#include "store/lifecycle/checkpoint.h"
#include "store/log/flush_mark.h"
#include "store/queue/light_queues.h"
#include "tools/mqstore/verify.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kYear2200Ms = 7'258'118'400'000;

// The file that the broker will read at startup: the file itself, or its .bak if the file is missing or
// empty. nullopt if neither is usable.
struct ConfigFile {
  std::string path;
  std::string text;
};

std::optional<ConfigFile> ReadConfigFile(StoreDirectory& store, store::StoreFile file, Findings& findings) {
  const std::string path = store.Path(file);
  for (const std::string& candidate : {path, path + ".bak"}) {
    auto text = ReadWholeFile(store.files(), candidate, limits::kOffsetsFileBytesMax);
    if (!text.ok()) {
      if (text.status().code() == StatusCode::kNotFound) continue;
      findings.Add("config files", {Severity::kCorruption, candidate, -1, std::string(text.status().text()),
                                    "make it readable for the broker's user"});
      return std::nullopt;
    }
    if (IsBlank(*text)) continue;
    return ConfigFile{candidate, *std::move(text)};
  }
  return std::nullopt;
}

std::optional<proto::JsonDocument> Parse(const ConfigFile& config, Findings& findings) {
  auto document = proto::JsonDocument::Parse(config.text);
  if (document.ok() && document->root().is_object()) return *std::move(document);
  const std::string why =
      document.ok() ? "the top-level value is not an object" : std::string(document.status().text());
  findings.Add("config files",
               {Severity::kCorruption, config.path, -1, StrCat("invalid JSON: ", why),
                config.path.ends_with(".bak")
                    ? "restore it from a backup; the primary file is missing or empty"
                    : StrCat("stop the broker and replace the file with its previous version, ", config.path,
                             ".bak")});
  return std::nullopt;
}

// Checks a table "topic@group" -> {queue: offset}. An offset beyond the end of its queue would make the group
// skip messages.
void CheckOffsets(const ConfigFile& config, proto::JsonRef table, const LogSummary& summary,
                  Findings& findings) {
  for (const auto [key, queues] : table.members()) {
    const std::string name(key.Text().value_or(""));
    const std::string topic = name.substr(0, name.find('@'));
    for (const auto [id, offset] : queues.members()) {
      const auto queue = summary.queue_ends.find({topic, static_cast<QueueId>(id.Int64().value_or(-1))});
      if (queue == summary.queue_ends.end() || !offset.Int64()) continue;
      if (*offset.Int64() <= queue->second.value) continue;
      findings.Add("offsets beyond the end",
                   {Severity::kNote, config.path, -1,
                    StrCat(name, " queue ", id.Int64().value_or(-1), " has committed offset ",
                           *offset.Int64(), ", but the queue ends at ", queue->second.value),
                    "none needed, the broker lowers the offset at startup and logs the change"});
    }
  }
}

void CheckTopicsAreListed(const ConfigFile& config, proto::JsonRef topics, const LogSummary& summary,
                          Findings& findings) {
  std::string_view reported;
  for (const auto& [key, end] : summary.queue_ends) {
    // The broker creates these automatically and need not list them.
    if (IsSystemTopic(key.topic) || store::IsValidLmqName(key.topic)) continue;
    if (key.topic == reported || !topics[key.topic].missing()) continue;
    reported = key.topic;
    findings.Add("unknown topics",
                 {Severity::kNote, config.path, -1,
                  StrCat("does not list topic ", Printable(key.topic), ", which has messages in the log"),
                  "none needed if the topic was deleted; otherwise re-create it"});
  }
}

}  // namespace

Result<LogOffset> FlushedOffsetOf(StoreDirectory& store) {
  const std::string& root = store.options().root;
  auto mark = store::FlushMark::Load(store.files(), root);
  if (!mark.ok() || mark->value == 0) return mark;
  const auto exact = store::LoadExactCheckpoint(store.files(), NullLogger(), root);
  if (!exact.ok()) return mark;
  // Apache's broker and OrbitMQ 0.1.0 leave the mark stale.
  const auto apache =
      store::LoadApacheCheckpoint(store.files(), NullLogger(), FromEpochMillis(kYear2200Ms), root);
  const bool stale = (apache.ok() && exact->IsSupersededBy(*apache)) || *mark < exact->dispatched;
  return stale ? LogOffset{0} : *mark;
}

void CheckCheckpoints(StoreDirectory& store, const LogSummary& summary, Findings& findings) {
  const std::string& root = store.options().root;
  auto apache = store::LoadApacheCheckpoint(store.files(), NullLogger(), FromEpochMillis(kYear2200Ms), root);
  if (!apache.ok()) {
    findings.Add(
        "checkpoint",
        {Severity::kCorruption, store::PathOf(root, store::StoreFile::kApacheCheckpoint), -1,
         std::string(apache.status().text()), "delete the file; the next startup then scans the entire log"});
  } else if (summary.newest_store_time_ms > 0 && apache->physic_time_ms > summary.newest_store_time_ms) {
    findings.Add(
        "checkpoint",
        {Severity::kCorruption, store::PathOf(root, store::StoreFile::kApacheCheckpoint), 0,
         StrCat("covers messages up to store time ", apache->physic_time_ms,
                " ms, but the newest message in the log has store time ", summary.newest_store_time_ms),
         "messages may have been lost from the end of the log; restore the log from a "
         "backup if you have one"});
  }
  auto exact = store::LoadExactCheckpoint(store.files(), NullLogger(), root);
  const std::string path = store::PathOf(root, store::StoreFile::kExactCheckpoint);
  if (!exact.ok()) {
    if (exact.status().code() == StatusCode::kNotFound) return;
    findings.Add("checkpoint", {Severity::kNote, path, -1, std::string(exact.status().text()),
                                "none needed, the next startup scans more of the log"});
    return;
  }
  const bool by_mark = exact->dispatched <= summary.end;
  const LogOffset covered = by_mark ? summary.flushed : exact->dispatched;
  if (covered <= summary.end) return;
  findings.Add(
      "checkpoint",
      {Severity::kCorruption, by_mark ? store.Path(store::StoreFile::kFlushMark) : path, -1,
       StrCat("covers the log up to offset ", covered.value, ", but the log ends at ", summary.end.value),
       "messages were lost from the end of the log; a replica copies them again if the others are running, "
       "otherwise restore a backup if you have one"});
}

void CheckConfig(StoreDirectory& store, const LogSummary& summary, Findings& findings) {
  for (const store::StoreFileRule& rule : store::StoreFileRules()) {
    if (rule.verify != store::Verification::kJson) continue;
    const auto config = ReadConfigFile(store, rule.file, findings);
    const auto document = config ? Parse(*config, findings) : std::nullopt;
    if (!document) continue;
    if (rule.file == store::StoreFile::kTopics) {
      CheckTopicsAreListed(*config, document->root()["topicConfigTable"], summary, findings);
    } else if (rule.file == store::StoreFile::kConsumerOffsets ||
               rule.file == store::StoreFile::kLightQueueOffsets) {
      CheckOffsets(*config, document->root()["offsetTable"], summary, findings);
    }
  }
}

Status CheckContentIsSupported(StoreDirectory& store, Findings& findings) {
  const auto found =
      store::FindUnsupportedContent(store.files(), store.options().root, proto::DescribeUnsupportedTopics);
  if (!found.ok()) return found.status();
  for (const store::UnsupportedContent& content : *found) {
    findings.Add("unsupported features",
                 {Severity::kUnsupported, store.Path(content.file), -1, content.what, content.remedy});
  }
  return {};
}

}  // namespace orbitmq::tools
