// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/queue_copier.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/mirror_send.h"
#include "tools/admin/mirror/copy_format.h"
#include "tools/admin/mirror/returning_messages.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

// Pages start small and grow while they are quick, so that none times out on a slow link.
constexpr int64_t kFirstPageBytes = 256 * 1024;
constexpr Duration kQuickPageTime = std::chrono::seconds(1);
constexpr Duration kCopyRetryPause = std::chrono::seconds(1);
constexpr Millis kSourcePollTime = std::chrono::seconds(10);
// A new master serves the end of its queues only once it has replicated it.
constexpr Duration kPastEndTimeout = std::chrono::seconds(10);
// How far the clock of a source's new master may be behind that of the old one.
constexpr int64_t kRewindMarginMs = 60'000;

// The number of leading messages that an ordinary batch can carry: it has one birth time, and no compression.
size_t CountBornTogether(std::span<const MessageView> messages) {
  const auto differs = [&messages](const MessageView& message) {
    return message.born_time != messages.front().born_time || (message.sys_flag & sys_flag::kCompressed) != 0;
  };
  return static_cast<size_t>(std::ranges::find_if(messages, differs) - messages.begin());
}

// The number of messages for the next batch. The target packs an ordinary batch, which takes much less CPU
// and disk than a mixed one, so a large batch of a producer is worth a request of its own.
size_t CountForBatch(std::span<const MessageView> messages) {
  constexpr size_t kBatchBytesMax = size_t{2} << 20;
  constexpr size_t kBatchCountMax = 8192;
  constexpr size_t kOwnBatchCountMin = 128;
  size_t count = 0;
  for (size_t bytes = 0; count < std::min(messages.size(), kBatchCountMax); ++count) {
    bytes += messages[count].body.size() + messages[count].properties.size();
    if (bytes > kBatchBytesMax && count > 0) break;
  }
  for (size_t at = 0; at < count;) {
    const size_t together = CountBornTogether(messages.subspan(at, count - at));
    if (together >= kOwnBatchCountMin) return at == 0 ? together : at;
    at += std::max<size_t>(together, 1);
  }
  return count;
}

proto::Command CopyRequest(const std::string& mirror, const MirrorPosition& position,
                           std::span<const MessageView> messages, const QueueCopier::Destination& to) {
  constexpr int32_t kCompression = sys_flag::kCompressed | sys_flag::kCompressionMask;
  const MessageView& first = messages.front();
  proto::SendMessageRequestHeader header{.producer_group = MirrorObjectName(mirror),
                                         .topic = position.topic,
                                         .default_topic = position.topic,
                                         .default_topic_queue_nums = 1,
                                         .queue_id = position.target_queue,
                                         .born_timestamp = ToEpochMillis(first.born_time)};
  std::string body;
  std::string born_times;
  // A message of the maximum size does not fit into a batch, and an empty one is accepted only there.
  if (!to.is_orbitmq || (messages.size() == 1 && !first.body.empty())) {
    header.sys_flag = first.sys_flag & kCompression;
    header.flag = first.flag;
    header.properties = PropertiesOfCopy(mirror, first, position.source_broker);
    body = first.body;
  } else {
    constexpr size_t kAddedBytes = 160;
    header.batch = header.orbitmq_as_singles = true;
    if (CountBornTogether(messages) < messages.size()) header.orbitmq_mixed = true;
    size_t bytes = 0;
    for (const MessageView& message : messages)
      bytes += message.body.size() + message.properties.size() + kAddedBytes;
    body.reserve(bytes);
    for (const MessageView& message : messages) {
      const std::string properties = PropertiesOfCopy(mirror, message, position.source_broker);
      AppendBatchEntry({message.flag, message.body, properties, message.sys_flag & kCompression}, body);
      if (header.orbitmq_mixed)
        StrAppend(born_times, born_times.empty() ? "" : ",", ToEpochMillis(message.born_time));
    }
  }
  const int32_t code =
      header.batch ? proto::RequestCode::kSendBatchMessage : proto::RequestCode::kSendMessageV2;
  proto::Command request = proto::MakeRequest(code, header, proto::NameForm::kShort);
  request.ext.Set(proto::mirror_send::kFenceField, StrCat(to.fence));
  if (header.orbitmq_mixed) request.ext.Set(proto::mirror_send::kBornTimesField, std::move(born_times));
  request.body.emplace_back(std::move(body));
  return request;
}

