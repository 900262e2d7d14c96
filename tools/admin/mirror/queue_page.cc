// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/queue_page.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/sys_flag.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/mirror/copy_format.h"
#include "tools/admin/query/messages/message_view.h"

namespace orbitmq::tools {
namespace {

void AddToPage(QueuePage& page, const MessageView& message) {
  if (message.queue_offset.value < page.next) return;
  page.messages.push_back(message);
  page.bytes += kRecordHeadBytes + message.body.size() + message.properties.size();
  page.next = message.queue_offset.value + 1;
}

Status AddBatchToPage(QueuePage& page, MessageView record) {
  if ((record.sys_flag & sys_flag::kCompressed) != 0) {
    auto plain = PlainBody(record, kPlainBodyBytesMax);
    if (!plain) return {StatusCode::kCorrupt, "a batch cannot be decompressed"};
    record.body = page.storage.emplace_back(*std::move(plain)).view();
    record.sys_flag &= ~(sys_flag::kCompressed | sys_flag::kCompressionMask);
  }
  const auto entries = DecodeBatch(record.body, limits::kBatchEntriesMax);
  if (!entries.ok()) return entries.status();
  // A packed batch shares only the properties that a broker adds, so its entries are complete without them.
  for (size_t i = 0; i < entries->size(); ++i) AddToPage(page, AsSingle(record, (*entries)[i], i));
  return {};
}

}  // namespace

proto::PullMessageRequestHeader PagePullHeader(const MessageQueue& queue, int64_t offset, int64_t count) {
  constexpr int64_t kCountMax = 1024;  // No broker returns more.
  auto header = PullHeader(
      {.queue = queue, .offset = offset, .count = static_cast<int32_t>(std::min(count, kCountMax))});
  header.sys_flag |= pull_flag::kPackedBatches;
  header.orbitmq_sized_by_bytes = true;
  return header;
}

Status ExtendPage(QueuePage& page, const net::PullReply& reply) {
  if (reply.status == net::PullStatus::kOffsetIllegal) {
    page.next = std::max(page.next, reply.header.min_offset);
    return {};
  }
  if (reply.status == net::PullStatus::kNoNewMessage) return {};
  for (std::string_view rest = page.storage.emplace_back(reply.body).view(); !rest.empty();) {
    const auto record = DecodeMessage(rest, BodyCheck::kVerifyCrc);
    if (!record.ok()) return record.status();
    rest.remove_prefix(static_cast<size_t>(record->total_bytes));
    if (!HoldsBatch(*record)) {
      AddToPage(page, *record);
    } else if (Status added = AddBatchToPage(page, *record); !added.ok()) {
      return added;
    }
  }
  page.next = std::max(page.next, reply.header.next_begin_offset);
  return {};
}

int64_t StoreTimeAt(int64_t offset, const net::PullReply& reply) {
  QueuePage page{.next = offset};
  (void)ExtendPage(page, reply);  // The page ends before a corrupt message.
  if (page.messages.empty() || page.messages.front().queue_offset.value != offset) return kNoStoreTime;
  return ToEpochMillis(page.messages.front().store_time);
}

proto::QueryConsumerOffsetRequestHeader CommittedOffsetQuery(std::string group, const MessageQueue& queue) {
  return {.consumer_group = std::move(group),
          .topic = queue.topic,
          .queue_id = queue.queue_id,
          .set_zero_if_not_found = false};
}

Result<QueuePage> ReadQueuePage(Cluster& cluster, const ServedQueue& from, int64_t offset, int64_t count) {
  const auto reply =
      cluster.admin().Call(&net::BrokerStub::Pull, from.broker, PagePullHeader(from.queue, offset, count));
  if (!reply.ok()) return reply.status();
  QueuePage page{.next = offset};
  if (Status added = ExtendPage(page, *reply); !added.ok()) return added;
  return page;
}

Status ForEachStoredMessage(Cluster& cluster, const ServedQueue& from, OffsetSpan span,
                            const std::function<void(const MessageView&)>& visit) {
  while (span.begin < span.end) {
    if (cluster.observer().Interrupted()) return InterruptedError();
    const auto page = ReadQueuePage(cluster, from, span.begin, span.end - span.begin);
    if (!page.ok()) return page.status();
    if (page->next == span.begin) {
      return {StatusCode::kUnavailable,
              StrCat(MirrorQueueText(from.queue), " does not serve offset ", span.begin, " yet")};
    }
    for (const MessageView& message : page->messages) {
      if (message.queue_offset.value < span.end) visit(message);
    }
    span.begin = page->next;
  }
  return {};
}

}  // namespace orbitmq::tools
