// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_replay.h"

#include <algorithm>
#include <memory>

#include "broker/pop/limits.h"
#include "common/base/injected_bug.h"
#include "remoting/protocol/headers/grpc_endpoint.h"

namespace orbitmq::broker {
namespace {

// Heartbeats would hide a message whose acknowledgement was lost for hours, and block an ordered queue.
constexpr Millis kDoubtfulLeaseTime = std::chrono::minutes(5);
// An endpoint needs this long to find a new master and to repeat the request that begins a lease.
constexpr Duration kLeaseOfferGracePeriod = std::chrono::seconds(15);

// `age` is the age of the journal record.
InFlightMessage ReadInFlight(ByteReader& in, MonoTime now, Millis age) {
  InFlightMessage message;
  message.pop_ms = in.Read<int64_t>();
  message.renewed_ms = in.Read<int64_t>();
  const Millis left(std::clamp<int64_t>(in.Read<int64_t>(), 0, limits::kPopInvisibleMsMax));
  message.due = now + std::max(Millis(0), left - age);
  message.inherited = left > Millis(0);
  message.redeliveries = in.Read<int32_t>();
  message.skip_retry_count = in.Read<uint8_t>() != 0;
  message.copy_target = static_cast<PopCopyTarget>(in.Read<uint8_t>());
  message.copy_offset_min = in.Read<int64_t>();
  message.message_group = MessageGroup::kUnknown;
  return message;
}

// Whether acknowledgements that followed this journal record may have been lost, although they had succeeded.
bool MayLackLaterAcks(const PopContext& context, const MessageView& record) {
  const auto options = context.service.options.Get();
  const store::RecoveryReport& recovery = context.store.recovery();
  if (record.log_offset < recovery.log_end && !recovery.clean_shutdown &&
      options->flush_disk_type != store::FlushMode::kSync)
    return true;
  const bool replicated_in_sync = options->enable_controller_mode || InSyncReplicas(*options) > 1;
  return record.store_host != context.service.identity.store_host && !replicated_in_sync;
}

}  // namespace

// No heartbeat could arrive while there was no master. `left` is 0 for an offer; `age` is that of the record.
void PopReplay::RestoreLease(InFlightMessage& message, const LeaseHolder::Name& holder, Millis left,
                             Millis age) {
  const MonoTime now = context_.service.env.clock().Monotonic();
  message.lease.holder = tracker_.lease_holders_.FindOrCreate(holder);
  message.lease.holder->alive_until = now + proto::kLeaseTimeout;
  if (left == Millis(0)) {
    message.due = std::max(message.due, now + kLeaseOfferGracePeriod);
  } else {
    message.lease.ends_by = now + std::clamp<Millis>(left - age, Millis(1), proto::kLeaseTimeMax);
  }
}

bool PopReplay::Apply(const MessageView& record, std::string_view entries) {
  const Millis age = std::max(Millis(0), context_.service.env.clock().Wall() - record.born_time);
  const MonoTime now = context_.service.env.clock().Monotonic();
  ByteReader in(entries);
  PopQueue* queue = nullptr;
  InFlightMessage message;
  std::shared_ptr<PopConsumer> next_consumer;
  std::string next_lease_holder;
  Millis next_lease_time{};
  const auto drop_queue_if_deleted = [&] {
    if (queue != nullptr && context_.store.DeletedSince(queue->queue.topic, record))
      tracker_.DropUnlogged(*queue);
  };
  while (in.ok() && in.remaining() > 0) {
    const auto type = in.Read<uint8_t>();
    if (LiteSubscriptions::OwnsEntry(type)) {
      if (!tracker_.lite_subscriptions_.ApplyEntry(type, in)) return false;
      continue;
    }
    const auto entry = static_cast<Entry>(type);
    if (entry == Entry::kQueue) {
      drop_queue_if_deleted();
      OffsetKey key;
      key.queue_id = in.Read<QueueId>();
      key.group = ReadShortText(in);
      key.topic = ReadShortText(in);
      queue = tracker_.Find(key);
      if (queue == nullptr) queue = &tracker_.Add(key);
      continue;
    }
    const auto offset = in.Read<int64_t>();
    if (queue == nullptr || offset < 0 || offset == INT64_MAX) return false;
    if (entry == Entry::kPosition) {
      PopTracker::AdvanceNextOffset(*queue, offset);
      queue->ordered = in.Read<uint8_t>() != 0;
      tracker_.SetAttemptId(*queue, ReadShortText(in));
    } else if (entry == Entry::kUser) {
      next_consumer = std::make_shared<PopConsumer>(0, Holder{.user = ReadShortText(in)});
    } else if (entry == Entry::kLeaseHolder) {
      next_lease_time = Millis(offset);
      if (MayLackLaterAcks(context_, record))
        next_lease_time = std::min(next_lease_time, age + kDoubtfulLeaseTime);
      next_lease_holder = ReadShortText(in);
    } else if (entry == Entry::kInFlight || entry == Entry::kSameAsPrevious) {
      if (entry == Entry::kInFlight) {
        message = ReadInFlight(in, now, age);
        message.consumer = std::move(next_consumer);
        const LeaseHolder::Name holder{queue->group, std::string(message.holder().user),
                                       std::exchange(next_lease_holder, {})};
        if (!holder.client_id.empty() && age < proto::kLeaseOutageMax)
          RestoreLease(message, holder, next_lease_time, age);
      }
      if (message.copy_target > PopCopyTarget::kLast) return false;
      tracker_.PutUnlogged(*queue, offset, message);
      if (BugInjected(Bug::kPopForgetInFlight)) tracker_.Erase(*queue, {offset, offset + 1});
    } else if (entry == Entry::kDone) {
      tracker_.Erase(*queue, {offset, offset + 1});
    } else if (entry == Entry::kCancelled) {
      if (offset >= queue->next) queue->cancelled_copies.insert(offset);
    } else if (entry == Entry::kDropped) {
      tracker_.DropUnlogged(*std::exchange(queue, nullptr));
    } else {
      return false;
    }
  }
  drop_queue_if_deleted();
  return in.ok();
}

}  // namespace orbitmq::broker
