// SPDX-License-Identifier: Apache-2.0
#include "client/c/boundary.h"

#include <algorithm>
#include <cstdio>
#include <cstring>

#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "rocketmq/CErrorMessage.h"

namespace orbitmq::client::c {
namespace {

// A plain array, so that it also works without memory and while a thread or the process is exiting.
thread_local char latest_error[2048];

}  // namespace

void CopyText(std::string_view text, std::span<char> out) noexcept {
  size_t size = 0;
  // Every send copies its id.
  if (text.size() < out.size() && IsUtf8(text)) size = text.copy(out.data(), text.size());
  while (size < text.size()) {
    const Utf8Char next = DecodeUtf8(text.substr(size));
    if (size + next.bytes >= out.size()) break;
    // The Python binding raises an unrelated exception if an error text is not UTF-8.
    if (next.valid) {
      std::memcpy(&out[size], &text[size], next.bytes);
    } else {
      std::memset(&out[size], '?', next.bytes);
    }
    size += next.bytes;
  }
  out[size] = '\0';
}

void SetLatestError(std::string_view function, std::string_view text) noexcept {
  const std::span<char> out(latest_error);
  CopyText(function, out);
  CopyText(": ", out.subspan(function.size()));
  CopyText(text, out.subspan(function.size() + 2));
}

bool AllPresent(const char* function, std::initializer_list<Required> arguments) noexcept {
  const auto missing = std::ranges::find(arguments, false, &Required::present);
  if (missing == arguments.end()) return true;
  char text[64];
  std::snprintf(text, sizeof(text), "%s must not be null", missing->name);
  SetLatestError(function, text);
  return false;
}

std::string ErrorText(const Status& status) {
  return StrCat(status.text(),
                status.persisted() == Persisted::kNo ? "" : " (the message may have been stored)");
}

int Report(Entry entry, const Status& status) {
  if (status.ok()) return OK;
  const bool sends = entry.failure > PRODUCER_START_FAILED && entry.failure < PUSHCONSUMER_START_FAILED;
  SetLatestError(entry.name, sends ? ErrorText(status) : std::string(status.text()));
  if (entry.failure != OK) return entry.failure;
  return status.code() == StatusCode::kInvalidArgument ? NULL_POINTER : NOT_SUPPORT_NOW;
}

int ReportOutOfMemory(const char* function) noexcept {
  SetLatestError(function, "out of memory");
  return MALLOC_FAILED;
}

Status CheckArgument(std::string_view name, int64_t value, int64_t min, int64_t max) {
  if (value >= min && value <= max) return {};
  return {StatusCode::kInvalidArgument, StrCat(name, " is ", value, "; it must be ", min, "..", max)};
}

}  // namespace orbitmq::client::c

const char* GetLatestErrorMessage() { return orbitmq::client::c::latest_error; }
