// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/transaction_requests.h"

#include <optional>
#include <set>
#include <utility>

#include "broker/elected_durability/ack_gate.h"
#include "broker/message/put_message.h"
#include "broker/transaction/transaction_messages.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/admin.h"
#include "remoting/protocol/headers/message.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

constexpr std::string_view kAlreadyEnded = "the transaction has already ended";
constexpr std::string_view kNoHalfMessage = "Find prepared transaction message failed";  // As in Apache.
constexpr int64_t kListedMax = 1000;
constexpr size_t kDecisionsExpected = 64;
constexpr int kIndexWaitsMax = 60;  // Each takes about a second.

void ReplyLookupFailed(net::ServerRequest& request, const Status& why) {
  net::ReplyError(request, ResponseCode::kSystemError,
                  StrCat("cannot look up the transaction: ", why.text()));
}

// For requests whose response states an outcome. Replies with an error unless the search is conclusive.
std::optional<bool> FoundOrReply(const Result<KeySearch>& search, net::ServerRequest& request) {
  if (search.ok() && *search != KeySearch::kTruncated) return *search == KeySearch::kFound;
  ReplyLookupFailed(request, search.ok() ? TooManyWithIdError() : search.status());
  return std::nullopt;
}

std::string PropertyOf(const MessageView& half, std::string_view name) {
  return std::string(FindProperty(half.properties, name).value_or(""));
}

}  // namespace

void TransactionRequests::Serve(net::ServerRequest request) {
  if (request.command().code == RequestCode::kEndTransaction) {
    // Decode on this thread, where the frame is still in the CPU cache and need not be copied.
    const auto header = net::HeaderOrReply<proto::EndTransactionRequestHeaderView>(request);
    if (!header) return;
    Decision decision{.group = std::string(header->producer_group),
                      .offset = header->tran_state_table_offset,
                      .log_offset = LogOffset{header->commit_log_offset},
                      .type = static_cast<TransactionType>(header->commit_or_rollback),
                      .msg_id = std::string(header->msg_id),
                      .transaction_id = std::string(header->transaction_id),
                      .from_check = header->from_transaction_check};
    bool first = false;
    {
      MutexLock lock(mutex_);
      first = end_requests_.empty();
      end_requests_.push_back({std::move(decision), std::move(request)});
    }
    if (first) deps_.executor.Post([this] { DrainEndRequests(); });
    return;
  }
  request.Retain();
  deps_.executor.Post([this, request = std::move(request)]() mutable {
    switch (request.command().code) {
      case RequestCode::kResumeCheckHalfMessage:
        return Resume(std::move(request));
      case RequestCode::kGetOpenTransactions:
        return List(std::move(request));
      default:
        return net::ReplyBody(request, proto::EncodeBody(ended_on_slave_.LocallyEnded()));
    }
  });
}

void TransactionRequests::DrainEndRequests() {
  CHECK_ON(deps_.executor);
  std::vector<EndRequest> all;
  all.reserve(kDecisionsExpected);
  {
    MutexLock lock(mutex_);
    all.swap(end_requests_);
  }
  if (tracker_.recovered()) tracker_.ProcessArrivals();
  for (EndRequest& end : all) ApplyDecision(end.decision, std::move(end.request));
}

