// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/transactions.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/messages/message_view.h"

namespace orbitmq::tools {
namespace {

Result<ShownMessage> FindDiscarded(Cluster& cluster, const Endpoint& broker, const std::string& id) {
  proto::QueryMessageRequestHeader query;
  query.topic = names::kTransCheckMaxTimeTopic;
  query.key = id;
  query.max_num = 32;
  query.end_timestamp = INT64_MAX;
  query.unique_key_query = true;
  const auto records = cluster.admin().Call(&net::AdminStub::QueryMessages, broker, query);
  if (!records.ok() && records.status().wire_code() != proto::ResponseCode::kQueryNotFound)
    return records.status();
  auto messages = DecodeMessages(records.ok() ? records->partial().view() : "", {});
  if (!messages.ok()) return messages.status();
  std::erase_if(*messages, [&id](const ShownMessage& message) { return message.UniqueKey() != id; });
  if (!messages->empty()) return std::move(messages->back());
  if (records.ok() && !records->complete()) return records->why_incomplete().Annotate(broker.ToString());
  return Status(
      StatusCode::kNotFound,
      StrCat(
          broker.ToString(), " has no discarded transaction ", Printable(id),
          ", or its key index is disabled (messageIndexEnable); to list the MSGIDs, run mqadmin printMsg -t ",
          ShellWord(query.topic)));
}

}  // namespace

Result<proto::OpenTransactionList> ListOpenTransactions(Cluster& cluster, const Endpoint& broker,
                                                        const proto::OpenTransactionsRequestHeader& filter) {
  auto list = cluster.admin().Call(&net::AdminStub::GetOpenTransactions, broker, filter);
  if (list.status().wire_code() != proto::ResponseCode::kRequestCodeNotSupported) return list;
  return list.status().Annotate("only OrbitMQ brokers can list open transactions");
}

Result<proto::OpenTransactionEntry> FindOpenTransaction(Cluster& cluster, const Endpoint& broker,
                                                        const std::string& id) {
  const auto list = ListOpenTransactions(cluster, broker, {.msg_id = id});
  if (!list.ok()) return list.status();
  const auto open = std::ranges::find(list->transactions, id, &proto::OpenTransactionEntry::msg_id);
  if (open == list->transactions.end()) {
    return Status{
        StatusCode::kNotFound,
        StrCat(broker.ToString(), " has no open transaction ", Printable(id),
               "; list them with mqadmin transactions, or reopen a discarded one with resumeTransaction")};
  }
  return *open;
}

std::string DescribeTransactionEnd(const proto::OpenTransactionEntry& open, TransactionType outcome) {
  return StrCat(outcome == TransactionType::kCommit ? "commit" : "roll back", " message ", open.msg_id,
                " in topic ", open.topic);
}

Status EndOpenTransaction(Cluster& cluster, const Endpoint& broker, const proto::OpenTransactionEntry& open,
                          TransactionType outcome) {
  proto::EndTransactionRequestHeader header;
  header.topic = open.topic;
  header.producer_group = open.group;
  header.tran_state_table_offset = open.queue_offset;
  header.commit_log_offset = open.commit_log_offset;
  header.commit_or_rollback = static_cast<int32_t>(outcome);
  header.msg_id = header.transaction_id = open.msg_id;
  return cluster
      .Change(DescribeTransactionEnd(open, outcome), &net::AdminStub::EndTransaction, broker, header)
      .status();
}

Status ReopenTransaction(Cluster& cluster, const Endpoint& broker, const std::string& id) {
  const auto message = FindDiscarded(cluster, broker, id);
  if (!message.ok()) return message.status();
  proto::ResumeCheckHalfMessageRequestHeader header;
  header.topic = message->Property(property::kRealTopic, "");
  header.msg_id = message->OffsetId();
  const auto resumed = cluster.Change(StrCat("reopen transaction ", id, " in topic ", header.topic),
                                      &net::AdminStub::ResumeTransaction, broker, header);
  return resumed.status();
}

Json::Members ToJson(const Endpoint& broker, const proto::OpenTransactionEntry& open) {
  return {{"broker", broker.ToString()},     {"msgId", open.msg_id}, {"topic", open.topic},
          {"producerGroup", open.group},     {"ageMs", open.age_ms}, {"checks", open.check_count},
          {"lastResponse", open.last_check}, {"keys", open.keys},    {"storedMs", open.stored_ms}};
}

}  // namespace orbitmq::tools
