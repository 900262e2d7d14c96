// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/messages/last_messages.h"

#include <algorithm>
#include <queue>
#include <utility>
#include <vector>

#include "tools/admin/client/extension_call.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kTailStepMin = 16;
constexpr int64_t kTailStepMax = 1024;

struct StoredPosition {
  std::pair<WallTime, int64_t> stored;  // The log offset orders the messages of one millisecond.
  int64_t offset = 0;
};

// The unread rest of a queue that is read from its end.
struct QueueTail {
  QueueSpan* result = nullptr;
  QueueSpan unread;
  int64_t step = kTailStepMin;
  std::vector<StoredPosition> found{};  // Matching messages that follow `unread`, oldest first.
};

Status ReadTailStep(Cluster& cluster, const LastMessages& wanted, QueueTail& tail) {
  const QueueSpan& span = tail.unread;
  const int64_t from = std::max(span.begin, span.end - tail.step);
  for (int64_t offset = from; offset < span.end;) {
    const auto count = static_cast<int32_t>(span.end - offset);
    const auto reply =
        PullOnce(cluster, span.broker, {span.queue, offset, count, wanted.expression, wanted.group});
    if (!reply.ok()) return reply.status();
    auto records = DecodeMessages(reply->status == net::PullStatus::kFound ? reply->body.view() : "", {});
    if (!records.ok()) return records.status();
    for (const ShownMessage& message : SplitBatches(*std::move(records), offset)) {
      const int64_t at = message.OffsetIn(span.queue.topic);
      if (at < span.end && wanted.matches(message))
        tail.found.push_back({{message.view.store_time, message.view.log_offset.value}, at});
    }
    if (reply->header.next_begin_offset <= offset) break;
    offset = reply->header.next_begin_offset;
  }
  tail.unread.end = from;
  tail.step = std::min(2 * tail.step, kTailStepMax);
  return {};
}

}  // namespace

Status NarrowToLastMessages(Cluster& cluster, const LastMessages& wanted, std::span<QueueSpan* const> spans) {
  std::vector<QueueTail> tails;
  for (QueueSpan* span : spans) {
    tails.push_back({span, *span});
    span->begin = span->end;
  }
  std::priority_queue<std::pair<std::pair<WallTime, int64_t>, size_t>> newest;  // With indexes of `tails`.
  const auto offer = [&](size_t index) -> Status {
    QueueTail& tail = tails[index];
    while (tail.found.empty() && tail.unread.begin < tail.unread.end) {
      if (cluster.observer().Interrupted()) return InterruptedError();
      if (Status read = ReadTailStep(cluster, wanted, tail); !read.ok()) return read;
    }
    if (!tail.found.empty()) newest.emplace(tail.found.back().stored, index);
    return {};
  };
  for (size_t i = 0; i < tails.size(); ++i) {
    if (Status offered = offer(i); !offered.ok()) return offered;
  }
  for (int64_t left = wanted.count; !newest.empty();) {
    const size_t index = newest.top().second;
    newest.pop();
    tails[index].result->begin = tails[index].found.back().offset;
    tails[index].found.pop_back();
    if (--left == 0) break;
    if (Status offered = offer(index); !offered.ok()) return offered;
  }
  return {};
}

}  // namespace orbitmq::tools