void TransactionRequests::ApplyDecision(const Decision& decision, net::ServerRequest request) {
  if (!tracker_.recovered()) {
    return net::ReplyError(request, ResponseCode::kSlaveNotAvailable,
                           "this broker is not the master; the master will send a transaction check");
  }
  if (decision.type != TransactionType::kCommit && decision.type != TransactionType::kRollback) {
    OpenTransaction* half = open_.Find(decision.offset);
    const net::PrincipalRef& sender = request.principal();
    if (half != nullptr && half->log_offset == decision.log_offset &&
        (sender == nullptr || sender->MayPublishTo(half->context->topic)))
      tracker_.SetCheckOutcome(*half, CheckOutcome::kUnknown);
    return request.Abandon();  // As Apache's broker does.
  }
  // The common case, an open transaction, needs no read of the queue.
  const OpenTransaction* named = open_.Find(decision.offset);
  const auto message = resolver_->ResolveOrReply(
      request, {.at = decision.log_offset,
                .rejection = kNoHalfMessage,
                .body_check = BodyCheck::kVerifyCrc,
                .known_boundary = named != nullptr && named->log_offset == decision.log_offset});
  if (!message) return;
  const MessageView& view = message->view;
  if (view.topic != names::kTransHalfTopic)
    return net::ReplyError(request, ResponseCode::kSystemError, std::string(kNoHalfMessage));
  // An operator who does not use OrbitMQ's tools can be told from the producer only by the user.
  const auto owner = FindProperty(view.properties, kTransactionOwnerProperty);
  if (const net::PrincipalRef& sender = request.principal(); sender && owner && *owner != sender->user()) {
    sender->AuditChange(request,
                        StrCat("Topic:", FindProperty(view.properties, property::kRealTopic).value_or("")),
                        StrCat("commitOrRollback=", static_cast<int32_t>(decision.type),
                               " msgId=", Printable(decision.msg_id), " owner=", *owner));
  }
  if (auto rejection = CheckEndRequest(decision, view)) {
    return net::ReplyError(request, rejection->code, std::move(rejection->remark));
  }
  tracker_.OpenBeforeDispatch(view);
  OpenTransaction* half = open_.Find(decision.offset);
  if (half == nullptr) half = ReplacementOf(view);
  if (half == nullptr) return EndWhenIndexed(decision, std::move(request));
  EndOpen(decision, view, *half, std::move(request));
}

void TransactionRequests::EndOpen(const Decision& decision, const MessageView& message, OpenTransaction& half,
                                  net::ServerRequest request) {
  const bool commit = decision.type == TransactionType::kCommit;
  if (const OpenTransaction* appending = open_.FindAppending(half)) {
    if (!appending->committed) {
      return net::ReplyError(request, ResponseCode::kServiceNotAvailable,
                             "the transaction is being discarded; try again");
    }
    constexpr std::string_view kReason = "the transaction is already being committed";
    if (!commit) return RejectConflict(message, std::string(kReason), request);
    // The copy may not be in the log yet.
    if (controller_mode_ || appending->revived)
      return request.Reply(NotReplicatedResponse({StatusCode::kUnknown, kReason}));
    return net::ReplyOk(request, std::string(kReason));
  }
  if (commit) return tracker_.Commit(message, half, std::move(request));
  RollBack(decision, half, std::move(request));
}

void TransactionRequests::RollBack(const Decision& decision, OpenTransaction& half,
                                   net::ServerRequest request) {
  // The op message would not cover the copy, which a crash would then leave open.
  if (tracker_.IsMoving(half)) {
    return net::ReplyError(request, ResponseCode::kServiceNotAvailable,
                           "the transaction is being copied; try again");
  }
  // An acting master cannot record that a rollback is revocable.
  if (decision.from_check && tracker_.acting_master())
    return net::ReplyOk(request, "the transaction stays open until a master checks it");
  using End = TransactionMetrics::End;
  const End own = half.revived ? End::kRollbackConfirmed : End::kRolledBack;
  const int64_t ended = half.offset;
  tracker_.EndTransaction(half, decision.from_check ? End::kRolledBackByCheck : own);
  tracker_.ReplyAfterOpMessage(ended, std::move(request), {});
}

void TransactionRequests::EndWhenIndexed(Decision decision, net::ServerRequest request) {
  const EndMark mark = open_.RecentMark(decision.offset);
  auto then = [this, mark, decision = std::move(decision)](net::ServerRequest end, bool indexed) mutable {
    // Another request has revived it during the wait.
    if (open_.Find(decision.offset) != nullptr || open_.RecentMark(decision.offset) != mark)
      return ApplyDecision(decision, std::move(end));
    // The sender of a one-way commit would not learn that it must try again.
    if (!indexed && deps_.options.Get()->message_index_enable && end.command().oneway() &&
        decision.type == TransactionType::kCommit && ++decision.index_waits < kIndexWaitsMax)
      return ApplyDecision(decision, std::move(end));
    if (RejectIfIndexBehind(indexed, end)) return;
    if (!indexed || tracker_.EndedElsewhere(decision.log_offset))
      return tracker_.ReplyAfterOpMessage(decision.offset, std::move(end), kAlreadyEnded);
    HandleRepeatedEnd(decision, std::move(end));
  };
  WhenIndexed(deps_, tracker_.store(), std::move(request), std::move(then));
}

