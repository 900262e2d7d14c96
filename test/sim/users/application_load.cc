// SPDX-License-Identifier: Apache-2.0
#include "test/sim/users/application_load.h"

#include <algorithm>
#include <chrono>
#include <span>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/topics/topic_consumers.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"
#include "test/sim/users/user_load.h"

namespace orbitmq::sim {
namespace {

constexpr char kShopUser[] = "shop";
constexpr char kShopNewPassword[] = "rotated";
constexpr char kShopTopic[] = "orders";
constexpr char kShopGroup[] = "billing";

proto::Command NewShopPasswordRequest() {
  return PutUserRequest(proto::RequestCode::kAuthUpdateUser,
                        {.password = kShopNewPassword, .username = kShopUser});
}

}  // namespace

struct ApplicationLoad::Login final : CredentialsProvider {
  ClientCredentials Get() override { return {kShopUser, password}; }
  std::string password = "original";
};

ApplicationLoad::ApplicationLoad(GroupCluster& cluster)
    : cluster_(cluster), login_(std::make_shared<Login>()) {
  CallFirstMaster(PutUserRequest(proto::RequestCode::kAuthCreateUser,
                                 {.password = login_->password, .username = kShopUser}));
  CallFirstMaster(AllowRequest(kShopUser, StrCat("Topic:", kShopTopic)));
  CallFirstMaster(AllowRequest(kShopUser, StrCat("Group:", kShopGroup)));
  for (ElectedGroup& group : cluster_.groups()) cluster_.PutTopic(group, kShopTopic, 1);
  cluster_.PutConsumerGroup(kShopGroup);
  cluster_.RunFor(std::chrono::seconds(1));  // The routes.

  PushConsumerOptions consumer;
  consumer.client.credentials_provider = login_;
  consumer.group = kShopGroup;
  consumer.subscriptions = {{kShopTopic}};
  consumer.consume_from = ConsumeFrom::kLastOffset;
  consumer.untrimmed_queues_from_first = false;
  cluster_.AddClient<ConsumerNode>("consumer", consumer,
                                   [this](std::span<const ReceivedMessage> messages, ConsumeContext&) {
                                     for (const ReceivedMessage& message : messages)
                                       received_.emplace(message.body());
                                     return ConsumeResult::kSuccess;
                                   });
  cluster_.RunFor(std::chrono::seconds(3));  // The group finds the queues empty.

  ProducerOptions producer{.group = "shops", .send_timeout = std::chrono::seconds(10)};
  producer.client.credentials_provider = login_;
  producer_ = &cluster_.AddClient<ProducerNode>("producer", producer);
  Send();
}

void ApplicationLoad::Send() {
  Message message;
  message.topic = kShopTopic;
  message.body = StrCat("order ", ++sent_count_);
  const bool required = !tolerates_failures_;
  required_count_ += required ? 1 : 0;
  auto on_sent = [this, required, body = message.body](const Result<SendResult>& sent) {
    required_count_ -= required ? 1 : 0;
    if (sent.ok() && sent->status == SendStatus::kOk) {
      acked_.insert(body);
      used_groups_.insert(sent->queue.broker_name);
    } else if (required) {
      cluster_.Report(
          "send",
          StrCat(body, " failed without a fault: ", sent.ok() ? "not replicated" : sent.status().text()));
    }
  };
  producer_->producer().Send(message, {}, lifetime_.Guard(on_sent));
  cluster_.time().After(cluster_.time().Between(0, required ? 100 : 500),
                        lifetime_.Guard([this] { Send(); }));
}

void ApplicationLoad::ExtendTo(ElectedGroup& group) {
  proto::Command query = proto::MakeRequest(proto::RequestCode::kQueryTopicConsumeByWho,
                                            proto::QueryTopicConsumeByWhoRequestHeader{kShopTopic});
  query.ext.Set(proto::kClusteringOnlyField, "true");
  const auto consumers = proto::DecodeBody<proto::GroupList>(
      cluster_.CallMaster(cluster_.groups().front(), query).JoinedBody().view());
  if (!consumers.ok()) return cluster_.Report("delivery", consumers.status().ToString());
  proto::TopicsWithConsumers body;
  body.orbitmq_consumers[kShopTopic].insert(consumers->group_list.begin(), consumers->group_list.end());
  proto::Command update = proto::MakeRequest(proto::RequestCode::kUpdateAndCreateTopic,
                                             proto::CreateTopicRequestHeader{kShopTopic, "TBW102", 1, 1, 6});
  update.body.emplace_back(proto::EncodeBody(body));
  cluster_.CallMaster(group, update);
  if (cluster_.Await(std::chrono::seconds(30), [&] { return used_groups_.contains(group.name); })) return;
  cluster_.Report("liveness", StrCat("no send has reached ", group.name));
}

void ApplicationLoad::AddPassword() {
  proto::Command request = NewShopPasswordRequest();
  request.ext.Set(proto::kKeepPreviousPasswordKey, "3600");
  CallFirstMaster(request);
}

void ApplicationLoad::DropOldPassword() {
  login_->password = kShopNewPassword;
  cluster_.RunFor(std::chrono::seconds(1));
  CallFirstMaster(NewShopPasswordRequest());
}

void ApplicationLoad::TolerateFailures() {
  tolerates_failures_ = true;
  if (cluster_.Await(std::chrono::minutes(1), [this] { return required_count_ == 0; })) return;
  cluster_.Report("liveness", "a send has not completed");
}

void ApplicationLoad::Finish() {
  lifetime_.Renew();
  for (const std::string& body : acked_) {
    if (!cluster_.Await(std::chrono::minutes(1), [&] { return received_.contains(body); }))
      cluster_.Report("delivery", StrCat("the consumer group has not received ", body));
  }
}

}  // namespace orbitmq::sim
