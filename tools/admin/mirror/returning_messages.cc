// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/returning_messages.h"

#include <map>
#include <string_view>
#include <tuple>
#include <utility>

#include "tools/admin/mirror/copy_format.h"

namespace orbitmq::tools {
namespace {

Async<bool> HasOriginal(MirrorSite& site, const std::string& topic, MirrorHop hop) {
  const MessageQueue queue{topic, std::string(hop.broker_name), hop.queue_id};
  if (site.MasterOf(queue.broker_name).status().code() == StatusCode::kNotFound) co_return false;
  const auto end =
      co_await site.Call(&net::BrokerStub::GetMaxOffset, queue.broker_name, topic, queue.queue_id);
  if (!end.ok()) co_return end.status();
  if (hop.offset >= *end) co_return false;
  const auto reply =
      co_await site.Call(&net::BrokerStub::Pull, queue.broker_name, PagePullHeader(queue, hop.offset, 1));
  if (!reply.ok()) co_return reply.status();
  QueuePage page{.next = hop.offset};
  if (Status added = ExtendPage(page, *reply); !added.ok()) co_return added;
  if (!page.messages.empty()) co_return ToEpochMillis(page.messages.front().store_time) == hop.stored_ms;
  // The original has expired. Only the site that a mirror has read from has an offset of that mirror's group.
  const auto query = CommittedOffsetQuery(MirrorObjectName(hop.mirror), queue);
  const auto committed = co_await site.Call(&net::BrokerStub::QueryConsumerOffset, queue.broker_name, query);
  if (!committed.ok()) co_return committed.status();
  co_return committed->value_or(0) > hop.offset;
}

// The hops from one queue, in ascending order, each with the index of its message.
using HopRun = std::vector<std::pair<MirrorHop, size_t>>;

std::vector<HopRun> HopRunsOf(const std::vector<MessageView>& messages) {
  std::vector<HopRun> runs;
  std::map<std::tuple<std::string_view, std::string_view, int32_t>, size_t> open_runs;
  for (size_t i = 0; i < messages.size(); ++i) {
    for (const MirrorHop& hop : HopsOf(messages[i])) {
      const auto [open, is_new] = open_runs.try_emplace({hop.mirror, hop.broker_name, hop.queue_id});
      if (is_new || runs[open->second].back().first.offset >= hop.offset) {
        open->second = runs.size();
        runs.emplace_back();
      }
      runs[open->second].emplace_back(hop, i);
    }
  }
  return runs;
}

// A store loses only the end of a queue, so it has a prefix of the run: nearly always all of it, or nothing.
Async<size_t> CountOriginals(MirrorSite& site, const std::string& topic, const HopRun& run) {
  size_t present = 0;
  size_t absent_from = run.size();
  for (size_t probe = run.size() - 1; present < absent_from;) {
    const auto has = co_await HasOriginal(site, topic, run[probe].first);
    if (!has.ok()) co_return has.status();
    if (*has) {
      present = probe + 1;
    } else {
      absent_from = probe;
    }
    probe = present == 0 ? 0 : (present + absent_from) / 2;
  }
  co_return present;
}

}  // namespace

Async<Done> DropReturningMessages(MirrorSite& target, const std::string& topic,
                                  std::vector<MessageView>& messages) {
  const std::vector<HopRun> runs = HopRunsOf(messages);
  if (runs.empty()) co_return Done{};
  std::vector<bool> returning(messages.size());
  for (const HopRun& run : runs) {
    const auto count = co_await CountOriginals(target, topic, run);
    if (!count.ok()) co_return count.status();
    for (size_t i = 0; i < *count; ++i) returning[run[i].second] = true;
  }
  size_t kept = 0;
  for (size_t i = 0; i < messages.size(); ++i) {
    if (!returning[i]) messages[kept++] = messages[i];
  }
  messages.resize(kept);
  co_return Done{};
}

}  // namespace orbitmq::tools
