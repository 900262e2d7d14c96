// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/dead_letter_admin.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>

#include "broker/lite/lite_lag.h"
#include "broker/message/copy_properties.h"
#include "broker/message/put_message.h"
#include "broker/message/retry_owners.h"
#include "common/base/strings.h"
#include "common/message/consume_failure.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/rpc/replies.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

constexpr store::ReadLimits kDeadLetterPageLimits{.messages_max = proto::kDeadLettersPerRequestMax,
                                                  .bytes_max_hot = 512 << 10,
                                                  .bytes_max_cold = 512 << 10,
                                                  .messages_max_cold = proto::kDeadLettersPerRequestMax};
// Once the copies of a request have this size, its remaining messages fail. One page always fits.
constexpr size_t kResendBytesMax = 4 << 20;
// These describe the failed deliveries, or would route the copy somewhere else.
constexpr std::string_view kPropertiesNotResent[] = {property::kDelayTimeLevel,
                                                     property::kRealTopic,
                                                     property::kRealQueueId,
                                                     property::kReconsumeTime,
                                                     property::kMaxReconsumeTimes,
                                                     property::kTransactionPrepared,
                                                     property::kPopCk,
                                                     property::kFirstPopTime,
                                                     kPopOriginProperty,
                                                     property::kInnerMultiDispatch,
                                                     property::kInnerMultiQueueOffset};

std::optional<proto::DeadLettersRequestHeader> DeadLettersHeaderOrReply(net::ServerRequest& request) {
  auto header = HeaderOrReply<proto::DeadLettersRequestHeader>(request);
  if (!header || header->topic == DlqTopic(header->consumer_group)) return header;
  ReplyError(request, proto::ResponseCode::kInvalidParameter,
             StrCat("topic ", Printable(header->topic), " is not the dead-letter topic of group ",
                    Printable(header->consumer_group)));
  return std::nullopt;
}

// The topic that the message was sent to, or an empty string. Clients can forge it.
std::string OriginalTopicOf(const MessageView& dead_letter, std::string_view group) {
  return std::string(
      proto::PoppedTopic(FindProperty(dead_letter.properties, property::kRetryTopic).value_or(""), group));
}

// The topic from which a pop consumer received the message. It differs from the original topic for a light
// message queue, and for another group's dead-letter topic.
std::string PopTopicOf(const MessageView& dead_letter, std::string_view group) {
  const std::string_view origin = FindProperty(dead_letter.properties, kPopOriginProperty).value_or("");
  const std::string_view topic = proto::PoppedTopic(origin.substr(0, origin.find(' ')), group);
  return topic.empty() || IsRetryTopic(topic) ? OriginalTopicOf(dead_letter, group) : std::string(topic);
}

Status CannotResend(const auto&... reason) { return {StatusCode::kInvalidArgument, StrCat(reason...)}; }

proto::ResendResult ResultWith(std::string_view outcome, std::string_view detail) {
  return {std::string(detail), std::string(outcome)};
}

}  // namespace

struct DeadLetterAdmin::Batch {
  net::ServerRequest request;
  bool discards = false;
  std::string group{};
  std::vector<proto::DeadLetterRef> messages{};
  std::optional<ConsumerGroupDetails> members{};
  proto::ResendResultList reply{};
  std::vector<std::pair<size_t, store::AppendRequest>> copies{};  // With the index of the message.
  size_t bytes = 0;
};

