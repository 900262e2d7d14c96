// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/query_handler.h"

#include <algorithm>
#include <utility>

#include "broker/config/limits.h"
#include "broker/message/record_resolver.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/messages/key_query.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {

using proto::ResponseCode;

void QueryHandler::ViewById(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::ViewMessageRequestHeader>(request);
  if (!header) return;
  const auto remark = [offset = header->offset](std::string_view why) {
    return StrCat("can not find message by the offset, ", offset, ": ", why);
  };
  auto reply = [this, topic = header->topic, remark](net::ServerRequest resolved, StoredMessage record) {
    if (!MatchesTopic(record.view, topic)) {
      return ReplyError(
          resolved, ResponseCode::kSystemError,
          remark(StrCat("the message at that offset does not belong to topic ", Printable(topic))));
    }
    if (const std::string_view hidden = WhyHidden(record.view, topic, store_); !hidden.empty())
      return ReplyError(resolved, ResponseCode::kSystemError, remark(hidden));
    net::Response response;
    response.body.push_back(std::move(record.record));
    resolved.Reply(std::move(response));
  };
  RecordResolver(store_).Resolve(std::move(request), {LogOffset{header->offset}, remark(kNoRecordText)},
                                 {header->topic}, std::move(reply));
}

void QueryHandler::QueryByKey(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::QueryMessageRequestHeader>(request);
  if (!header) return;
  store::QueryRequest query;
  query.topic = header->topic;
  query.key = header->key;
  query.messages_max = header->max_num;
  if (header->unique_key_query.value_or(false)) {
    query.type = store::KeyType::kUnique;
    query.messages_max = options_.Get()->default_query_max_num;
  }
  query.messages_max = std::clamp(query.messages_max, 1, static_cast<int32_t>(limits::kPullMessagesMax));
  if (header->index_type == "T") query.type = store::KeyType::kTag;
  query.begin = FromEpochMillis(header->begin_timestamp);
  query.end = FromEpochMillis(header->end_timestamp);
  auto found = store_.Query(query);
  if (!found.ok()) return ReplyError(request, ResponseCode::kSystemError, found.status().ToString());
  BytesChain& records = found->records.partial();
  // Filtered here, because the master services also use Query and must find hidden messages.
  const size_t hidden = std::erase_if(records, [this](const Bytes& record) {
    const auto view = DecodeMessage(record.view(), BodyCheck::kTrust);
    return view.ok() && !WhyHidden(*view, {}, store_).empty();
  });
  // Whatever is older than a hidden message is hidden too, unless the records are for different topics.
  const bool truncated = !found->records.complete() && (hidden == 0 || HoldsUndelivered(query.topic));
  if (records.empty() && truncated) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat(found->records.why_incomplete().text(), "; narrow the time range"));
  }
  if (records.empty()) {
    return ReplyError(request, ResponseCode::kQueryNotFound,
                      "can not find message, maybe time range not correct");
  }
  net::Response response;
  proto::QueryMessageResponseHeader reply;
  reply.index_last_update_timestamp = ToEpochMillis(found->index_update_time);
  reply.index_last_update_phyoffset = found->index_update_offset.value;
  proto::EncodeHeader(reply, response.ext);
  if (truncated && std::ssize(records) < proto::FullKeyQueryCount(*header))
    response.ext.Set(proto::kQueryTruncatedField, "true");
  response.body = std::move(records);
  request.Reply(std::move(response));
}

}  // namespace orbitmq::broker