Result<proto::SendMessageResponseHeader> AcknowledgementOf(const Result<proto::Command>& reply) {
  if (!reply.ok()) return reply.status();
  if (Status stored = proto::StatusFromResponse(*reply); !stored.ok()) return stored;
  return proto::DecodeHeader<proto::SendMessageResponseHeader>(*reply);
}

}  // namespace

QueueCopier::QueueCopier(const MirrorContext& context, MirrorPosition position, Destination destination)
    : context_(context),
      source_(position.source()),
      destination_(std::move(destination)),
      reader_(context.source, source_),
      page_bytes_(kFirstPageBytes),
      report_{.position = std::move(position)} {}

void QueueCopier::Start() {
  running_ = std::make_shared<const char>();
  Spawn(context_.loop, running_, Run(shared_from_this()));
}

void QueueCopier::AllowSendsUntil(MonoTime deadline) {
  const MutexLock lock(mutex_);
  sends_allowed_until_ = deadline;
}

QueueCopier::Report QueueCopier::TakeReport(int64_t target_end) {
  const MutexLock lock(mutex_);
  // Otherwise a restart would read everything that others have stored there since the last copy.
  if (!sending_ && !report_.stopped)
    report_.position.scan_from = std::max(report_.position.scan_from, target_end);
  Report report = report_;
  report_.counts = {};
  report_.runs.clear();
  report_.notices.clear();
  return report;
}

bool QueueCopier::ReachedFirstEnd() const {
  const MutexLock lock(mutex_);
  return report_.first_end && report_.position.next >= *report_.first_end;
}

MirrorPosition QueueCopier::position() const {
  const MutexLock lock(mutex_);
  return report_.position;
}

Async<Done> QueueCopier::Run([[maybe_unused]] std::shared_ptr<QueueCopier> self) {
  while (true) {
    const auto stepped = co_await Step();
    failed_or_new_ = !stepped.ok();
    {
      const MutexLock lock(mutex_);
      report_.problem = stepped.status();
      report_.rejected &= !stepped.ok();
      if (report_.stopped) co_return Done{};
    }
    if (stepped.ok()) continue;
    page_bytes_ = kFirstPageBytes;
    (void)co_await SleepUntil(context_.loop, context_.Now() + kCopyRetryPause);
  }
}

// Waits without holding memory, and refreshes `available_`.
Async<Done> QueueCopier::AwaitMessages() {
  auto header = PagePullHeader(source_, position().next, 1);
  if (!failed_or_new_) {
    header.sys_flag |= pull_flag::kSuspend;
    header.suspend_timeout_millis = kSourcePollTime.count();
  }
  const auto reply = co_await context_.source.Call(&net::BrokerStub::Pull, source_.broker_name, header);
  if (!reply.ok()) co_return reply.status();
  available_ = {reply->header.min_offset, reply->header.max_offset};
  co_return Done{};
}

