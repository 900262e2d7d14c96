// SPDX-License-Identifier: Apache-2.0
#include "bench/pull_load.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/filter/subscription.h"
#include "common/message/message_codec.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/broker_stub.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::bench {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

constexpr Duration kPullTimeout = std::chrono::seconds(30);
// Long, because Apache's broker re-reads every ack when this expires, which must not disturb a later
// measurement.
constexpr int64_t kInvisibleMs = 3'600'000;
constexpr int kUnackedPopsMax = 2;  // Per queue.
constexpr Duration kPullErrorPause = std::chrono::milliseconds(100);

}  // namespace

void PerfTally::Merge(const PerfTally& other) {
  sent += other.sent;
  send_failed += other.send_failed;
  received += other.received;
  received_own += other.received_own;
  received_body_bytes += other.received_body_bytes;
  early += other.early;
  send_latency.Merge(other.send_latency);
  end_to_end.Merge(other.end_to_end);
  for (const auto& [text, count] : other.errors) errors[text] += count;
}

void PerfTally::CountError(const Status& status) {
  ++errors[StrCat(StatusCodeName(status.code()), ": ", status.text().substr(0, 120))];
}

PullLoad::PullLoad(Env& env, Executor& loop, const PerfPlan& plan, std::vector<PerfQueue> queues, From from)
    : env_(env),
      loop_(loop),
      plan_(plan),
      from_(from),
      rpc_(net::RpcClient::New(env, {.tls = plan.tls, .sign = plan.sign}, loop)),
      unlocated_(queues.size()),
      retry_timers_(queues.size()) {
  for (PerfQueue& queue : queues) queues_.push_back({std::move(queue), 0, 0});
}

void PullLoad::Start(Completion<Done> ready) {
  ready_ = std::move(ready);
  if (queues_.empty()) return ready_(Done{});
  for (size_t i = 0; i < queues_.size(); ++i) Locate(i);
}

void PullLoad::Locate(size_t index) {
  proto::GetMinOffsetRequestHeader header;
  header.topic = plan_.topic;
  header.queue_id = queues_[index].target.queue_id;
  const bool from_end = from_ == From::kLast || plan_.backlog > 0;
  const int64_t back = from_ == From::kLast ? 0 : plan_.backlog;
  const int32_t code = from_end ? RequestCode::kGetMaxOffset : RequestCode::kGetMinOffset;
  rpc_->Call(queues_[index].target.address, proto::MakeRequest(code, header), std::chrono::seconds(5),
             [this, index, back](const Result<proto::Command>& reply) {
               const Status status =
                   reply.ok() ? proto::StatusFromResponse(reply->code, reply->remark) : reply.status();
               if (status.ok()) {
                 auto offset = proto::DecodeHeader<proto::GetMinOffsetResponseHeader>(*reply);
                 if (offset.ok()) queues_[index].next = std::max<int64_t>(0, offset->offset - back);
                 queues_[index].first = queues_[index].next;
               } else {
                 tally_.CountError(status);
               }
               if (--unlocated_ == 0) ready_(Done{});
               if (plan_.pop != PerfPop::kNo) return BeginPass(index);
               Pull(index);
             });
}

void PullLoad::Pull(size_t index) {
  if (closed_) return;
  const Queue& queue = queues_[index];
  proto::PullMessageRequestHeader header;
  header.consumer_group = plan_.group;
  header.topic = plan_.topic;
  header.queue_id = queue.target.queue_id;
  header.queue_offset = queue.next;
  header.max_msg_nums = plan_.pull_batch;
  // Sending the subscription in the request makes a heartbeat unnecessary.
  header.sys_flag = pull_flag::kSuspend | pull_flag::kSubscription;
  header.suspend_timeout_millis = 15000;
  header.subscription = kSubscribeAll;
  header.sub_version = 0;
  header.expression_type = kExpressionTypeTag;
  header.rpc.bname = queue.target.broker_name;
  rpc_->Call(queue.target.address, proto::MakeRequest(RequestCode::kPullMessage, header), kPullTimeout,
             [this, index](const Result<proto::Command>& reply) { OnReply(index, reply); });
}

