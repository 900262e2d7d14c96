// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/messages/pending_timers.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/stub_call.h"
#include "tools/admin/query/messages/message_view.h"

namespace orbitmq::tools {

Result<proto::PendingTimerPage> FetchTimerPage(Cluster& cluster, const Endpoint& master,
                                               const proto::PendingTimersRequestHeader& header) {
  client::BlockingWait<proto::PendingTimerPage> wait;
  net::Invoke(cluster.admin().rpc(), master,
              proto::MakeRequest(proto::RequestCode::kGetPendingTimers, header), cluster.admin().timeout(),
              wait.done());
  auto page = wait.Wait();
  if (page.ok()) return page;
  const bool unsupported = page.status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported;
  return page.status().Annotate(
      StrCat(master.ToString(), unsupported ? ": only OrbitMQ brokers can list timer messages" : ""));
}

Status ForEachTimerPage(Cluster& cluster, const Endpoint& master, proto::PendingTimersRequestHeader header,
                        const std::function<bool(const proto::PendingTimerPage&)>& visit) {
  while (!cluster.observer().Interrupted()) {
    const auto page = FetchTimerPage(cluster, master, header);
    if (!page.ok()) return page.status();
    if (!visit(*page) || !page->more) return {};
    if (std::pair(page->next_ms, page->next_offset) <= std::pair(header.from_ms, header.from_offset)) {
      return {StatusCode::kCorrupt, StrCat(master.ToString(), ": the pages of timers do not advance")};
    }
    header.from_ms = page->next_ms;
    header.from_offset = page->next_offset;
  }
  return {StatusCode::kCancelled, "interrupted"};
}

Result<PendingTimerList> ListPendingTimers(Cluster& cluster, const PendingTimerQuery& query) {
  const auto route = cluster.Route(query.topic);
  if (!route.ok()) return route.status();
  PendingTimerList list;
  for (const proto::BrokerData& broker : route->broker_datas) {
    const size_t before = list.entries.size();
    const auto add = [&](const proto::PendingTimerPage& page) {
      for (const proto::PendingTimer& timer : page.timers)
        list.entries.push_back({broker.broker_name, timer});
      cluster.observer().ReportProgress(StrCat("found ", list.entries.size(), " timer messages"));
      return list.entries.size() - before <= query.count_max;
    };
    const auto& [due_ms, from_broker, offset] = query.from;
    const proto::PendingTimersRequestHeader start{
        .topic = query.topic,
        .from_ms = broker.broker_name < from_broker ? due_ms + 1 : due_ms,
        .from_offset = broker.broker_name == from_broker ? offset : 0};
    const auto master = MasterAddress(broker);
    const Status listed =
        master ? ForEachTimerPage(cluster, *master, start, add)
               : Status(StatusCode::kUnavailable, StrCat(broker.broker_name, " has no master"));
    if (cluster.observer().Interrupted()) return Status(StatusCode::kCancelled, "interrupted");
    if (!listed.ok()) cluster.observer().ReportServerFailure(listed);
  }
  std::ranges::stable_sort(list.entries, {},
                           [](const auto& entry) { return std::tie(entry.timer.due_ms, entry.broker_name); });
  if (list.entries.size() > query.count_max) {
    const auto& [broker_name, timer] = list.entries[query.count_max];
    list.next = {timer.due_ms, broker_name, timer.queue_offset};
    list.entries.resize(query.count_max);
  }
  return list;
}

DelayedCount CountDelayedMessages(Cluster& cluster, const Endpoint& broker, const proto::KVTable& runtime,
                                  const std::string& topic, int64_t scanned_max) {
  int64_t left = scanned_max;
  int64_t count = 0;
  for (const auto& [name, value] : runtime.table) {
    constexpr std::string_view kLevel = "scheduleMessageOffset_";  // Its value is "next,end".
    if (!name.starts_with(kLevel)) continue;
    const size_t comma = value.find(',');
    const auto level = ParseInt<int32_t>(name.substr(kLevel.size()));
    const auto next = ParseInt<int64_t>(value.substr(0, comma));
    const auto end = ParseInt<int64_t>(comma == std::string::npos ? "" : value.substr(comma + 1));
    if (!level || !next || !end) continue;
    const MessageQueue queue{std::string(names::kScheduleTopic), "", *level - 1};
    for (int64_t offset = *next; offset < *end;) {
      if (left <= 0) return {.count = count, .capped = true};
      const auto pulled = PullOnce(cluster, broker, {.queue = queue, .offset = offset});
      if (!pulled.ok()) return {count, pulled.status()};
      if (pulled->status != net::PullStatus::kFound) break;
      const auto messages = DecodePulled(*pulled, "");
      if (!messages.ok() || messages->empty()) break;
      for (const ShownMessage& message : *messages) {
        if (message.Property(property::kRealTopic, "") == topic) ++count;
      }
      left -= static_cast<int64_t>(messages->size());
      offset = messages->back().view.queue_offset.value + 1;
    }
  }
  return {count};
}

Json::Members ToJson(const PendingTimerList::Entry& entry) {
  return {{"dueMs", entry.timer.due_ms}, {"brokerName", entry.broker_name},
          {"msgId", entry.timer.msg_id}, {"tag", entry.timer.tags},
          {"keys", entry.timer.keys},    {"recallHandle", entry.timer.recall_handle}};
}

}  // namespace orbitmq::tools