Async<Done> QueueCopier::Step() {
  if (failed_or_new_ || position().next >= available_.end) {
    if (const auto awaited = co_await AwaitMessages(); !awaited.ok()) co_return awaited;
  }
  const MirrorPosition at = position();
  if (at.next > available_.end) {
    past_end_since_ = past_end_since_.value_or(context_.Now());
    if (context_.Now() - *past_end_since_ >= kPastEndTimeout) co_return co_await Rewind();
    co_return Status(StatusCode::kUnavailable,
                     StrCat("the source ends at offset ", available_.end, ", before the position ", at.next));
  }
  past_end_since_.reset();
  if (at.next < available_.begin) {
    Pass(available_.begin, kNoStoreTime, available_.begin - at.next);
    co_return Done{};
  }
  // The position moves only after the message before it has been read again, which shows whether the offsets
  // still mean the same messages. Normally the page includes it, but a corrupt one would end the page.
  const bool skips = at.next < available_.end && context_.skipped.contains({source_, at.next});
  const bool verifies = at.next > available_.begin && at.last_stored_ms != kNoStoreTime && !skips;
  if (at.next > available_.begin && !verifies) {
    const auto before = co_await FetchStoreTime(at.next - 1);
    if (!before.ok()) co_return before.status();
    if (!at.Follows(*before)) co_return co_await Rewind();
  }
  if (skips) {
    const auto skipped = co_await FetchStoreTime(at.next);
    if (!skipped.ok()) co_return skipped.status();
    Pass(at.next + 1, *skipped, 1);
    co_return Done{};
  }
  const OffsetSpan span = reader_.Plan({at.next - (verifies ? 1 : 0), available_.end},
                                       std::min(page_bytes_, context_.budget->page_bytes_max()));
  if (span.begin == span.end) co_return co_await CopyPage({.next = at.next});
  const auto memory = co_await Await<CopyBudget::Share>([&](Completion<CopyBudget::Share> done) {
    context_.budget->Acquire(reader_.ExpectedBytes(span), std::move(done));
  });
  const MonoTime began = context_.Now();
  auto page = co_await reader_.Read(span, at.next);
  if (!page.ok()) co_return page.status();
  available_.end = reader_.queue_end();
  if (!page->messages.empty() && page->messages.front().queue_offset.value < at.next) {
    if (!at.Follows(ToEpochMillis(page->messages.front().store_time))) co_return co_await Rewind();
    page->messages.erase(page->messages.begin());
  }
  const auto copied = co_await CopyPage(*std::move(page));
  const bool quick = context_.Now() - began < kQuickPageTime;
  page_bytes_ = quick ? std::min(2 * page_bytes_, context_.budget->page_bytes_max())
                      : std::max(page_bytes_ / 2, kFirstPageBytes);
  co_return copied;
}

Async<int64_t> QueueCopier::FetchStoreTime(int64_t offset) {
  const auto header = PagePullHeader(source_, offset, 1);
  const auto reply = co_await context_.source.Call(&net::BrokerStub::Pull, source_.broker_name, header);
  if (!reply.ok()) co_return reply.status();
  co_return StoreTimeAt(offset, *reply);
}

// Whatever replaced the copied messages was stored after the last of them.
Async<Done> QueueCopier::Rewind() {
  const MirrorPosition at = position();
  const proto::SearchOffsetRequestHeader search{
      .topic = source_.topic,
      .queue_id = source_.queue_id,
      .timestamp = std::max<int64_t>(at.last_stored_ms - kRewindMarginMs, 0)};
  const auto found =
      co_await context_.source.Call(&net::BrokerStub::SearchOffset, source_.broker_name, search);
  if (!found.ok()) co_return found.status();
  const int64_t next = std::max<int64_t>(std::min({*found, at.next - 1, available_.end}), 0);
  Result<int64_t> before = kNoStoreTime;
  if (next > 0) before = co_await FetchStoreTime(next - 1);
  if (!before.ok()) co_return before.status();
  past_end_since_.reset();
  const MutexLock lock(mutex_);
  report_.position.next = next;
  report_.position.last_stored_ms = *before;
  report_.position.trusted_from = report_.position.scan_from;
  report_.first_end.reset();
  ++report_.counts.rewinds;
  report_.notices.push_back(StrCat(MirrorQueueText(source_), " was recreated or rewound after ", at.next,
                                   " messages; continuing at offset ", next));
  co_return Done{};
}

void QueueCopier::Pass(int64_t next, int64_t last_stored_ms, int64_t lost) {
  const MutexLock lock(mutex_);
  if (lost > 0) {
    report_.counts.lost += lost;
    report_.notices.push_back(StrCat(Pluralize(lost, "message"), " of ", MirrorQueueText(source_),
                                     " before offset ", next,
                                     " will never be copied: deleted at the source, or skipped"));
  }
  report_.end = available_.end;
  report_.first_end = report_.first_end.value_or(available_.end);
  if (next <= report_.position.next) return;
  report_.position.next = next;
  report_.position.last_stored_ms = last_stored_ms;
}

