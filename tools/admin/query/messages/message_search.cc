// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/messages/message_search.h"

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/cluster/archive_report.h"

namespace orbitmq::tools {
namespace {

// The index stores only hashes, so collisions must be filtered out.
bool HasKey(const ShownMessage& message, const KeyQuery& query) {
  if (message.view.topic != query.topic) return false;
  if (query.unique) return message.UniqueKey() == query.key;
  if (query.type == "T") return message.Property(property::kTags, "") == query.key;
  const std::string keys = message.Property(property::kKeys, "");
  for (const std::string_view key : Split(keys, property::kKeySeparator)) {
    if (key == query.key) return true;
  }
  return false;
}

}  // namespace

Result<Capped<std::vector<ShownMessage>>> FindByKey(Cluster& cluster, const KeyQuery& query) {
  const auto route = cluster.Route(query.cluster.empty() ? query.topic : query.cluster);
  if (!route.ok()) return route.status();
  std::vector<Endpoint> brokers;
  std::vector<std::string> names;
  for (const proto::BrokerData& broker : route->broker_datas) {
    auto address = SelectAddress(broker);
    if (!address) continue;
    brokers.push_back(*std::move(address));
    names.push_back(broker.broker_name);
  }
  proto::QueryMessageRequestHeader header;
  header.topic = query.topic;
  header.key = query.key;
  header.max_num = query.count;
  header.begin_timestamp = query.begin;
  header.end_timestamp = query.end;
  if (query.type != "K") header.index_type = query.type;
  if (query.unique) header.unique_key_query = true;
  std::vector<ShownMessage> found;
  Status failure;
  Status truncation;
  const auto replies = cluster.admin().CallAll(&net::AdminStub::QueryMessages, brokers, header);
  for (size_t i = 0; i < replies.size(); ++i) {
    if (!replies[i].ok()) {
      if (replies[i].status().wire_code() == proto::ResponseCode::kQueryNotFound) continue;
      if (failure.ok()) failure = replies[i].status();
      cluster.observer().ReportServerFailure(replies[i].status());
      continue;
    }
    auto messages = DecodeMessages(replies[i]->partial().view(), names[i], query.body_bytes_max);
    if (!messages.ok()) return messages.status().Annotate(brokers[i].ToString());
    if (!replies[i]->complete()) {
      const Status& why = replies[i]->why_incomplete();
      const std::string text = StrCat("broker ", Printable(names[i]), " ", why.text());
      // The caller's own lower limit needs no warning.
      if (query.unique || query.count >= KeyQuery().count || std::ssize(*messages) < query.count)
        cluster.observer().ReportIncomplete(text);
      truncation = {why.code(), text};
    }
    for (ShownMessage& message : *messages) {
      if (HasKey(message, query)) found.push_back(std::move(message));
    }
  }
  const Status& incomplete = failure.ok() ? truncation : failure;
  if (!found.empty()) return Capped(std::move(found), incomplete);
  if (!incomplete.ok()) return incomplete;
  const char* reach =
      HasArchivedMessages(cluster, brokers, query.topic)
          ? " on the local disks; find archived messages by time, queue offset or offset message id"
          : "";
  return Status(StatusCode::kNotFound, StrCat("query message by key finished, but no message: topic ",
                                              query.topic, " has no message with key ", query.key, reach))
      .WithWireCode(proto::ResponseCode::kNoMessage);
}

}  // namespace orbitmq::tools