// A checker can only presume that work which it cannot find will never commit (decision 0195).
void TransactionRequests::EndRevocable(const Decision& decision, const MessageView& message,
                                       net::ServerRequest request) {
  OpenTransaction* const half = tracker_.Revive(message);
  if (half == nullptr)
    return tracker_.ReplyAfterOpMessage(decision.offset, std::move(request), kAlreadyEnded);
  if (decision.type == TransactionType::kCommit) {
    tracker_.metrics().RecordConflict(half->context->topic);
    if (revocation_log_throttle_.Allows(deps_.env.clock())) {
      deps_.env.log().Warn(
          "a commit overrides the rollback of a transaction check; the checker must report unknown while the "
          "work may be running",
          {{"id", PropertyOf(message, property::kUniqueKey)},
           {"group", half->context->group},
           {"topic", half->context->topic}});
    }
  }
  EndOpen(decision, message, *half, std::move(request));
}

// The producer knows only the original position of a re-appended half message. The born time distinguishes
// such a copy from another transaction with the same content.
OpenTransaction* TransactionRequests::ReplacementOf(const MessageView& original) {
  for (const int64_t offset :
       open_.ReappendedWithKey(TransactionKeyOf(original.topic, original.properties, original.body_crc))) {
    if (offset < original.queue_offset.value) break;
    OpenTransaction* half = open_.Find(offset);
    const auto copy = ReadMessage(tracker_.store(), half->log_offset);
    if (copy.ok() && copy->view.born_time == original.born_time) return half;
  }
  return nullptr;
}

// Follows Apache's order of checks, response codes and remarks. Apache also rejects an end that comes after
// the check immunity time, which would let the rollback of a check win over it.
std::optional<PutRejection> TransactionRequests::CheckEndRequest(const Decision& decision,
                                                                 const MessageView& half) {
  const auto wrong = [](std::string_view text) {
    return PutRejection{ResponseCode::kSystemError, std::string(text)};
  };
  if (FindProperty(half.properties, property::kProducerGroup).value_or("") != decision.group) {
    return wrong("The producer group wrong");
  }
  if (half.queue_offset.value != decision.offset) {
    return wrong("The transaction state table offset wrong");
  }
  // If the producer set no UNIQ_KEY, it knows the broker-assigned key only as the transaction id.
  if (!MatchesId(half, decision.msg_id) &&
      (decision.transaction_id.empty() || !MatchesId(half, decision.transaction_id))) {
    return wrong(kPositionReusedText);
  }
  return std::nullopt;
}

void TransactionRequests::Resume(net::ServerRequest request) {
  const auto header = net::HeaderOrReply<proto::ResumeCheckHalfMessageRequestHeader>(request);
  if (!header) return;
  const auto id = DecodeOffsetMessageId(header->msg_id);
  if (!id.ok()) return net::ReplyBadRequest(request, id.status());
  WhenIndexed(deps_, tracker_.store(), std::move(request),
              [this, at = id->log_offset, msg_id = header->msg_id](net::ServerRequest resume, bool indexed) {
                if (!RejectIfIndexBehind(indexed, resume)) ResumeAt(at, msg_id, std::move(resume));
              });
}

// Only the key index can show whether an ended transaction was committed.
bool TransactionRequests::RejectIfIndexBehind(bool indexed, net::ServerRequest& request) const {
  if (indexed || !deps_.options.Get()->message_index_enable) return false;
  net::ReplyError(
      request, ResponseCode::kServiceNotAvailable,
      "cannot determine the transaction's outcome yet because the key index is behind; try again");
  return true;
}