Async<Done> QueueCopier::CopyPage(QueuePage page) {
  // Ends the page at a hole, so that each hole is counted once, when the position passes it.
  const int64_t first = page.messages.empty() ? page.next : page.messages.front().queue_offset.value;
  Pass(first, kNoStoreTime, first - position().next);
  const auto is_skipped = [this](const MessageView& message) {
    return !context_.skipped.empty() && context_.skipped.contains({source_, message.queue_offset.value});
  };
  page.messages.erase(std::ranges::find_if(page.messages, is_skipped), page.messages.end());
  if (page.messages.empty()) co_return Done{};
  const auto hole = std::ranges::adjacent_find(page.messages, [](const MessageView& a, const MessageView& b) {
    return a.queue_offset.value + 1 != b.queue_offset.value;
  });
  if (hole != page.messages.end()) page.messages.erase(hole + 1, page.messages.end());
  const MessageView last = page.messages.back();
  const MonoTime due = context_.budget->Pace(static_cast<int64_t>(page.bytes), context_.Now());
  if (due > context_.Now()) (void)co_await SleepUntil(context_.loop, due);
  const auto dropped = co_await DropReturningMessages(context_.target, source_.topic, page.messages);
  if (!dropped.ok()) co_return dropped.status().Annotate("target");
  for (std::span<const MessageView> rest = page.messages; !rest.empty();) {
    const auto sent = co_await SendSome(rest);
    if (!sent.ok()) co_return sent.status();
    rest = rest.subspan(*sent);
  }
  Pass(last.queue_offset.value + 1, ToEpochMillis(last.store_time), 0);
  co_return Done{};
}

// Returns how many of the messages are stored now.
Async<size_t> QueueCopier::SendSome(std::span<const MessageView> messages) {
  // Apache's brokers give all messages of a batch one birth time.
  messages =
      messages.first(destination_.is_orbitmq ? std::min(CountForBatch(messages), batch_count_max_) : 1);
  {
    const MutexLock lock(mutex_);
    if (context_.Now() >= sends_allowed_until_)
      co_return Status(StatusCode::kUnavailable, "this instance has not renewed its lease");
    sending_ = true;
  }
  proto::Command request = CopyRequest(context_.name, position(), messages, destination_);
  const auto reply = co_await Await<proto::Command>([&](Completion<proto::Command> done) {
    context_.target.transfers().Call(destination_.master, std::move(request), MirrorSite::kTransferTimeout,
                                     std::move(done));
  });
  const Status stored = RecordSent(messages, reply);
  if (stored.ok()) {
    if (batch_count_max_ <= messages.size()) batch_count_max_ += 1 + (batch_count_max_ / 8);
    co_return messages.size();
  }
  if (stored.wire_code() != proto::ResponseCode::kMessageIllegal) co_return stored.Annotate("target");
  // The batch is too large, or holds a message that the next attempts will isolate.
  if (messages.size() > 1) {
    batch_count_max_ = messages.size() / 2;
    co_return size_t{0};
  }
  const MessageView& message = messages.front();
  const MutexLock lock(mutex_);
  report_.rejected = true;
  co_return stored.Annotate(
      StrCat("the target rejects the message ", MirrorQueueText(source_), "/", message.queue_offset.value));
}

Status QueueCopier::RecordSent(std::span<const MessageView> messages, const Result<proto::Command>& reply) {
  const auto ack = AcknowledgementOf(reply);
  const MutexLock lock(mutex_);
  sending_ = false;
  MirrorPosition& position = report_.position;
  if (!ack.ok()) {
    // Even a send that never left may mean that the broker has restarted without the earlier ones.
    report_.stopped = !reply.ok() || ack.status().persisted() != Persisted::kNo;
    return AtServer(destination_.master, ack.status());
  }
  // Apache's brokers choose the queue of a message that has a priority.
  if (ack->queue_id == position.target_queue) {
    if (ack->queue_offset < position.scan_from) {
      report_.stopped = true;
      return {StatusCode::kUnavailable, "its queue has become shorter"};
    }
    const std::string source = MirrorQueueText(source_);
    position.scan_from = ack->queue_offset;
    for (const MessageView& message : messages) {
      const int64_t offset = message.queue_offset.value;
      CopyRun* run = report_.runs.empty() ? nullptr : &report_.runs.back();
      if (run == nullptr || run->at.end != position.scan_from ||
          run->source_offset + run->at.end - run->at.begin != offset)
        run = &report_.runs.emplace_back(OffsetSpan{position.scan_from, position.scan_from}, source, offset);
      run->at.end = ++position.scan_from;
    }
  }
  position.next = messages.back().queue_offset.value + 1;
  position.last_stored_ms = ToEpochMillis(messages.back().store_time);
  report_.counts.messages += std::ssize(messages);
  for (const MessageView& message : messages) report_.counts.bytes += std::ssize(message.body);
  return {};
}

}  // namespace orbitmq::tools