void DeadLetterAdmin::List(net::ServerRequest request) {
  const auto header = DeadLettersHeaderOrReply(request);
  if (!header) return;
  const QueueKey queue{header->topic, 0};
  const auto range = deps_.store.Range(queue).value_or(store::OffsetRange{});
  const QueueOffset from = std::clamp(QueueOffset{header->offset}, range.min, range.max);
  proto::DeadLetterPageHeader page{.max_offset = range.max.value, .next_offset = from.value};
  if (from == range.max) return ReplyHeader(request, page);
  store::QueueSlice slice = deps_.store.Read(queue, from, kDeadLetterPageLimits, nullptr);
  const auto fail = [&request](const Status& why) {
    if (why.code() != StatusCode::kBusy) return ReplyBadRequest(request, why);
    ReplyHeader(request, proto::DeadLetterPageHeader{.waiting_for = std::string(why.text())});
  };
  if (const Status read = CheckArchiveRead(slice); !read.ok()) return fail(read);
  if (slice.next_begin == from && !slice.failure.ok()) return fail(slice.failure);
  history_.BeginRequest();
  for (const Bytes& record : slice.records) {
    const auto view = DecodeMessage(record.view(), BodyCheck::kTrust);
    const auto last = view.ok() ? LastHandling(*view, header->consumer_group) : view.status();
    if (!last.ok()) return fail(last.status());
    const char* separator = page.resent_times.empty() ? "" : ",";
    StrAppend(page.resent_times, separator, last->discarded ? 0 : last->time_ms);
    StrAppend(page.discarded_times, separator, last->discarded ? last->time_ms : 0);
  }
  page.next_offset = slice.next_begin.value;
  net::Response response = net::HeaderResponse(page);
  response.body = std::move(slice.records);
  request.Reply(std::move(response));
}

void DeadLetterAdmin::Count(net::ServerRequest request) {
  const auto header = DeadLettersHeaderOrReply(request);
  if (!header) return;
  const auto reply_waiting = [&request](const Status& why) {
    ReplyHeader(request, proto::DeadLetterCountHeader{.waiting_for = std::string(why.text())});
  };
  history_.BeginRequest();
  const auto pending =
      history_.CountPending(header->consumer_group, RetryTopicsIn(deps_.topics), QueueOffset{header->offset});
  if (pending.status().code() == StatusCode::kBusy) return reply_waiting(pending.status());
  if (!pending.ok()) return ReplyBadRequest(request, pending.status());
  proto::DeadLetterCountHeader reply{.pending = pending->count, .recent = pending->recent};
  if (pending->count == 0) return ReplyHeader(request, reply);
  const store::QueueSlice slice =
      deps_.store.Read({header->topic, 0}, pending->latest, {.messages_max = 1}, nullptr);
  if (const Status read = CheckArchiveRead(slice); read.code() == StatusCode::kBusy)
    return reply_waiting(read);
  if (slice.records.empty()) return ReplyHeader(request, reply);
  if (const auto latest = DecodeMessage(slice.records[0].view(), BodyCheck::kTrust); latest.ok()) {
    const auto recorded =
        FindFailure(latest->properties, latest->reconsume_times).value_or(RecordedFailure());
    ConsumeFailure failure = BoundedFailure(recorded.reason, recorded.consumer);
    reply.latest_time = ToEpochMillis(latest->store_time);
    reply.latest_reason = std::move(failure.reason);
    reply.latest_consumer = std::move(failure.consumer);
  }
  ReplyHeader(request, reply);
}

Result<DeadLetterHandling> DeadLetterAdmin::LastHandling(const MessageView& dead_letter,
                                                         const std::string& group) {
  const std::string topic = PopTopicOf(dead_letter, group);
  const std::string candidates[] = {RetryTopic(group), PopRetryTopic(topic, group),
                                    PopRetryTopicV2(topic, group)};
  return history_.LastHandling(dead_letter, candidates);
}

