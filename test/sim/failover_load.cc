// SPDX-License-Identifier: Apache-2.0
#include "test/sim/failover_load.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

constexpr int kCommittingGroups = 40;
constexpr size_t kSendsPerBroker = 2;

std::string GroupName(int number) { return StrCat("G", number); }

bool Succeeded(const Result<proto::Command>& reply) {
  return reply.ok() && reply->code == ResponseCode::kSuccess;
}

}  // namespace

void FailoverLoad::StartPolling() {
  healthy_since_.assign(deps_.controllers.size(), kNever);
  epochs_.resize(deps_.brokers.size());
  for (size_t i = 0; i < deps_.controllers.size(); ++i) PollController(i);
  for (size_t i = 0; i < deps_.brokers.size(); ++i) PollBroker(i);
}

void FailoverLoad::PollController(size_t index) {
  const Endpoint at = deps_.controllers[index];
  const MonoTime now = deps_.world.scheduler.now();
  auto on_group = [this, at, now](const Result<proto::BrokerReplicasInfo>& body) {
    if (!body.ok() || !body->replicas_info_table.contains(kBrokerName)) return;
    const proto::ReplicasInfo& response = body->replicas_info_table.at(kBrokerName);
    if (response.master_address) deps_.checker.OnMaster(response.master_epoch, *response.master_address);
    if (response.sync_state_set_epoch < group_.sync_state_set_epoch) return;
    group_ = response;
    group_polled_at_ = now;
    leader_ = at;
  };
  auto on_reply = [this, index, at, now, on_group](const Result<proto::GetMetaDataResponseHeader>& response) {
    deps_.time.After(deps_.time.Between(80, 160), [this, index] { PollController(index); });
    const bool healthy = response.ok() && response->problem.empty() &&
                         Split(response->voters, ';').size() == healthy_since_.size();
    healthy_since_[index] = healthy ? std::min(healthy_since_[index], now) : kNever;
    if (response.ok()) deps_.checker.OnControllerStatus(*response);
    if (!response.ok() || !response->is_leader) return;
    deps_.probe.Call(at, net::BareRequest(RequestCode::kControllerGetSyncStateData, "[]"),
                     net::ExpectBody<proto::BrokerReplicasInfo>(on_group));
  };
  deps_.probe.Call(at, net::BareRequest(RequestCode::kControllerGetMetadataInfo),
                   net::ExpectHeader<proto::GetMetaDataResponseHeader>(on_reply));
}

void FailoverLoad::PollBroker(size_t index) {
  deps_.probe.Call(
      deps_.brokers[index], net::BareRequest(RequestCode::kGetBrokerEpochCache),
      net::ExpectBody<proto::EpochEntryCache>([this, index](const Result<proto::EpochEntryCache>& response) {
        deps_.time.After(deps_.time.Between(50, 150), [this, index] { PollBroker(index); });
        if (!response.ok()) return;
        deps_.checker.OnBrokerEpochs(deps_.brokers[index].ToString(), *response);
        epochs_[index] = response->epoch_list;
      }));
}

void FailoverLoad::Start(const Endpoint& master) {
  for (int i = 0; i < kCommittingGroups; ++i) {
    proto::SubscriptionGroupConfig group;
    group.group_name = GroupName(i);
    deps_.probe.Call(
        master, net::BareRequest(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group)),
        [](const Result<proto::Command>&) {});
  }
  running_ = true;
  for (size_t i = 0; i < deps_.brokers.size(); ++i) {
    for (size_t lane = 0; lane < kSendsPerBroker; ++lane) Send(i);
    Pull(i);
  }
  Commit();
  Query();
}

