// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/strings.h"
#include "remoting/protocol/headers/message.h"

// The field `orbitmqGaps` of pull and pop responses, which lists messages that the consumer will never get
// because they are gone. Each line is `QUEUE_ID OFFSET COUNT TOPIC`. Apache's clients ignore the field.
namespace orbitmq::proto {

// Consecutive messages of one queue.
struct Gap {
  std::string topic{};  // May be a retry topic or a lite queue.
  int32_t queue_id = 0;
  int64_t offset = 0;
  int64_t count = 0;
  friend bool operator==(const Gap&, const Gap&) = default;
};

inline void AppendGap(std::optional<std::string>& field, const Gap& gap) {
  if (!field) field.emplace();
  StrAppend(*field, gap.queue_id, ' ', gap.offset, ' ', gap.count, ' ', gap.topic, '\n');
}

// Ignores malformed lines.
inline std::vector<Gap> ParseGaps(const std::optional<std::string>& field) {
  std::vector<Gap> gaps;
  if (!field) return gaps;
  for (const std::string_view line : Split(*field, '\n')) {
    const std::vector<std::string_view> words = Split(line, ' ');
    if (words.size() < 4) continue;
    const auto queue_id = ParseInt<int32_t>(words[0]);
    const auto offset = ParseInt<int64_t>(words[1]);
    const auto count = ParseInt<int64_t>(words[2]);
    if (!queue_id || !offset || !count || *offset < 0 || *count <= 0 || *count > INT64_MAX - *offset)
      continue;
    const size_t topic_at = words[0].size() + words[1].size() + words[2].size() + 3;
    gaps.push_back({std::string(line.substr(topic_at)), *queue_id, *offset, *count});
  }
  return gaps;
}

// The gaps that a pull from `requested` passes, unless the response reports a reset. Apache's broker lists
// none, but tells where the queue starts. The caller knows the queue, so the gaps need not name it.
inline std::vector<Gap> GapsOfPull(const PullMessageResponseHeader& reply, int64_t requested) {
  if (reply.orbitmq_gaps) return ParseGaps(reply.orbitmq_gaps);
  const int64_t end = std::min(reply.min_offset, reply.next_begin_offset);
  if (requested < 0 || requested >= end) return {};
  return {{.offset = requested, .count = end - requested}};
}

}  // namespace orbitmq::proto
