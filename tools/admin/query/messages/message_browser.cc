// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/messages/message_browser.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>

#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kBodyStartBytes = 300;
constexpr Duration kScanTimeMax = std::chrono::seconds(1);

std::optional<std::string> TextAtStart(std::string_view body) {
  size_t bytes = 0;
  while (bytes < std::min(body.size(), kBodyStartBytes)) {
    const Utf8Char next = DecodeUtf8(body.substr(bytes));
    if (!next.valid || next.code_point == 0) return std::nullopt;
    bytes += next.bytes;
  }
  return std::string(body.substr(0, bytes));
}

// Reads one queue in either direction.
class QueueScanner final {
 public:
  struct Entry {
    MessageSummary message;
    int64_t offset = 0;  // In the queue that is read.
    bool matches = false;
  };
  QueueScanner(const BrowseQuery& query, QueueSpan span, int64_t position)
      : query_(query), span_(std::move(span)), fetched_to_(position) {}

  // Reads until there is a next entry or the queue ends.
  Status Fill(Cluster& cluster) {
    while (ahead_.empty() && !at_end()) {
      const int64_t from = query_.backwards ? std::max(span_.begin, fetched_to_ - chunk_) : fetched_to_;
      const int64_t to = query_.backwards ? fetched_to_ : std::min(span_.end, fetched_to_ + chunk_);
      if (Status read = Read(cluster, from, to); !read.ok()) return ahead_.clear(), read;
      if (query_.backwards) std::ranges::reverse(ahead_);
      fetched_to_ = query_.backwards ? from : to;
      // A topic with many queues needs only a few messages of each.
      chunk_ = std::min<int64_t>(chunk_ * 2, 32);
    }
    return {};
  }
  const Entry* next() const { return ahead_.empty() ? nullptr : &ahead_.front(); }
  void Pop() { ahead_.pop_front(); }
  const MessageQueue& queue() const { return span_.queue; }
  int64_t position() const {
    return ahead_.empty() ? fetched_to_ : ahead_.front().offset + (query_.backwards ? 1 : 0);
  }
  bool at_end() const { return query_.backwards ? position() <= span_.begin : position() >= span_.end; }
  int64_t remaining() const { return query_.backwards ? position() - span_.begin : span_.end - position(); }

 private:
  bool Matches(Cluster& cluster, const ShownMessage& message) const {
    if (query_.filter != nullptr && !query_.filter->MatchesProperties(PropertiesFromMap(message.properties)))
      return false;
    if (query_.body_text.empty()) return true;
    if (!message.still_compressed)
      return AsciiLower(message.body).find(AsciiLower(query_.body_text)) != std::string::npos;
    cluster.observer().ReportIncomplete("some compressed bodies are too large to search, and were skipped");
    return false;
  }

  Status Read(Cluster& cluster, int64_t from, int64_t to) {
    while (from < to) {
      const auto pulled =
          PullOnce(cluster, span_.broker,
                   {.queue = span_.queue, .offset = from, .count = static_cast<int32_t>(to - from)});
      if (!pulled.ok()) return pulled.status();
      const auto messages = DecodePulled(*pulled, span_.queue.broker_name, kListedBodyBytesMax);
      if (!messages.ok()) return messages.status();
      for (const ShownMessage& message : *messages) {
        const int64_t offset = message.OffsetIn(query_.topic);
        if (offset < from || offset >= to) continue;
        ahead_.push_back({SummarizeMessage(message), offset, Matches(cluster, message)});
      }
      const int64_t next = pulled->header.next_begin_offset;
      if (next <= from) break;
      from = next;
    }
    return {};
  }

  const BrowseQuery& query_;
  const QueueSpan span_;
  int64_t fetched_to_;
  int64_t chunk_ = 4;
  std::deque<Entry> ahead_;
};

Result<int64_t> StartOf(Cluster& cluster, const BrowseQuery& query, const QueueSpan& span) {
  if (const auto known = query.cursor.find(span.queue); known != query.cursor.end()) return known->second;
  if (query.offset) return *query.offset;
  if (const QueueEdge* edge = std::get_if<QueueEdge>(&query.start))
    return *edge == QueueEdge::kFirst ? span.begin : span.end;
  return OffsetAt(cluster, span, query.start);
}

