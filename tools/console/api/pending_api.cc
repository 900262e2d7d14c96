// SPDX-License-Identifier: Apache-2.0
// Lists and resolves the messages that consumers cannot see yet: timers and open transactions.
#include <algorithm>
#include <map>

#include "common/base/strings.h"
#include "tools/admin/actions/timer_recall.h"
#include "tools/admin/actions/transactions.h"
#include "tools/admin/query/messages/pending_timers.h"
#include "tools/console/api/paging.h"
#include "tools/console/http/limits.h"

namespace orbitmq::tools::console {
namespace {

// Calls visit(master, result) for each master whose query succeeds. Fails only if all of them fail.
template <class Query, class Visit>
Status ForEachMaster(Cluster& cluster, Query query, Visit visit) {
  const auto masters = cluster.AllMasters();
  if (!masters.ok()) return masters.status();
  for (const std::string& name : cluster.TakeGroupsWithoutMaster())
    cluster.observer().ReportIncomplete(StrCat("replica group ", name, " has no master"));
  std::vector<Status> failures;
  for (const Endpoint& master : *masters) {
    const auto result = query(master);
    if (result.ok()) {
      visit(master, *result);
    } else {
      failures.push_back(result.status());
    }
  }
  if (!failures.empty() && failures.size() == masters->size()) return failures.front();
  for (const Status& failure : failures) cluster.observer().ReportServerFailure(failure);
  return {};
}

ApiResult GetTimerCounts(ApiCall& call) {
  std::map<std::string, int64_t> pending;
  const Status queried = ForEachMaster(
      call.cluster(),
      [&](const Endpoint& master) { return call.admin().Call(&net::AdminStub::GetTimerMetrics, master); },
      [&](const Endpoint&, const proto::TimerMetricsSerializeWrapper& metrics) {
        for (const auto& [topic, metric] : metrics.timing_count) {
          if (metric.count > 0) pending[topic] += metric.count;
        }
      });
  if (!queried.ok()) return queried;
  std::vector<Row> rows;
  for (const auto& [topic, count] : pending) rows.push_back({{"topic", topic}, {"pending", count}});
  return PageOf(call.parameters(), rows, {"topic"});
}

ApiResult GetTimers(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  PendingTimerQuery query{parameters.Text("topic"),
                          {parameters.Integer("from").value_or(0)},
                          static_cast<size_t>(parameters.Integer("limit").value_or(50))};
  const auto from = CursorValues(parameters, 3);
  if (!from.ok()) return from.status();
  if (!from->empty()) {
    const auto due_ms = ParseInt<int64_t>((*from)[0]), offset = ParseInt<int64_t>((*from)[2]);
    if (due_ms.value_or(-1) < 0 || due_ms == INT64_MAX || offset.value_or(-1) < 0) return InvalidCursor();
    query.from = {*due_ms, (*from)[1], *offset};
  }
  const auto list = ListPendingTimers(call.cluster(), query);
  if (!list.ok()) return list.status();
  const auto to_json = [](const PendingTimerList::Entry& entry) {
    Json::Members members = ToJson(entry);
    members.emplace_back("commitLogOffset", entry.timer.commit_log_offset);
    return Json::Object(members);
  };
  const std::optional<TimerPosition>& next = list->next;
  const std::string cursor =
      next ? CursorOf({StrCat(next->due_ms), next->broker_name, StrCat(next->queue_offset)}) : "";
  return Json::Members{{"items", Json::ArrayOf(list->entries, to_json)},
                       {"more", next.has_value()},
                       {"cursor", NextCursor(call, cursor)}};
}

ApiResult RecallPendingTimer(ApiCall& call) {
  const std::string topic = call.parameters().Text("topic");
  call.Describe(StrCat("recall a message in topic ", topic, ", cancelling its delivery"));
  call.AddCommand("recallMessage", {{"topic", topic}, {"handle", call.Given("handle")}});
  if (Status recalled = RecallTimer(call.cluster(), topic, call.parameters().Text("handle")); !recalled.ok())
    return recalled;
  return Json::Members();
}

// A broker lists only so many at a time.
Result<proto::OpenTransactionList> OldestTransactions(Cluster& cluster, const Endpoint& master,
                                                      proto::OpenTransactionsRequestHeader filter) {
  auto all = ListOpenTransactions(cluster, master, filter);
  while (all.ok() && !all->transactions.empty() &&
         std::ssize(all->transactions) < std::min(all->count, limits::kConsoleTransactionsMax)) {
    filter.from_offset = all->transactions.back().queue_offset + 1;
    const auto next = ListOpenTransactions(cluster, master, filter);
    if (!next.ok()) return next;
    if (next->transactions.empty() || next->transactions.front().queue_offset < filter.from_offset) break;
    all->transactions.append_range(next->transactions);
  }
  return all;
}

Result<std::vector<Row>> LoadTransactions(ApiCall& call, const std::string& producer_group) {
  std::vector<Row> rows;
  const Status queried = ForEachMaster(
      call.cluster(),
      [&](const Endpoint& master) {
        return OldestTransactions(call.cluster(), master, {.producer_group = producer_group});
      },
      [&](const Endpoint& master, const proto::OpenTransactionList& list) {
        for (const proto::OpenTransactionEntry& open : list.transactions)
          rows.emplace_back(ToJson(master, open)).emplace_back("commitLogOffset", open.commit_log_offset);
        if (list.count > std::ssize(list.transactions)) {
          call.report().Warn(StrCat(master.ToString(), " has ", list.count,
                                    " open transactions; showing the ", list.transactions.size(), " oldest"));
        }
      });
  if (!queried.ok()) return queried;
  return rows;
}

ApiResult GetTransactions(ApiCall& call) {
  const std::string group = call.parameters().Text("producerGroup");
  const auto rows = call.workspace().Cached<std::vector<Row>>("transactions/" + group, call.report(),
                                                              [&] { return LoadTransactions(call, group); });
  if (!rows.ok()) return rows.status();
  Parameters parameters = call.parameters();
  // Ages grow between requests, so a cursor cannot hold one.
  if (parameters.Text("sort") == "ageMs") {
    parameters.Set("sort", "storedMs");
    parameters.Set("order", parameters.Text("order") == "desc" ? "asc" : "desc");
  }
  return PageOf(parameters, **rows, {"broker", "commitLogOffset"});
}

ApiResult EndTransaction(ApiCall& call) {
  const auto broker = call.RegisteredBroker();
  if (!broker.ok()) return broker.status();
  const auto open = FindOpenTransaction(call.cluster(), *broker, call.parameters().Text("id"));
  if (!open.ok()) return open.status();
  const bool commit = call.parameters().Text("outcome") == "commit";
  const TransactionType outcome = commit ? TransactionType::kCommit : TransactionType::kRollback;
  call.Describe(StrCat(DescribeTransactionEnd(*open, outcome),
                       ", regardless of the outcome in producer group ", open->group));
  call.AddCommand(
      "endTransaction",
      {{"brokerAddr", broker->ToString()}, {"msgId", open->msg_id}, {"method", call.Given("outcome")}});
  if (Status ended = EndOpenTransaction(call.cluster(), *broker, *open, outcome); !ended.ok()) return ended;
  return Json::Members();
}

}  // namespace

std::vector<Route> PendingRoutes() {
  using enum Route::Kind;
  return {{"GET", "/timers", kQuery, GetTimerCounts, ListParameters("topic|pending")},
          {"GET",
           "/topics/{topic}/timers",
           kQuery,
           GetTimers,
           {IntParameter("from"), TextParameter("cursor"), IntParameter("limit", 1, 1000)},
           "Listing timer messages"},
          {"POST",
           "/topics/{topic}/timers/recall",
           kChange,
           RecallPendingTimer,
           {Required(TextParameter("handle"))}},
          {"GET", "/transactions", kQuery, GetTransactions,
           ListParameters("ageMs|topic|producerGroup|checks", {TextParameter("producerGroup")}),
           "Listing open transactions"},
          {"POST",
           "/transactions/end",
           kChange,
           EndTransaction,
           {Required(TextParameter("broker")), Required(TextParameter("id")),
            Required(ChoiceParameter("outcome", "commit|rollback"))},
           "Ending a transaction"}};
}

}  // namespace orbitmq::tools::console
