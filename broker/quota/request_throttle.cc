// SPDX-License-Identifier: Apache-2.0
#include "broker/quota/request_throttle.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/message_codec.h"
#include "common/message/names.h"
#include "remoting/access/cluster_key.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/reply_meter.h"
#include "store/api/inner_batch.h"

namespace orbitmq::broker {
namespace {

using QuotaActivity = QuotaLedger::Activity;

std::optional<QuotaActivity> QuotaActivityOf(int32_t code) {
  switch (code) {
    case proto::RequestCode::kSendMessage:
    case proto::RequestCode::kSendMessageV2:
    case proto::RequestCode::kSendBatchMessage:
    case proto::RequestCode::kSendReplyMessage:
    case proto::RequestCode::kSendReplyMessageV2:
      return QuotaActivity::kSend;
    case proto::RequestCode::kPullMessage:
    case proto::RequestCode::kLitePullMessage:
    case proto::RequestCode::kPopMessage:
    case proto::RequestCode::kPopLiteMessage:
      return QuotaActivity::kConsume;
    case proto::RequestCode::kHeartBeat:
      return QuotaActivity::kHeartbeat;
    default:
      return std::nullopt;
  }
}

QuotaLedger::Cost CostOfSend(const proto::CommandView& send, proto::NameForm form) {
  const bool short_names = form == proto::NameForm::kShort;
  const size_t bytes = send.body.size() + send.Ext(short_names ? "i" : "properties").value_or("").size();
  QuotaLedger::Cost cost{1, static_cast<int64_t>(bytes)};
  if (!proto::ParseHeaderBool(send.Ext(short_names ? "m" : "batch").value_or(""))) return cost;
  // Each entry begins with its size. The handler rejects a malformed batch.
  cost.messages = 0;
  for (std::string_view rest = send.body; !rest.empty(); ++cost.messages) {
    const auto entry = PeekRecord(rest);
    if (!entry.ok() || entry->total_bytes < static_cast<int32_t>(kRecordPeekBytes)) break;
    rest.remove_prefix(std::min(static_cast<size_t>(entry->total_bytes), rest.size()));
  }
  return cost;
}

QuotaLedger::Cost CostOfRecords(const BytesChain& body) {
  QuotaLedger::Cost cost{0, static_cast<int64_t>(ChainBytes(body))};
  std::string partial;  // A record may span pieces.
  for (const Bytes& piece : body) {
    std::string_view rest = partial.empty() ? piece.view() : std::string_view(partial.append(piece.view()));
    while (const auto head = ReadRecordHead(rest)) {
      if (head->total_bytes <= 0 || static_cast<size_t>(head->total_bytes) > rest.size()) break;
      if (!store::IsInnerBatch(head->sys_flag)) {
        ++cost.messages;
      } else if (const auto record = DecodeMessage(rest, BodyCheck::kTrust); record.ok()) {
        cost.messages += store::MessageCountOf(*record);
      }
      rest.remove_prefix(static_cast<size_t>(head->total_bytes));
    }
    partial = std::string(rest);
  }
  return cost;
}

bool IsPop(const proto::CommandView& command) {
  return command.code == proto::RequestCode::kPopMessage ||
         command.code == proto::RequestCode::kPopLiteMessage;
}

Duration QuotaDelayMaxOf(const proto::CommandView& command) {
  if (command.oneway()) return Duration::zero();
  if (!IsPop(command)) return proto::kQuotaDelayMax;
  // The invisible time is already running, so leave the consumer nine tenths of it.
  const int64_t invisible_ms = ParseInt<int64_t>(command.Ext("invisibleTime").value_or("")).value_or(0);
  return std::clamp(Millis(invisible_ms / 10), Millis(0), proto::kQuotaDelayMax);
}

// A send is charged on admission, so that pipelined sends cannot overrun the quota.
net::ReplyMeter MeterOfSend(std::shared_ptr<QuotaLedger> ledger, QuotaLedger::Ticket ticket,
                            QuotaLedger::Cost cost, const proto::CommandView& send) {
  const bool is_reply = send.code == proto::RequestCode::kSendReplyMessage ||
                        send.code == proto::RequestCode::kSendReplyMessageV2;
  return [ledger = std::move(ledger), ticket = std::move(ticket), cost, is_reply,
          delay_max = QuotaDelayMaxOf(send)](int32_t code,
                                             const BytesChain& /*body*/) -> std::optional<MonoTime> {
    using proto::ResponseCode;
    if (code == ResponseCode::kSuccess || code == ResponseCode::kFlushDiskTimeout ||
        code == ResponseCode::kFlushSlaveTimeout || code == ResponseCode::kSlaveNotAvailable) {
      return ledger->Settle(ticket, {}, delay_max);
    }
    // An undelivered reply is stored all the same, and so may be a send that was not replicated in time.
    if (code != ResponseCode::kSystemError && !is_reply) ledger->Refund(ticket, cost);
    return std::nullopt;
  };
}

// A pull or pop is charged for what it returns, which for a long poll is known only much later.
net::ReplyMeter MeterOfConsumption(std::shared_ptr<QuotaLedger> ledger, QuotaLedger::Ticket ticket,
                                   Duration delay_max) {
  return [ledger = std::move(ledger), ticket = std::move(ticket), delay_max](
             int32_t code, const BytesChain& body) -> std::optional<MonoTime> {
    if (code != proto::ResponseCode::kSuccess) return std::nullopt;
    return ledger->Settle(ticket, CostOfRecords(body), delay_max);
  };
}

void RejectForQuota(QuotaLedger& ledger, QuotaActivity activity, QuotaLedger::Admission admission,
                    net::ServerRequest& request) {
  net::Response response = net::ErrorResponse(proto::ResponseCode::kSystemBusy,
                                              std::move(admission.rejection), Reason::kQuotaExceeded);
  if (activity == QuotaActivity::kConsume) {
    response.code = proto::ResponseCode::kFlowControl;
    // Apache's C++ client throws if the response to a pull has no header.
    if (!IsPop(request.command())) proto::EncodeHeader(proto::PullMessageResponseHeader(), response.ext);
    // Consumers retry after 20 ms, so the delay keeps them from spinning. Producers can try another broker.
    net::SetReplyMeter(
        request, [due = ledger.Delay(admission.retry_after)](int32_t, const BytesChain&) { return due; });
  }
  request.Reply(std::move(response));
}

// Whether the connection belongs to a replica that has forwarded a client's request.
bool CameThroughReplica(const net::ServerRequest& request) {
  if (request.principal() != nullptr) return request.principal()->host() != request.peer()->remote_host();
  return (request.command().flag & proto::kFlagForwarded) != 0;
}

}  // namespace

bool AdmitWithinQuotas(const std::shared_ptr<QuotaLedger>& ledger, const net::RequestKind& kind,
                       net::ServerRequest& request) {
  const auto activity = QuotaActivityOf(kind.code);
  if (!activity) return true;
  const proto::CommandView& command = request.command();
  const net::Peer& peer = *request.peer();
  std::string_view user;
  if (request.principal() != nullptr) user = request.principal()->user();
  if (user == net::kServerAccessKey) return true;

  QuotaLedger::Request demand{.activity = *activity};
  std::string_view topic;
  std::string_view group;
  if (*activity == QuotaActivity::kSend) {
    const std::string_view topic_key = kind.subjects.fields[0].key;
    topic = command.Ext(topic_key).value_or("");
    demand.for_consumer = IsRetryTopic(topic);
    demand.cost = CostOfSend(command, topic_key == "b" ? proto::NameForm::kShort : proto::NameForm::kLong);
  } else if (*activity == QuotaActivity::kConsume) {
    topic = ParentOrSelf(command.Ext("topic").value_or(""));
    group = command.Ext("consumerGroup").value_or("");
  }
  std::string address;
  if (!peer.closed() && !CameThroughReplica(request)) {
    address = peer.remote_host().IpText();
    demand.peer_id = peer.id();
  }
  demand.names = {topic, group, user, address};

  QuotaLedger::Admission admission = ledger->Admit(demand);
  if (!admission.rejection.empty()) {
    RejectForQuota(*ledger, *activity, std::move(admission), request);
    return false;
  }
  if (admission.ticket.accounts.empty()) return true;
  net::SetReplyMeter(request,
                     *activity == QuotaActivity::kSend
                         ? MeterOfSend(ledger, std::move(admission.ticket), demand.cost, command)
                         : MeterOfConsumption(ledger, std::move(admission.ticket), QuotaDelayMaxOf(command)));
  return true;
}

}  // namespace orbitmq::broker