void PullLoad::OnReply(size_t index, const Result<proto::Command>& reply) {
  if (closed_) return;
  Queue& queue = queues_[index];
  const bool valid =
      reply.ok() &&
      (reply->code == ResponseCode::kSuccess || reply->code == ResponseCode::kPullNotFound ||
       reply->code == ResponseCode::kPullRetryImmediately || reply->code == ResponseCode::kPullOffsetMoved);
  if (!valid) {
    return ScheduleRetry(index,
                         reply.ok() ? proto::StatusFromResponse(reply->code, reply->remark) : reply.status(),
                         &PullLoad::Pull);
  }
  if (reply->code == ResponseCode::kSuccess) CountRecords(reply->JoinedBody().view());
  auto header = proto::DecodeHeader<proto::PullMessageResponseHeader>(*reply);
  if (header.ok()) {
    queue.next = header->next_begin_offset;
    if (from_ == From::kLoop && queue.next >= header->max_offset) queue.next = queue.first;
  }
  Pull(index);
}

void PullLoad::ScheduleRetry(size_t index, const Status& error, void (PullLoad::*step)(size_t)) {
  if (closed_) return;
  tally_.CountError(error);
  retry_timers_[index] =
      loop_.PostAt(env_.clock().Monotonic() + kPullErrorPause, [this, index, step] { (this->*step)(index); });
}