void DeadLetterAdmin::ResendOrDiscard(net::ServerRequest request) {
  const auto header = DeadLettersHeaderOrReply(request);
  if (!header) return;
  auto body = net::BodyOrReply<proto::ResendDeadLettersBody>(request);
  if (!body) return;
  // The order rules out duplicates, which the history would not detect within one request.
  if (std::ssize(body->messages) > proto::kDeadLettersPerRequestMax ||
      std::ranges::adjacent_find(body->messages, std::ranges::greater_equal(),
                                 &proto::DeadLetterRef::offset) != body->messages.end()) {
    return ReplyError(request, proto::ResponseCode::kInvalidParameter,
                      StrCat("a request must name at most ", proto::kDeadLettersPerRequestMax,
                             " dead letters, in ascending order of offset"));
  }
  const bool discards = request.command().code == proto::RequestCode::kDiscardDeadLetters;
  if (!discards && deps_.groups.Find(header->consumer_group) == nullptr) {
    return ReplyError(request, proto::ResponseCode::kSubscriptionGroupNotExist,
                      StrCat("group ", Printable(header->consumer_group), " does not exist on this broker"));
  }
  Batch batch{.request = std::move(request),
              .discards = discards,
              .group = header->consumer_group,
              .messages = std::move(body->messages),
              .members = deps_.clients.Details(header->consumer_group)};
  const auto reply_waiting = [&batch](std::string_view what) {
    ReplyBody(batch.request, proto::EncodeBody(proto::ResendResultList{.waiting_for = std::string(what)}));
  };
  if (!EarlierCopiesAreDispatched()) return reply_waiting("earlier writes to be flushed and replicated");
  history_.BeginRequest();
  batch.reply.results.resize(batch.messages.size());
  for (size_t i = 0; i < batch.messages.size(); ++i) {
    const Status prepared = Prepare(batch, i);
    if (prepared.code() == StatusCode::kBusy) return reply_waiting(prepared.text());
    if (!prepared.ok()) batch.reply.results[i] = ResultWith(proto::resend_outcome::kFailed, prepared.text());
  }
  const QuotaLedger::Cost cost{std::ssize(batch.copies), static_cast<int64_t>(batch.bytes)};
  if (cost.messages > 0 && !deps_.quotas.AdmitBrokerWrite(batch.request.holder().user, cost).ok())
    return reply_waiting("the user's send quota (see mqadmin quotas)");
  AppendCopies(std::move(batch));
}

bool DeadLetterAdmin::EarlierCopiesAreDispatched() {
  if (appending_.load()) return false;
  const uint64_t generation = deps_.store.replication().generation();
  const store::Watermarks watermarks = deps_.store.watermarks();
  if (std::exchange(generation_, generation) != generation) copies_end_.store(watermarks.appended.value);
  return watermarks.dispatched.value >= copies_end_.load();
}

Status DeadLetterAdmin::Prepare(Batch& batch, size_t index) {
  if (batch.bytes >= kResendBytesMax) return CannotResend("the request is too large; send fewer messages");
  const proto::DeadLetterRef& ref = batch.messages[index];
  const QueueKey queue{DlqTopic(batch.group), 0};
  const store::QueueSlice slice =
      deps_.store.Read(queue, QueueOffset{std::max<int64_t>(ref.offset, 0)}, {.messages_max = 1}, nullptr);
  if (Status read = CheckArchiveRead(slice); !read.ok()) return read;
  if (slice.blocked != store::Blocked::kNo && slice.next_begin.value == ref.offset)
    return CannotResend("the dead letter cannot be read now; see the broker's log");
  if (slice.records.empty() || slice.offsets[0].value != ref.offset)
    return CannotResend("the dead letter has expired or was deleted");
  const auto dead_letter = DecodeMessage(slice.records[0].view(), BodyCheck::kVerifyCrc);
  if (!dead_letter.ok()) return dead_letter.status();
  if (dead_letter->log_offset.value != ref.log_offset)
    return CannotResend("another dead letter is now stored at this offset");
  const auto last = LastHandling(*dead_letter, batch.group);
  if (!last.ok()) return last.status();
  if (last->time_ms > (batch.discards ? 0 : std::max<int64_t>(ref.resent_time, 0))) {
    batch.reply.results[index] = ResultWith(
        last->discarded ? proto::resend_outcome::kAlreadyDiscarded : proto::resend_outcome::kAlreadyResent,
        "");
    return {};
  }
  if (!perm::Writable(deps_.options.Get()->broker_permission))
    return CannotResend("the broker does not accept writes (brokerPermission)");
  // The time must increase even if the clock does not, or a repeated request would resend again.
  const int64_t now_ms = std::max(deps_.clock.WallMillis(), last->time_ms + 1);
  auto copy =
      batch.discards ? BuildDiscard(batch, *dead_letter, now_ms) : BuildCopy(batch, *dead_letter, now_ms);
  if (!copy.ok()) return copy.status();
  batch.reply.results[index] = batch.discards ? ResultWith(proto::resend_outcome::kDiscarded, "")
                                              : ResultWith(proto::resend_outcome::kResent, copy->queue.topic);
  batch.bytes += copy->draft.bytes.size();
  batch.copies.emplace_back(index, *std::move(copy));
  return {};
}

