// SPDX-License-Identifier: Apache-2.0
// Lists and resolves the messages that consumers cannot see yet: timers and open transactions.
#include <algorithm>
#include <map>

#include "common/base/strings.h"
#include "tools/admin/actions/timer_recall.h"
#include "tools/admin/actions/transactions.h"
#include "tools/admin/query/messages/pending_timers.h"
#include "tools/console/api/paging.h"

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
  return PageOf(call.parameters(), rows);
}

ApiResult GetTimers(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const auto list =
      ListPendingTimers(call.cluster(), {parameters.Text("topic"), parameters.Integer("from").value_or(0),
                                         static_cast<size_t>(parameters.Integer("limit").value_or(50))});
  if (!list.ok()) return list.status();
  const auto to_json = [](const PendingTimerList::Entry& entry) {
    Json::Members members = ToJson(entry);
    members.emplace_back("commitLogOffset", entry.timer.commit_log_offset);
    return Json::Object(members);
  };
  return Json::Members{{"items", Json::ArrayOf(list->entries, to_json)}, {"more", list->truncated}};
}

ApiResult RecallPendingTimer(ApiCall& call) {
  const std::string topic = call.parameters().Text("topic");
  call.Describe(StrCat("recall a message in topic ", topic, ", cancelling its delivery"));
  call.AddCommand("recallMessage", {{"topic", topic}, {"handle", call.Given("handle")}});
  if (Status recalled = RecallTimer(call.cluster(), topic, call.parameters().Text("handle")); !recalled.ok())
    return recalled;
  return Json::Members();
}

ApiResult GetTransactions(ApiCall& call) {
  std::vector<Row> rows;
  const proto::OpenTransactionsRequestHeader filter{.producer_group =
                                                        call.parameters().Text("producerGroup")};
  const Status queried = ForEachMaster(
      call.cluster(),
      [&](const Endpoint& master) { return ListOpenTransactions(call.cluster(), master, filter); },
      [&](const Endpoint& master, const proto::OpenTransactionList& list) {
        for (const proto::OpenTransactionEntry& open : list.transactions)
          rows.emplace_back(ToJson(master, open)).emplace_back("commitLogOffset", open.commit_log_offset);
        if (list.count > std::ssize(list.transactions)) {
          call.report().Warn(StrCat(master.ToString(), " has ", list.count,
                                    " open transactions; showing the ", list.transactions.size(), " oldest"));
        }
      });
  if (!queried.ok()) return queried;
  return PageOf(call.parameters(), rows);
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
           {IntParameter("from"), IntParameter("limit", 1, 1000)},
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
