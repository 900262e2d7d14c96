// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/page_reader.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

using PullReplies = std::vector<Result<net::PullReply>>;

// Completes with the replies in order. The completions of one client all run on its loop.
void PullRanges(net::RpcClient& rpc, const ServedQueue& from, OffsetSpan span, int64_t step,
                Completion<PullReplies> done) {
  struct Gathering {
    PullReplies replies;
    size_t missing;
    Completion<PullReplies> done;
  };
  const auto count = static_cast<size_t>((span.end - span.begin + step - 1) / step);
  const auto all = std::make_shared<Gathering>(PullReplies(count, net::PullReply{}), count, std::move(done));
  for (size_t i = 0; i < count; ++i) {
    const int64_t begin = span.begin + (static_cast<int64_t>(i) * step);
    net::BrokerStub(rpc).Pull(from.broker,
                              PagePullHeader(from.queue, begin, std::min(step, span.end - begin)),
                              MirrorSite::kTransferTimeout, [all, i](Result<net::PullReply> reply) {
                                all->replies[i] = std::move(reply);
                                if (--all->missing == 0) all->done(std::move(all->replies));
                              });
  }
}

}  // namespace

OffsetSpan PageReader::Plan(OffsetSpan available, int64_t bytes) const {
  constexpr int64_t kPullsMax = 64;
  constexpr int64_t kMessagesMax = 8192;  // Those of one mixed batch.
  const int64_t count =
      std::clamp<int64_t>(bytes / mean_bytes_, 2, std::min(kMessagesMax, kPullsMax * pull_count_));
  return {available.begin, std::min(available.end, available.begin + count)};
}

Async<QueuePage> PageReader::Read(OffsetSpan span, int64_t wanted) {
  constexpr int64_t kPullCountMax = 1024;
  constexpr int64_t kPullBytes = 224 * 1024;  // Below the brokers' limit, because sizes vary.
  const auto from = site_.Serve(queue_);
  if (!from.ok()) co_return from.status();
  const int64_t step = std::clamp<int64_t>(kPullBytes / mean_bytes_, 1, pull_count_);
  const auto replies = co_await Await<PullReplies>([&](Completion<PullReplies> done) {
    PullRanges(site_.transfers(), *from, span, step, std::move(done));
  });
  if (!replies.ok()) co_return replies.status();
  QueuePage page{.next = span.begin};
  Status failure;
  int64_t begin = span.begin;
  for (const Result<net::PullReply>& reply : *replies) {
    failure = reply.ok() ? ExtendPage(page, *reply) : reply.status();
    if (!failure.ok()) break;
    queue_end_ = reply->header.max_offset;
    // What follows a short reply is useless.
    if (page.next < std::min(begin + step, span.end)) {
      if (page.next > begin) pull_count_ = page.next - begin;
      if (page.next == begin) failure = {StatusCode::kUnavailable, "the broker does not serve it"};
      break;
    }
    begin += step;
  }
  // A broker that reads from its disk returns fewer messages, so try more again from time to time.
  if (page.next >= span.end && replies->size() > 1)
    pull_count_ = std::min(kPullCountMax, pull_count_ + 1 + (pull_count_ / 4));
  if (!page.messages.empty()) mean_bytes_ = static_cast<int64_t>(page.bytes / page.messages.size());
  if (!failure.ok() && page.next <= wanted)
    co_return AtServer(from->broker, failure).Annotate(StrCat("cannot read offset ", page.next));
  co_return page;
}

}  // namespace orbitmq::tools