Result<store::AppendRequest> DeadLetterAdmin::BuildDiscard(const Batch& batch, const MessageView& dead_letter,
                                                           int64_t discarded_ms) const {
  std::string properties;
  AppendProperty(properties, kOriginGroupProperty, batch.group);
  AppendProperty(properties, kResentProperty, ResentMarker(dead_letter, discarded_ms));
  return MakeSystemAppend({std::string(names::kDiscardsTopic), 0}, "discarded", std::move(properties),
                          {deps_.clock.Wall(), deps_.identity.store_host, RecordCrcOf(*deps_.options.Get())});
}

Result<store::AppendRequest> DeadLetterAdmin::BuildCopy(const Batch& batch, const MessageView& dead_letter,
                                                        int64_t resent_ms) {
  const auto options = deps_.options.Get();
  if (batch.group == names::kUndeliverableGroup)
    return CannotResend(
        "this group has no consumers; export the message and send it with shorter properties");
  const std::string topic = OriginalTopicOf(dead_letter, batch.group);
  if (topic.empty() || IsRetryTopic(topic) || IsSendForbiddenTopic(topic))
    return CannotResend("the property RETRY_TOPIC does not name a valid original topic");
  if (deps_.store.DeletedSince(topic, dead_letter))
    return CannotResend("the original topic ", Printable(topic), " has been deleted");
  const auto retry_topic = ChooseRetryTopic(batch, dead_letter);
  if (!retry_topic.ok()) return retry_topic.status();
  // The destination depends on properties, which a client may have forged.
  if (const net::PrincipalRef& caller = batch.request.principal()) {
    MessageView as_copy = dead_letter;
    as_copy.topic = *retry_topic;
    const Status allowed = caller->CheckRecord(batch.request.command().code, as_copy, batch.group);
    if (!allowed.ok()) return allowed;
  }
  if (Status created = CreateRetryTopic(batch, *retry_topic); !created.ok()) return created;
  PutMessage copy = CopyStoredMessage(dead_letter, {*retry_topic, 0});
  copy.store_host = deps_.identity.store_host;
  copy.reconsume_times = 0;
  RemoveProperties(copy.properties, kPropertiesNotResent);
  RemoveFailure(copy.properties);
  SetProperty(copy.properties, property::kRetryTopic, topic);
  SetProperty(copy.properties, kOriginGroupProperty, batch.group);
  SetProperty(copy.properties, kResentProperty, ResentMarker(dead_letter, resent_ms));
  copy.system = ReadSystemProperties(copy.properties);
  auto append = MakeAppend(std::move(copy), RecordCrcOf(*options));
  if (append.ok()) append->reject_without_replicas = true;
  return append;
}

// Push consumers read %RETRY%group in every mode, and other pop consumers read only the pop retry topics. For
// a group that is offline, the way in which the message failed decides: every dead letter of a popped message
// has the time of its first pop.
Result<std::string> DeadLetterAdmin::ChooseRetryTopic(const Batch& batch,
                                                      const MessageView& dead_letter) const {
  // A copy in the lite topic would reach the parent's other groups too.
  if (!ParentOfGroup(deps_.groups, batch.group).empty())
    return CannotResend(
        "a lite group reads no retry topic; export the message and send it to its lite topic");
  std::string pull_retries = RetryTopic(batch.group);
  const auto& members = batch.members;
  if (members && members->subscriptions.contains(pull_retries)) return pull_retries;
  const std::string topic = PopTopicOf(dead_letter, batch.group);
  const bool online = members && !members->members.empty();
  const bool pops_now = deps_.offsets.PoppedRecently(batch.group, topic) ||
                        (online && members->consume_type == proto::ConsumeType::kConsumePop);
  if (!pops_now && online &&
      (members->message_model == proto::MessageModel::kBroadcasting ||
       members->consume_type == proto::ConsumeType::kConsumeActively)) {
    return CannotResend("the group's members are pull or broadcasting consumers, which read no retry topic");
  }
  if (pops_now || FindProperty(dead_letter.properties, property::kFirstPopTime)) {
    if (deps_.topics.Find(topic) == nullptr)
      return CannotResend("the topic ", Printable(topic), " does not exist on this broker");
    const bool v2 = NeedsRetryTopicV2({batch.group, topic}, *deps_.options.Get(), deps_.groups, deps_.topics);
    return v2 ? PopRetryTopicV2(topic, batch.group) : PopRetryTopic(topic, batch.group);
  }
  if (!online && HasPulledOnly(batch.group, topic)) {
    return CannotResend(
        "the group is offline and has never read its retry topic; start it first, or export "
        "the messages if its members are pull consumers");
  }
  return pull_retries;
}