Result<std::deque<QueueScanner>> OpenQueues(Cluster& cluster, const BrowseQuery& query) {
  const auto lite = ParseLiteQueue(query.topic);
  auto spans = lite ? ReadableLiteQueues(cluster, *lite) : ReadableQueues(cluster, query.topic, query.topic);
  if (!spans.ok()) return spans.status();
  std::erase_if(*spans, [&query](const QueueSpan& span) {
    return (!query.broker_name.empty() && span.queue.broker_name != query.broker_name) ||
           span.queue.queue_id != query.queue_id.value_or(span.queue.queue_id);
  });
  if (spans->empty())
    return Status(StatusCode::kNotFound, StrCat("topic ", query.topic, " has no such readable queue"));
  const auto stats = FetchTopicStats(cluster, query.topic, std::string(ParentOrSelf(query.topic)));
  if (!stats.ok()) return stats.status();
  std::deque<QueueScanner> scanners;
  for (QueueSpan& span : *spans) {
    const auto range = stats->offset_table.find(span.queue);
    if (range == stats->offset_table.end()) continue;  // Its broker has been reported as unreachable.
    span.begin = std::max<int64_t>(0, range->second.min_offset);
    span.end = std::max(span.begin, range->second.max_offset);
    const auto start = StartOf(cluster, query, span);
    if (!start.ok()) return start.status();
    scanners.emplace_back(query, span, std::clamp(*start, span.begin, span.end));
  }
  return scanners;
}

}  // namespace

MessageSummary SummarizeMessage(const ShownMessage& message) {
  const MessageView& view = message.view;
  const auto lite = proto::LitePositionOf(view);
  return {.queue = {std::string(view.topic), message.broker_name, view.queue_id},
          .offset = view.queue_offset.value,
          .id = message.Id().substr(0, kBodyStartBytes),
          .store_ms = ToEpochMillis(view.store_time),
          .born_host = view.born_host.ToString(),
          .tag = message.Property(property::kTags, "").substr(0, kBodyStartBytes),
          .keys = message.Property(property::kKeys, "").substr(0, kBodyStartBytes),
          .body_bytes = message.body.size(),
          .compressed = message.still_compressed,
          .body_start = message.still_compressed ? std::nullopt : TextAtStart(message.body),
          .lite_topic = lite ? std::string(lite->lite_topic.substr(0, kBodyStartBytes)) : "",
          .lite_offset = lite ? std::optional(lite->offset) : std::nullopt};
}

Result<BrowsePage> BrowseMessages(Cluster& cluster, const BrowseQuery& query) {
  auto scanners = OpenQueues(cluster, query);
  if (!scanners.ok()) return scanners.status();
  const Clock& clock = cluster.env().clock();
  const MonoTime deadline = clock.Monotonic() + kScanTimeMax;
  BrowsePage page{.cursor = query.cursor};
  Status failure;
  // The queues that have a next entry, by its time.
  std::multimap<int64_t, QueueScanner*> by_time;
  const auto enqueue = [&](QueueScanner& scanner) {
    if (const Status filled = scanner.Fill(cluster); !filled.ok()) {
      cluster.observer().ReportServerFailure(filled);
      if (failure.ok()) failure = filled;
    } else if (const QueueScanner::Entry* entry = scanner.next()) {
      by_time.emplace(query.backwards ? ~entry->message.store_ms : entry->message.store_ms, &scanner);
    }
  };
  for (QueueScanner& scanner : *scanners) enqueue(scanner);
  if (by_time.empty() && !failure.ok()) return failure;
  while (!by_time.empty() && page.messages.size() < query.count_max) {
    QueueScanner& scanner = *by_time.extract(by_time.begin()).mapped();
    if (scanner.next()->matches) page.messages.push_back(scanner.next()->message);
    scanner.Pop();
    ++page.scanned;
    // Entries that have been read are cheap, so a slow first read does not end the page.
    if (scanner.next() == nullptr && !scanner.at_end() && clock.Monotonic() > deadline) break;
    enqueue(scanner);
  }
  for (const QueueScanner& scanner : *scanners) {
    page.cursor[scanner.queue()] = scanner.position();
    page.more = page.more || !scanner.at_end();
    page.remaining += scanner.remaining();
  }
  return page;
}

Json::Members ToJson(const MessageSummary& message) {
  return {{"msgId", message.id},
          {"topic", message.queue.topic},
          {"brokerName", message.queue.broker_name},
          {"queueId", message.queue.queue_id},
          {"queueOffset", message.offset},
          {"storeTimestamp", message.store_ms},
          {"bornHost", message.born_host},
          {"tag", message.tag},
          {"keys", message.keys},
          {"bodyBytes", message.body_bytes},
          {"compressed", message.compressed},
          {"bodyStart", message.body_start},
          {"liteTopic", Json::TextOrNull(message.lite_topic)},
          {"liteOffset", message.lite_offset}};
}

}  // namespace orbitmq::tools