void TransactionRequests::ResumeAt(LogOffset at, std::string_view id, net::ServerRequest request) {
  const auto message =
      resolver_->ResolveOrReply(request, {.at = at,
                                          .rejection = StrCat("no message ", id, ": ", kNoRecordText),
                                          .body_check = BodyCheck::kVerifyCrc});
  if (!message) return;
  // Any client can set REAL_TOPIC on a message of its own topic.
  const std::string_view topic = message->view.topic;
  if ((topic != names::kTransCheckMaxTimeTopic && topic != names::kTransHalfTopic) ||
      !DestinationOf(message->view).ok()) {
    return net::ReplyError(request, ResponseCode::kSystemError, "not a transactional message");
  }
  if (!MatchesId(message->view, id)) {
    return net::ReplyError(request, ResponseCode::kSystemError, std::string(kPositionReusedText));
  }
  const auto copy = tracker_.BuildCommittedCopy(message->view);
  if (!copy.ok()) {
    return net::ReplyError(request, ResponseCode::kIllegalOperation,
                           StrCat("the transaction can no longer be committed: ", copy.status().text()));
  }
  // It may have been resumed and committed before. If it were reopened, a manual commit would duplicate it.
  const auto committed = FoundOrReply(SearchCommit(*copy, tracker_.store()), request);
  if (!committed) return;
  if (*committed) {
    return net::ReplyError(request, ResponseCode::kIllegalOperation,
                           StrCat(kAlreadyEnded, " and was committed"));
  }
  Reopen(message->view, std::move(request), {ResponseCode::kSuccess, {}});
}

// The first decision wins, unless it is the rollback of a check. A conflicting decision gets an error,
// because the producer's own data now disagrees with the broker.
void TransactionRequests::HandleRepeatedEnd(const Decision& decision, net::ServerRequest request) {
  const auto message = ReadMessage(tracker_.store(), decision.log_offset);
  const bool commit = decision.type == TransactionType::kCommit;
  if (!message.ok() && !IsPermanentReadError(message.status()))
    return net::ReplyError(request, ResponseCode::kSystemError, std::string(message.status().text()));
  if (message.ok() && (commit || !decision.from_check)) {
    const auto revocable = tracker_.IsRevocable(message->view);
    if (!revocable.ok()) return ReplyLookupFailed(request, revocable.status());
    if (*revocable) return EndRevocable(decision, message->view, std::move(request));
    // The outcome is recorded for the last copy, whose position the producer does not know.
    const auto copy = FindLastCopy(message->view, tracker_.store());
    if (!copy.ok()) return ReplyLookupFailed(request, copy.status());
    if (*copy) {
      Decision for_copy = decision;
      for_copy.offset = (*copy)->offset;
      for_copy.log_offset = (*copy)->log_offset;
      for_copy.msg_id = PropertyOf(message->view, property::kUniqueKey);
      return ApplyDecision(for_copy, std::move(request));
    }
  }
  if (tracker_.acting_master())
    return tracker_.ReplyAfterOpMessage(decision.offset, std::move(request), kAlreadyEnded);
  const auto copy = message.ok() ? tracker_.BuildCommittedCopy(message->view) : message.status();
  const auto committed = copy.ok() ? FoundOrReply(SearchCommit(*copy, tracker_.store()), request) : commit;
  if (!committed) return;
  if (*committed == commit)
    return tracker_.ReplyAfterOpMessage(decision.offset, std::move(request), kAlreadyEnded);
  // As with Apache's broker, a commit that arrives after the discard still leads to delivery.
  const auto discarded = commit ? FoundOrReply(SearchDiscard(*copy, tracker_.store()), request) : false;
  if (!discarded) return;
  if (*discarded) {
    return Reopen(message->view, std::move(request),
                  {ResponseCode::kServiceNotAvailable,
                   "not committed yet: the transaction had been discarded; it is reopened and the broker "
                   "will send a transaction check"});
  }
  RejectConflict(
      message->view,
      StrCat(kAlreadyEnded, commit ? " and was not committed on this broker" : " and was committed"),
      request);
}

void TransactionRequests::RejectConflict(const MessageView& half, std::string reason,
                                         net::ServerRequest& request) {
  tracker_.metrics().RecordConflict(PropertyOf(half, property::kRealTopic));
  if (conflict_log_throttle_.Allows(deps_.env.clock())) {
    deps_.env.log().Warn("rejected a conflicting commit or rollback: the transaction is already resolved",
                         {{"id", PropertyOf(half, property::kUniqueKey)}, {"reason", reason}});
  }
  net::ReplyError(request, ResponseCode::kIllegalOperation, std::move(reason));
}