void PullLoad::BeginPass(size_t index) {
  if (closed_) return;
  Queue& queue = queues_[index];
  queue.group = StrCat(plan_.group, "-", plan_.run_id % 1'000'000'000, "-", queue.passes);
  const auto on_offset_set = [this, index](const Result<Done>& done) {
    if (!done.ok()) return ScheduleRetry(index, done.status(), &PullLoad::BeginPass);
    Pop(index);
  };
  const auto on_group_created = [this, index, &queue, on_offset_set](const Result<Done>& group) {
    if (!group.ok()) return ScheduleRetry(index, group.status(), &PullLoad::BeginPass);
    proto::UpdateConsumerOffsetRequestHeader header;
    header.consumer_group = queue.group;
    header.topic = plan_.topic;
    header.queue_id = queue.target.queue_id;
    header.commit_offset = queue.first;
    net::BrokerStub(*rpc_).UpdateConsumerOffset(queue.target.address, header, kPullTimeout, on_offset_set);
  };
  // Querying a group's configuration makes the broker create the group.
  proto::GetSubscriptionGroupConfigRequestHeader query;
  query.group = queue.group;
  net::Invoke(*rpc_, queue.target.address,
              proto::MakeRequest(RequestCode::kGetSubscriptiongroupConfig, query), kPullTimeout,
              Completion<Done>(on_group_created));
}

void PullLoad::Pop(size_t index) {
  if (closed_) return;
  Queue& queue = queues_[index];
  const bool may_end_pass = from_ == From::kLoop && queue.next > queue.first;
  const proto::PopMessageRequestHeaderView header{.consumer_group = queue.group,
                                                  .topic = plan_.topic,
                                                  .queue_id = queue.target.queue_id,
                                                  .max_msg_nums = plan_.pull_batch,
                                                  .invisible_time = kInvisibleMs,
                                                  .poll_time = may_end_pass ? 0 : 15000};
  const auto on_reply = [this, index, &queue, may_end_pass](Result<net::PopReply> reply) {
    if (!reply.ok()) return ScheduleRetry(index, reply.status(), &PullLoad::Pop);
    if (!reply->body.empty()) return Acknowledge(index, *std::move(reply));
    if (!may_end_pass) return Pop(index);
    ++queue.passes;
    queue.next = queue.first;
    BeginPass(index);
  };
  net::PopStub(*rpc_).Pop(queue.target.address, header, kPullTimeout, on_reply);
}

void PullLoad::Acknowledge(size_t index, net::PopReply reply) {
  const auto popped_queues = proto::ParsePoppedQueues(reply.header);
  if (!popped_queues.ok()) return ScheduleRetry(index, popped_queues.status(), &PullLoad::Pop);
  if (popped_queues->size() != 1 || popped_queues->front().offsets.empty()) {
    return ScheduleRetry(index,
                         {StatusCode::kCorrupt, "expected messages from exactly one queue in the pop reply"},
                         &PullLoad::Pop);
  }
  const proto::PoppedQueue& from = popped_queues->front();
  Queue& queue = queues_[index];
  const bool batch = plan_.pop == PerfPop::kBatchAcks;
  const auto popped =
      std::make_shared<Popped>(Popped{std::move(reply.body), batch ? 1 : from.offsets.size()});
  queue.next = from.offsets.back() + 1;
  const auto on_reply = [this, index, popped](const Result<Done>& done) {
    OnAcknowledged(index, *popped, done.status());
  };
  if (++queue.unacked_pops < kUnackedPopsMax) Pop(index);
  net::PopStub stub(*rpc_);
  if (batch) {
    const proto::BatchAck acks{.consumer_group = queue.group,
                               .topic = plan_.topic,
                               .queue_id = from.queue_id,
                               .start_offset = from.start_offset,
                               .pop_time_ms = reply.header.pop_time,
                               .invisible_ms = reply.header.invisible_time,
                               .revive_queue = reply.header.revive_qid,
                               .offsets = from.offsets};
    return stub.AckBatch(queue.target.address, {queue.target.broker_name, {acks}}, kPullTimeout, on_reply);
  }
  for (const int64_t offset : from.offsets) {
    const std::string handle = proto::EncodePopHandle({.start_offset = from.start_offset,
                                                       .pop_time_ms = reply.header.pop_time,
                                                       .invisible_ms = reply.header.invisible_time,
                                                       .revive_queue = reply.header.revive_qid,
                                                       .broker_name = queue.target.broker_name,
                                                       .queue_id = from.queue_id,
                                                       .offset = offset});
    stub.Ack(queue.target.address, {queue.group, plan_.topic, from.queue_id, handle, offset}, kPullTimeout,
             on_reply);
  }
}

void PullLoad::OnAcknowledged(size_t index, Popped& popped, const Status& status) {
  if (closed_) return;
  if (!status.ok()) {
    tally_.CountError(status);
    popped.records = {};  // Count none of this pop's messages.
  }
  if (--popped.acks_left > 0) return;
  CountRecords(popped.records.view());
  if (queues_[index].unacked_pops-- == kUnackedPopsMax) Pop(index);
}

void PullLoad::CountRecords(std::string_view records) {
  const int64_t now = plan_.timers.enabled() ? Duration(env_.clock().Wall().time_since_epoch()).count()
                                             : env_.clock().Monotonic().time_since_epoch().count();
  while (!records.empty()) {
    const auto record = DecodeMessage(records, BodyCheck::kTrust);
    if (!record.ok()) return tally_.CountError(record.status());
    records.remove_prefix(static_cast<size_t>(record->total_bytes));
    ++tally_.received;
    tally_.received_body_bytes += record->body.size();
    const std::string_view body = record->body;
    const bool own =
        body.size() >= kDueBytes &&
        (body.size() < kStampBytes || LoadBigEndian<uint64_t>(body.data() + kDueBytes) == plan_.run_id);
    if (!own) continue;
    ++tally_.received_own;
    ++received_own_;
    const int64_t late = now - LoadBigEndian<int64_t>(body.data());
    tally_.end_to_end.Record(late);
    if (late < 0) ++tally_.early;
  }
}

void PullLoad::Close() {
  closed_ = true;
  rpc_->Shutdown();
}

}  // namespace orbitmq::bench
