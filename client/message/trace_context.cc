// SPDX-License-Identifier: Apache-2.0
#include "client/message/trace_context.h"

#include <optional>
#include <string>
#include <string_view>

#include "client/message/outgoing_message.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "orbitmq/observability.h"

namespace orbitmq {
namespace {

constexpr std::string_view kTraceParent = "traceparent";
constexpr std::string_view kTraceState = "tracestate";
constexpr std::string_view kLowerHex = "0123456789abcdef";
constexpr size_t kTraceParentBytes = 55;
// The W3C specification asks implementations to propagate at least this much.
constexpr size_t kTraceStateBytesMax = 512;

std::string RandomHex(Random& random) {
  std::string hex;
  // An id must not be all zeros.
  for (uint64_t bits = random.Next() | 1; hex.size() < 16; bits >>= 4) hex += kLowerHex[bits & 15];
  return hex;
}

}  // namespace

std::optional<TraceParent> ParseTraceParent(std::string_view text) {
  if (text.size() < kTraceParentBytes || text.starts_with("ff")) return std::nullopt;
  // Later versions may add fields.
  if (text.size() > kTraceParentBytes && (text.starts_with("00") || text[kTraceParentBytes] != '-')) {
    return std::nullopt;
  }
  for (size_t at = 0; at < kTraceParentBytes; ++at) {
    const bool dash = at == 2 || at == 35 || at == 52;
    if (dash ? text[at] != '-' : kLowerHex.find(text[at]) == std::string_view::npos) return std::nullopt;
  }
  TraceParent parent{std::string(text.substr(3, 32)), std::string(text.substr(36, 16)),
                     kLowerHex.find(text[54]) % 2 == 1};
  const auto zero = [](const std::string& id) { return id.find_first_not_of('0') == std::string::npos; };
  if (zero(parent.trace_id) || zero(parent.parent_id)) return std::nullopt;
  return parent;
}

void client::AddTraceContext(Message& message, const ReceivedMessage* cause, Random random) {
  if (message.properties.contains(kTraceParent) || HasLargeProperties(message)) return;
  const std::string_view parent = cause == nullptr ? "" : cause->Property(kTraceParent).value_or("");
  if (!ParseTraceParent(parent)) {
    std::string fresh = "00-";
    for (const std::string_view then : {"", "-", "-01"}) StrAppend(fresh, RandomHex(random), then);
    message.properties.emplace(kTraceParent, fresh);
    return;
  }
  // For later versions, propagate only the fields defined by version 00.
  message.properties.emplace(kTraceParent, StrCat("00", parent.substr(2, kTraceParentBytes - 2)));
  const auto state = cause->Property(kTraceState);
  if (state && state->size() <= kTraceStateBytesMax && CheckProperty(kTraceState, *state).ok()) {
    message.properties.emplace(kTraceState, *state);
  }
}

}  // namespace orbitmq
