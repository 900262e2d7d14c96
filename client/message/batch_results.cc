// SPDX-License-Identifier: Apache-2.0
#include "client/message/batch_results.h"

#include <string_view>
#include <utility>

#include "common/base/java_int.h"

namespace orbitmq::client {
namespace {

// Returns the item at `position` in a comma-separated list, and advances `position`. The last item repeats,
// because a batch that is stored as one record has only one id.
std::string_view TakeListItem(std::string_view list, size_t& position) {
  const std::string_view rest = list.substr(position);
  const size_t comma = rest.find(',');
  if (comma != std::string_view::npos) position += comma + 1;
  return rest.substr(0, comma);
}

}  // namespace

BatchResults::BatchResults(Result<SendResult> combined, std::string positions)
    : shared_(std::move(combined)), positions_(std::move(positions)) {
  if (!shared_.ok()) return;
  ids_ = std::exchange(shared_->message_id, {});
  offset_ids_ = std::exchange(shared_->offset_message_id, {});
  recall_handles_ = std::exchange(shared_->recall_handle, {});
}

void BatchResults::Next(Result<SendResult>& result) {
  if (result.ok() && shared_.ok()) {
    *result = *shared_;
  } else {
    result = shared_;
  }
  if (!result.ok()) return;
  result->message_id = TakeListItem(ids_, next_id_);
  result->offset_message_id = TakeListItem(offset_ids_, next_offset_id_);
  if (!recall_handles_.empty()) result->recall_handle = TakeListItem(recall_handles_, next_recall_handle_);
  result->queue_offset += index_++;
  if (positions_.empty()) return;
  const std::string_view position = TakeListItem(positions_, next_position_);
  const size_t colon = position.find(':');
  result->queue.queue_id = ParseJavaInt<int32_t>(position.substr(0, colon)).value_or(result->queue.queue_id);
  result->queue_offset = ParseJavaInt<int64_t>(position.substr(colon + 1)).value_or(result->queue_offset);
}

}  // namespace orbitmq::client
