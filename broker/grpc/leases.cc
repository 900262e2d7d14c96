// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/leases.h"

#include <chrono>

#include "broker/grpc/client_session.h"
#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/limits.h"
#include "broker/grpc/lite_calls.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::broker::grpc {
namespace {

using proto::LeaseAction;

// One heartbeat causes a request to each master, so a flood of them is thinned out.
constexpr Duration kExtensionIntervalMin = std::chrono::seconds(1);
// A new master waits only a few seconds for a lease to begin.
constexpr Duration kLeaseBeginRetryDelay = std::chrono::seconds(1);
// Leaves half of the invisible time for further attempts, which is enough for a failover.
constexpr Duration kRenewalInterval = proto::kLeaseTimeout / 2;

std::string RenewalKey(const Delivery& delivery) {
  return StrCat(delivery.group, ' ', delivery.topic, ' ', ReceiptHandleOf(delivery));
}

}  // namespace

proto::Command Leases::RequestOf(const std::string& group, LeaseAction action) const {
  return proto::MakeRequest(proto::RequestCode::kUpdateLease,
                            proto::UpdateLeaseRequestHeader{group, client_id_, static_cast<int32_t>(action)});
}

Async<Done> Leases::Begin(std::vector<Delivery> deliveries) {
  const Delivery& first = deliveries.front();
  proto::Command request = RequestOf(first.group, LeaseAction::kBegin);
  proto::InFlightDeliveryList list;
  for (const Delivery& delivery : deliveries) {
    list.messages.push_back({.offset = *delivery.handle.offset,
                             .pop_time = delivery.handle.pop_time_ms,
                             .queue_id = delivery.handle.queue_id,
                             .topic = SourceOf(delivery)});
  }
  request.body.emplace_back(proto::EncodeBody(list));
  AddTopic(first.topic);
  for (const MonoTime deadline = session_.now() + proto::kLeaseOutageMax; session_.now() < deadline;) {
    auto call =
        session_.CallByName(first.topic, first.broker_name, request, ClientSession::kBackgroundTimeout);
    const Result<proto::Command> reply = co_await call;
    const StatusCode code = reply.status().code();
    if (reply.ok() || code == StatusCode::kPermissionDenied || code == StatusCode::kNotSupported) break;
    (void)co_await SleepUntil(session_.io(), session_.now() + kLeaseBeginRetryDelay);
  }
  co_return Done{};
}

void Leases::AddTopic(const std::string& topic) {
  if (topics_.size() < limits::kGrpcTopicsPerClientMax) topics_.insert(topic);
}

void Leases::Extend(const std::string& group) {
  if (session_.now() < next_extension_) return;
  next_extension_ = session_.now() + kExtensionIntervalMin;
  session_.Run(UpdateAtAllMasters(group, LeaseAction::kExtend));
}

Async<Done> Leases::Release(std::string group) {
  return UpdateAtAllMasters(std::move(group), LeaseAction::kRelease);
}

// A heartbeat names no topics, and may be the only call that reaches this endpoint. But every master at which
// a member has registered has the group's retry topic, unless retryQueueNums is 0.
Async<Done> Leases::UpdateAtAllMasters(std::string group, LeaseAction action) {
  const proto::Command request = RequestOf(group, action);
  // This broker needs no route, which it may lack after a restart.
  session_.Run(session_.Tell({.local = true}, request));
  std::set<std::string> topics = topics_;
  topics.insert(RetryTopic(group));
  auto lookup = session_.cluster().MastersOf(std::move(topics));
  const Result<std::vector<TopicMaster>> masters = co_await lookup;
  std::vector<Async<Done>> updates;
  for (const TopicMaster& master : *masters) {
    if (!master.local) updates.push_back(session_.Tell(master, request));
    if (action == LeaseAction::kRelease) updates.push_back(EndLiteSubscriptions(session_, master, group));
  }
  auto all = session_.RunAll(std::move(updates));
  (void)co_await all;
  co_return Done{};
}

void Renewals::Add(const Delivery& delivery) {
  const MonoTime now = session_.now();
  entries_.insert_or_assign(RenewalKey(delivery), Entry{delivery, now, now + kRenewalInterval});
}

Delivery Renewals::Take(Delivery delivery) {
  if (entries_.empty()) return delivery;
  auto entry = entries_.extract(RenewalKey(delivery));
  return entry ? std::move(entry.mapped().latest) : std::move(delivery);
}

std::vector<Delivery> Renewals::TakeAll() {
  std::vector<Delivery> all;
  for (auto& [key, entry] : std::exchange(entries_, {})) all.push_back(std::move(entry.latest));
  return all;
}

void Renewals::RenewDue() {
  const MonoTime now = session_.now();
  std::erase_if(entries_,
                [now](const auto& item) { return now - item.second.delivered_at > proto::kLeaseTimeMax; });
  for (auto& [key, entry] : entries_) {
    if (entry.renew_at > now) continue;
    entry.renew_at = kNever;
    session_.Run(Renew(key));
  }
}

Async<Done> Renewals::Renew(std::string key) {
  auto entry = entries_.find(key);
  auto change = ChangeInvisibility(session_, entry->second.latest, {proto::kLeaseTimeout},
                                   ClientSession::kBackgroundTimeout);
  Result<Delivery> renewed = co_await change;
  if (entry = entries_.find(key); entry == entries_.end()) co_return Done{};
  if (renewed.ok()) {
    entry->second.latest = *std::move(renewed);
    entry->second.renew_at = session_.now() + kRenewalInterval;
  } else if (ToClientStatus(renewed.status()).code == pb::Code::kInvalidReceiptHandle) {
    entries_.erase(entry);
  } else {
    entry->second.renew_at = session_.now();
  }
  co_return Done{};
}

}  // namespace orbitmq::broker::grpc