bool DeadLetterAdmin::HasPulledOnly(const std::string& group, const std::string& topic) const {
  const std::string retry_topic = RetryTopic(group);
  const QueuePosition retries = deps_.offsets.Position({group, retry_topic, 0});
  return !retries.committed && !retries.next_pull && !deps_.offsets.QueryTopic(group, topic).empty();
}

Status DeadLetterAdmin::CreateRetryTopic(const Batch& batch, const std::string& name) {
  const GroupRef group = deps_.groups.Find(batch.group);
  const bool for_pull = group != nullptr && name == RetryTopic(batch.group);
  const auto topic = deps_.topics.CreateWithoutTemplate(
      name, for_pull ? std::max(group->retry_queue_nums, 1) : 1, perm::kReadWrite, 0, batch.request.holder());
  if (!topic.ok()) return CannotResend("cannot create ", Printable(name), ": ", topic.status().text());
  if ((*topic)->config.read_queue_nums < 1 || !perm::Readable((*topic)->config.perm))
    return CannotResend(name, " has no readable queue; change that with mqadmin updateTopic");
  // Lag covers only the topics in which a group has an offset. Consumers start a retry topic at its first
  // message anyway, so the copy is still delivered if the limit on offsets rejects this one.
  if (const OffsetKey key{batch.group, name, 0}; !deps_.offsets.Query(key)) {
    const auto range = deps_.store.Range(QueueKey{name, 0}).value_or(store::OffsetRange{});
    (void)deps_.offsets.Commit(key, range.min.value, batch.request.holder());
  }
  if (deps_.topics.IsDurable(**topic)) return {};
  // If a crash dropped the topic from the master's table, slaves would delete its queues.
  deps_.topics.WhenDurable([](const Result<Done>&) {});
  return {StatusCode::kBusy, StrCat("the new topic ", name, " to be saved")};
}

void DeadLetterAdmin::AppendCopies(Batch prepared) {
  if (prepared.copies.empty()) return ReplyBody(prepared.request, proto::EncodeBody(prepared.reply));
  auto copies = std::move(prepared.copies);
  const auto batch = std::make_shared<Batch>(std::move(prepared));
  const auto remaining = std::make_shared<std::atomic<size_t>>(copies.size());
  appending_.store(true);
  for (auto& copy : copies) {
    if (!batch->discards)
      deps_.stats.RecordCopy(copy.second.queue.topic, std::ssize(copy.second.draft.bytes));
    copy.second.done = [this, batch, remaining, index = copy.first](const store::AppendResult& receipt) {
      if (!receipt.ok()) {
        const bool maybe_stored = receipt.status().persisted() == Persisted::kMaybe;
        batch->reply.results[index] =
            ResultWith(maybe_stored ? proto::resend_outcome::kUnknown : proto::resend_outcome::kFailed,
                       receipt.status().text());
      }
      if (remaining->fetch_sub(1) > 1) return;
      copies_end_.store(deps_.store.watermarks().appended.value);
      appending_.store(false);
      ReplyBody(batch->request, proto::EncodeBody(batch->reply));
    };
    deps_.store.Append(std::move(copy.second));
  }
}

}  // namespace orbitmq::broker
