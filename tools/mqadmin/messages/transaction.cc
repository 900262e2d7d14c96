// SPDX-License-Identifier: Apache-2.0
// Commands (OrbitMQ extensions) that list open transactions, resolve one manually, and reopen a discarded
// one.

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "tools/admin/actions/transactions.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kTransactionFormat[] = "%-22s %-32s %-24s %-20s %-10s %-7s %-14s %s%n";
constexpr TableFormat kOpen = {
    "transactions", kTransactionFormat, kTransactionFormat,
    "#Broker|#Message Id|#Topic|#Producer Group|#Age (s)|#Checks|#Last Response|#Keys"};

Status RunTransactions(Session& session) {
  const auto brokers = session.TargetsOrAll("brokerAddr", "clusterName");
  if (!brokers.ok()) return brokers.status();
  const proto::OpenTransactionsRequestHeader chosen{.producer_group = session.args().Text("producerGroup")};
  session.out().TableHeader(kOpen);
  for (const Endpoint& broker : *brokers) {
    const auto list = ListOpenTransactions(session.cluster(), broker, chosen);
    if (!list.ok()) {
      session.ReportServerFailure(list.status());
      continue;
    }
    for (const proto::OpenTransactionEntry& open : list->transactions) {
      session.out().Row(
          kOpen,
          {broker.ToString(), open.msg_id, Cell::Truncated(open.topic, 24), Cell::Truncated(open.group, 20),
           open.age_ms / 1000, open.check_count, open.last_check, open.keys},
          ToJson(broker, open));
    }
    if (const auto shown = static_cast<int64_t>(list->transactions.size()); list->count > shown) {
      session.ReportIncomplete(StrCat(broker.ToString(), " has ", list->count,
                                      " matching transactions; showing the ", shown, " oldest"));
    }
  }
  return {};
}

Status RunEndTransaction(Session& session) {
  const auto broker = session.Address("brokerAddr");
  if (!broker.ok()) return broker.status();
  const std::string id = session.args().Text("msgId");
  const auto open = FindOpenTransaction(session.cluster(), *broker, id);
  if (!open.ok()) return open.status();
  const bool commit = session.args().Text("method") == "commit";
  const TransactionType outcome = commit ? TransactionType::kCommit : TransactionType::kRollback;
  const std::string what = DescribeTransactionEnd(*open, outcome);
  if (Status confirmed =
          session.Confirm(StrCat(what, ", regardless of the outcome in producer group ", open->group));
      !confirmed.ok()) {
    return confirmed;
  }
  const Status ended = EndOpenTransaction(session.cluster(), *broker, *open, outcome);
  if (ended.ok()) session.ReportSuccess(StrCat(commit ? "committed " : "rolled back ", id));
  return ended;
}

Status RunResumeTransaction(Session& session) {
  const auto broker = session.Address("brokerAddr");
  if (!broker.ok()) return broker.status();
  const std::string id = session.args().Text("msgId");
  const Status resumed = ReopenTransaction(session.cluster(), *broker, id);
  if (resumed.ok()) session.ReportSuccess(StrCat("reopened ", id));
  return resumed;
}

constexpr CliOption kTransactions[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of the target broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "target all masters of this cluster (default: all clusters)"},
    {"g", "producerGroup", ValueKind::kText, Need::kOptional,
     "show only the transactions of this producer group"}};
constexpr CliOption kEndTransaction[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kRequired,
     "address of the broker that holds the transaction"},
    {"i", "msgId", ValueKind::kText, Need::kRequired, "message id, as shown by 'mqadmin transactions'"},
    {"m", "method", ValueKind::kChoice, Need::kRequired, "outcome of the transaction", "commit|rollback"}};
constexpr CliOption kResumeTransaction[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kRequired,
     "address of the broker that discarded the transaction"},
    {"i", "msgId", ValueKind::kText, Need::kRequired,
     "message id, as shown by 'mqadmin printMsg -t TRANS_CHECK_MAX_TIME_TOPIC'"}};

constexpr CommandSpec kTransactionCommands[] = {
    {"transactions", "Messages", "List each broker's open transactions, oldest first", kTransactions,
     "mqadmin transactions -c DefaultCluster", ServerRequirement::kNameServer, RunTransactions},
    {"endTransaction", "Messages", "Commit or roll back a transaction on behalf of its producer",
     kEndTransaction,
     "mqadmin endTransaction -b 10.0.0.1:10911 -i 0A0000010ED118B4AAC2534F2A1D0001 -m commit --yes",
     ServerRequirement::kNameServerOptional, RunEndTransaction},
    {"resumeTransaction", "Messages", "Reopen a transaction that the broker has discarded",
     kResumeTransaction, "mqadmin resumeTransaction -b 10.0.0.1:10911 -i 0A0000010ED118B4AAC2534F2A1D0001",
     ServerRequirement::kNameServerOptional, RunResumeTransaction},
};

}  // namespace

std::span<const CommandSpec> TransactionCommands() { return kTransactionCommands; }

}  // namespace orbitmq::tools
