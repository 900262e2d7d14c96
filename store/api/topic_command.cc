// SPDX-License-Identifier: Apache-2.0
#include "store/api/topic_command.h"

#include <vector>

#include "common/base/release.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"

namespace orbitmq::store {

namespace {

// Parses "topic offset topic offset ...".
std::optional<TopicFloors> ParseFloors(std::string_view text, LogOffset record_offset) {
  const auto words = Split(text, ' ');
  if (words.size() % 2 != 0) return std::nullopt;
  TopicFloors floors;
  for (size_t i = 0; i < words.size(); i += 2) {
    const auto floor = ParseInt<int64_t>(words[i + 1]);
    if (!floor || *floor > record_offset.value) return std::nullopt;
    floors.emplace(words[i], LogOffset{*floor});
  }
  return floors;
}

}  // namespace

std::string TopicCommand::Encode() const {
  std::string text = phase == Phase::kPrepare ? "prepare " : "commit ";
  if (!has_floors()) return StrCat(text, action == Action::kDelete ? "delete " : "purge ", topic);
  std::vector<std::string> pairs;
  for (const auto& [name, floor] : floors) pairs.push_back(StrCat(name, " ", floor.value));
  return StrCat(text, action == Action::kExpire ? "expire " : "forget ", Join(pairs, " "));
}

int32_t FormatLevelOf(std::string_view record, const MessageView& view) {
  if (view.topic != names::kMetadataTopic || !WrittenByBroker(view)) return kBaseFormatLevel;
  const auto level = ParseInt<int32_t>(FindProperty(view.properties, kFormatLevelProperty).value_or(""));
  const bool intact = level && DecodeMessage(record, BodyCheck::kVerifyCrc).ok() &&
                      CheckRecordCrc(record, view) != RecordCrcCheck::kDiffers;
  return intact ? *level : kBaseFormatLevel;
}

std::optional<TopicCommand> TopicCommandOf(const MessageView& record) {
  using Action = TopicCommand::Action;
  if (!IsTopicCommandQueue(record.topic, record.queue_id) || !WrittenByBroker(record)) return std::nullopt;
  for (const auto phase : {TopicCommand::Phase::kPrepare, TopicCommand::Phase::kCommit}) {
    for (const auto action : {Action::kDelete, Action::kPurge, Action::kExpire, Action::kForget}) {
      const TopicCommand kind{action, phase, {}};
      const std::string prefix = kind.Encode();
      if (record.body.size() <= prefix.size() || !record.body.starts_with(prefix)) continue;
      const std::string_view arguments = record.body.substr(prefix.size());
      if (!kind.has_floors()) return TopicCommand{action, phase, std::string(arguments)};
      auto floors = ParseFloors(arguments, record.log_offset);
      if (floors) return TopicCommand{action, phase, {}, *std::move(floors)};
    }
  }
  return std::nullopt;
}

}  // namespace orbitmq::store
