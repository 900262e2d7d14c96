// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/mirror_copies.h"

#include <algorithm>
#include <string>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/mirror_send.h"

namespace orbitmq::broker {

bool IsMirrorCopy(const proto::CommandView& send) {
  return send.Ext(proto::mirror_send::kFenceField).has_value();
}

std::optional<PutRejection> CheckMirrorFence(std::string_view producer_group, const proto::CommandView& send,
                                             store::QueueReader& queues) {
  if (!producer_group.starts_with(proto::mirror_send::kNamePrefix)) return std::nullopt;
  const auto fence = send.Ext(proto::mirror_send::kFenceField);
  if (!fence) return std::nullopt;
  const auto range = queues.Range({std::string(producer_group), proto::mirror_send::kFenceQueue});
  if (ParseInt<int64_t>(*fence) >= range.value_or(store::OffsetRange{}).max.value) return std::nullopt;
  return PutRejection{proto::ResponseCode::kSystemError, "this instance of the mirror has been replaced"};
}

Result<std::vector<WallTime>> BornTimesOf(const proto::CommandView& send, size_t count) {
  std::vector<WallTime> times;
  const auto text = send.Ext(proto::mirror_send::kBornTimesField);
  if (!text) return times;
  if (static_cast<size_t>(std::ranges::count(*text, ',')) + 1 == count) {
    times.reserve(count);
    for (const std::string_view word : Split(*text, ',')) {
      if (const auto ms = ParseInt<int64_t>(word)) times.push_back(FromEpochMillis(*ms));
    }
  }
  if (times.size() == count) return times;
  return Status(StatusCode::kInvalidArgument,
                StrCat(proto::mirror_send::kBornTimesField, " must have one number for each message"));
}

}  // namespace orbitmq::broker