void FailoverLoad::Send(size_t broker) {
  if (!running_) return;
  RunHistory& history = deps_.world.history;
  const auto number = static_cast<uint32_t>(history.messages.size());
  SentMessage& sent = history.messages.emplace_back();
  sent.number = number;
  sent.body_bytes = kBodyBytesMin + deps_.random.Below(deps_.random.Chance(1, 30) ? 20'000 : 600);
  proto::Command request = NumberedSend(history.seed, kTopic, sent);
  // Delayed and timer messages must survive a change of master.
  const bool delayed = deps_.random.Chance(1, 10);
  if (delayed)
    request.ext.Set("properties", number % 2 == 0 ? "DELAY\x01"
                                                    "1\x02"
                                                  : "TIMER_DELAY_MS\x01"
                                                    "700\x02");
  const int32_t epoch = deps_.checker.newest_epoch();
  deps_.probe.Call(deps_.brokers[broker], std::move(request), [=, this](const Result<proto::Command>& reply) {
    deps_.time.After(deps_.time.Between(20, 200), [this, broker] { Send(broker); });
    if (!Succeeded(reply)) return;
    const auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(*reply);
    acked_.insert(number);
    deps_.checker.Acknowledge({number, DecodeOffsetMessageId(header->msg_id)->log_offset.value, epoch});
    if (!delayed) deps_.checker.OnMessageAt(header->queue_id, header->queue_offset, number, "acknowledged");
  });
}

void FailoverLoad::Pull(size_t broker) {
  if (!running_) return;
  proto::PullMessageRequestHeader header;
  header.consumer_group = GroupName(0);
  header.topic = kTopic;
  header.queue_id = static_cast<QueueId>(deps_.random.Below(2));
  header.queue_offset = readers_[broker][header.queue_id];
  header.max_msg_nums = 32;
  header.sys_flag = pull_flag::kSubscription;
  header.subscription = "*";
  header.expression_type = "TAG";
  auto on_reply = [this, broker](const Result<proto::Command>& reply) {
    deps_.time.After(deps_.time.Between(20, 120), [this, broker] { Pull(broker); });
    if (!Succeeded(reply)) return;
    const Bytes body = reply->JoinedBody();
    for (std::string_view rest = body.view(); !rest.empty(); ++read_count_) {
      const auto record = DecodeMessage(rest, BodyCheck::kVerifyCrc);
      const auto number = record.ok() ? ReadBody(deps_.world.history.seed, record->body) : std::nullopt;
      if (!number) return deps_.world.history.findings.Add("placement", "a pull returned a corrupt message");
      deps_.checker.OnMessageAt(record->queue_id, record->queue_offset.value, *number, "read");
      readers_[broker][record->queue_id] = record->queue_offset.value + 1;
      if (record->queue_id == 0) read_to_ = std::max(read_to_, record->queue_offset.value + 1);
      rest.remove_prefix(static_cast<size_t>(record->total_bytes));
    }
  };
  deps_.probe.Call(deps_.brokers[broker], proto::MakeRequest(RequestCode::kPullMessage, header), on_reply);
}

void FailoverLoad::Commit() {
  if (!running_ || committing_ == kCommittingGroups) return;
  proto::UpdateConsumerOffsetRequestHeader header;
  header.consumer_group = GroupName(committing_);
  header.topic = kTopic;
  header.commit_offset = read_to_;
  auto on_reply = [this, header](const Result<proto::Command>& reply) {
    deps_.time.After(deps_.time.Between(50, 200), [this] { Commit(); });
    commit_count_ += Succeeded(reply) ? 1 : 0;
    if (Succeeded(reply)) return deps_.checker.OnCommitted(header.consumer_group, header.commit_offset);
    // The request may still arrive and would legitimately lower a later commit, so switch to the next group.
    const bool in_flight = reply.ok() ? reply->code == ResponseCode::kSystemError
                                      : reply.status().code() == StatusCode::kUnknown;
    if (in_flight) ++committing_;
  };
  deps_.probe.Call(AnyBroker(), proto::MakeRequest(RequestCode::kUpdateConsumerOffset, header), on_reply);
}

void FailoverLoad::Query() {
  if (!running_) return;
  proto::QueryConsumerOffsetRequestHeader header;
  header.consumer_group = GroupName(std::max(0, committing_ - static_cast<int>(deps_.random.Below(3))));
  header.topic = kTopic;
  using Reply = proto::QueryConsumerOffsetResponseHeader;
  auto on_reply = [this, group = header.consumer_group,
                   floor = deps_.checker.floor(header.consumer_group)](const Result<proto::Command>& reply) {
    deps_.time.After(deps_.time.Between(30, 150), [this] { Query(); });
    // A remark means that the broker's disk is full and it responded without the durability guarantee.
    if (!Succeeded(reply) || !reply->remark.empty()) return;
    deps_.checker.OnOffsetQueried(group, floor, proto::DecodeHeader<Reply>(*reply)->offset);
  };
  deps_.probe.Call(AnyBroker(), proto::MakeRequest(RequestCode::kQueryConsumerOffset, header), on_reply);
}

std::string FailoverLoad::Summary() const {
  return StrCat("sent ", deps_.world.history.messages.size(), " acked ", acked_.size(), " read ", read_count_,
                " commits ", commit_count_, " epochs ", group_.master_epoch);
}

}  // namespace orbitmq::sim