void TransactionRequests::Reopen(const MessageView& message, net::ServerRequest request,
                                 PutRejection stored) {
  if (!tracker_.recovered() || tracker_.acting_master()) {
    return net::ReplyError(request, ResponseCode::kSlaveNotAvailable,
                           "only the master can resume a transaction");
  }
  const Holder owner{request.holder().name,
                     FindProperty(message.properties, kTransactionOwnerProperty).value_or("")};
  if (const Status admitted = deps_.limits[Limit::kOpenTransactions].CheckReserve(owner); !admitted.ok())
    return request.Reply(net::BusyResponse(admitted));
  PutMessage half = CopyStoredMessage(message, {std::string(names::kTransHalfTopic), 0});
  SetProperty(half.properties, property::kTransactionCheckTimes, "0");
  RemoveProperty(half.properties, kTransactionMovedProperty);
  auto append = MakeAppend(std::move(half), record_crc_);
  if (!append.ok()) return net::ReplyBadRequest(request, append.status());
  append->done = [request = std::move(request), stored](const Result<store::AppendReceipt>& receipt) mutable {
    if (receipt.ok()) return net::ReplyError(request, stored.code, stored.remark);
    net::ReplyError(request, ResponseCode::kSystemError,
                    StrCat("Put message back to RMQ_SYS_TRANS_HALF_TOPIC failed: ", receipt.status().text()));
  };
  tracker_.copies().Append(*std::move(append));
}

void TransactionRequests::List(net::ServerRequest request) {
  const auto header = net::HeaderOrReply<proto::OpenTransactionsRequestHeader>(request);
  if (!header) return;
  if (deps_.terms.active() && !tracker_.recovered()) {
    return net::ReplyError(request, ResponseCode::kSystemError,
                           "the open transactions have not been recovered yet; see the broker's log");
  }
  // The key index finds a message that is not among the oldest, without reading all that are open.
  std::set<int64_t> with_id;
  if (!header->msg_id.empty() && std::ssize(open_.all()) > kListedMax) {
    const auto search = SearchUniqueKey(names::kTransHalfTopic, header->msg_id, tracker_.store(),
                                        [&](const MessageView& half) {
                                          if (open_.all().contains(half.queue_offset.value))
                                            with_id.insert(half.queue_offset.value);
                                          return false;
                                        });
    if (with_id.empty() && !FoundOrReply(search, request).has_value()) return;
  }
  proto::OpenTransactionList list;
  for (const auto& [offset, half] : open_.all()) {
    if (!header->producer_group.empty() && half.context->group != header->producer_group) continue;
    ++list.count_by_topic[half.context->topic];
    ++list.count;
    if (offset < header->from_offset) continue;
    if (std::ssize(list.transactions) >= kListedMax && !with_id.contains(offset)) continue;
    proto::OpenTransactionEntry& info = list.transactions.emplace_back();
    info.stored_ms = ToEpochMillis(half.stored);
    info.age_ms = ToEpochMillis(deps_.env.clock().Wall()) - info.stored_ms;
    info.last_check = NameOf(half.last_check);
    info.check_count = half.check_count;
    info.commit_log_offset = half.log_offset.value;
    info.group = half.context->group;
    info.queue_offset = offset;
    info.topic = half.context->topic;
    const auto message = ReadMessage(tracker_.store(), half.log_offset);
    if (!message.ok() && !header->msg_id.empty() && !IsPermanentReadError(message.status()))
      return net::ReplyError(request, ResponseCode::kSystemError, std::string(message.status().text()));
    if (!message.ok()) continue;
    info.keys = Printable(FindProperty(message->view.properties, property::kKeys).value_or(""), 128);
    info.msg_id = FindProperty(message->view.properties, property::kUniqueKey).value_or("");
  }
  std::erase_if(list.transactions, [&](const proto::OpenTransactionEntry& entry) {
    return !header->msg_id.empty() && entry.msg_id != header->msg_id;
  });
  net::ReplyBody(request, proto::EncodeBody(list));
}

}  // namespace orbitmq::broker
