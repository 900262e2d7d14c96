// SPDX-License-Identifier: Apache-2.0
#include "test/sim/lite/lite_load.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "common/message/message_properties.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {
namespace {

// Well below the 5 s after which the pop service wakes all parked pops.
constexpr Millis kLiteWakeUpTimeMax{1000};
constexpr char kSeeker[] = "seeker";  // The parent, lite topic, group and client of Seek.

proto::Command LiteSend(const std::string& parent, const std::string& name, std::string body) {
  std::string properties;
  AppendProperty(properties, kLiteTopicProperty, name);
  return SendToFirstQueue(parent, std::move(body), std::move(properties));
}

}  // namespace

LiteLoad::LiteLoad(LiteClientHost& host, ElectedGroup& replicas)
    : host_(host), cluster_(host.cluster), replicas_(replicas), producer_(host.NewClient()) {
  for (const char* name : {kBlockedLiteTopic, "t1", "t2", "t3", "t4"}) messages_[name];
  CreateParent();
  cluster_.PutTopic(replicas, kSeeker, 1, "+message.type=LITE,+lite.topic.expiration=43200");
  PutLiteGroup(cluster_, replicas, kSeeker, {{proto::lite_attribute::kBindTopic, kSeeker}});
  using Model = LiteConsumers::Model;
  for (const Model model : {Model::kShared, Model::kExclusive, Model::kWildcard})
    groups_.emplace_back(host, replicas, messages_, model);
  Tick();
}

void LiteLoad::CreateParent() {
  cluster_.PutTopic(
      replicas_, kLiteParent, 1,
      StrCat("+message.type=LITE,+", proto::lite_attribute::kExpiration, "=", kExpiration.count()));
}

void LiteLoad::Tick() {
  cluster_.time().After(cluster_.time().Between(20, 600), lifetime_.Guard([this] { Tick(); }));
  if (!active_) return;
  Random& random = cluster_.random();
  const std::string& name = std::next(messages_.begin(), random.Below(messages_.size()))->first;
  for (int i = random.Chance(1, 5) ? 3 : 1; i > 0; --i) Send(name);
  for (LiteConsumers& group : groups_) {
    if (random.Chance(1, 2)) group.ChangeRandomSubscription();
  }
}

const LiteMessage& LiteLoad::Send(const std::string& name) {
  const uint32_t number = send_count_++;
  LiteMessage& message = messages_.at(name)[number];
  ++open_sends_;
  auto on_reply = [=, this, &message](const Result<proto::SendMessageResponseHeader>& reply) {
    --open_sends_;
    cluster_.world().log.Add(
        StrCat("send ", name, " ", number, " to ", replicas_.name, ": ", reply.status().ToString()));
    if (!reply.ok()) return;
    ++host_.counts["stored"];
    message.parent_offset = reply->queue_offset;
    message.stored_at = std::min(message.stored_at, cluster_.now());
  };
  std::string body =
      MakeBody(cluster_.world().history.seed, number, kBodyBytesMin + cluster_.random().Below(200));
  producer_->Call(replicas_.master->address(), LiteSend(kLiteParent, name, std::move(body)),
                  LiteClientHost::kCallTimeout,
                  net::ExpectHeader<proto::SendMessageResponseHeader>(lifetime_.Guard(on_reply)));
  return message;
}

void LiteLoad::SendAndWait(const std::string& name) {
  for (int attempt = 0; attempt < 30; ++attempt, cluster_.RunFor(Millis(500))) {
    const LiteMessage& message = Send(name);
    cluster_.Await(LiteClientHost::kCallTimeout, [this] { return open_sends_ == 0; });
    if (message.stored_at != kNever || cluster_.failed()) return;
  }
  cluster_.Report("liveness", StrCat(replicas_.name, " rejects the messages of ", name));
}

bool LiteLoad::HasOpenRequests() const {
  return open_sends_ > 0 || std::ranges::any_of(groups_, &LiteConsumers::changing);
}

bool LiteLoad::CheckProgress() {
  bool more = HasOpenRequests();
  for (LiteConsumers& group : groups_) {
    for (const auto& entry : messages_) {
      const std::string& name = entry.first;
      const auto since = [&] {
        return std::max(group.checker().DeliverableSince(name), host_.healthy_since);
      };
      const MonoTime overdue = cluster_.now() - kLiteWakeUpTimeMax;
      if (since() < overdue) {
        group.ReadDeadLetters();  // The message may have used up its retries.
        if (since() < overdue)
          group.checker().Report("lite-wake-up", name, "does not reach a parked subscriber");
      }
      more |= since() < cluster_.now() + std::chrono::minutes(1);
    }
  }
  return more;
}

void LiteLoad::Seek() {
  using Option = proto::LiteOffsetOption;
  const QueueKey queue{LiteQueueName(kSeeker, kSeeker), 0};
  const auto send = [&] {
    cluster_.CallMaster(replicas_, LiteSend(kSeeker, kSeeker, "m"));
    cluster_.RunFor(Millis(200));
    return cluster_.QueueEnd(replicas_, queue);
  };
  const int64_t middle = send();
  const int64_t middle_ms = host_.env.clock().WallMillis() - 1;
  const int64_t end = send();
  const int64_t start = cluster_.QueueStart(*replicas_.master, queue);
  const int64_t any = cluster_.random().Between(start, end);
  const std::pair<Option, int64_t> choices[] = {{{std::string(Option::kPolicy), Option::kMin}, start},
                                                {{std::string(Option::kPolicy), Option::kMax}, end},
                                                {{std::string(Option::kOffset), any}, any},
                                                {{std::string(Option::kTimestamp), middle_ms}, middle}};
  const auto& [option, offset] = choices[cluster_.random().Below(std::size(choices))];
  cluster_.world().log.Add(StrCat("seeking to ", option.type, " ", option.value));
  seek_offset_ = offset;
  Resubscribe(option);
}

void LiteLoad::Resubscribe(const proto::LiteOffsetOption& option) {
  proto::LiteSubscriptionChange change{
      std::string(proto::lite_action::kPartialRemove), kSeeker, kSeeker, {kSeeker}, {}, kSeeker};
  cluster_.CallMaster(replicas_, LiteSubscriptionRequest(change));
  change.action = proto::lite_action::kPartialAdd;
  change.offset_option = option;
  cluster_.CallMaster(replicas_, LiteSubscriptionRequest(change));
}

void LiteLoad::CheckSeek() {
  cluster_.CallMaster(replicas_, LiteSend(kSeeker, kSeeker, "m"));
  const proto::PopLiteMessageRequestHeader pop{kSeeker, kSeeker, kSeeker, 1, 1000, 1000};
  const Bytes body =
      cluster_.CallMaster(replicas_, proto::MakeRequest(proto::RequestCode::kPopLiteMessage, pop))
          .JoinedBody();
  const auto record = DecodeMessage(body.view(), BodyCheck::kVerifyCrc);
  const auto position = record.ok() ? proto::LitePositionOf(*record) : std::nullopt;
  const int64_t offset = position ? position->offset : -1;
  if (offset != seek_offset_)
    cluster_.Report("lite-start",
                    StrCat("a subscriber starts at offset ", offset, ", not at ", seek_offset_));
  // The next Seek must override either a higher committed offset or an in-flight message.
  using Option = proto::LiteOffsetOption;
  if (cluster_.random().Chance(2, 3)) Resubscribe({std::string(Option::kPolicy), Option::kMax});
}

}  // namespace orbitmq::sim
