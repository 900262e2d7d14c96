// SPDX-License-Identifier: Apache-2.0
#include "test/sim/admin_load.h"

#include <optional>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {

using proto::MakeRequest;
using proto::RequestCode;

std::deque<AdminLoad::Step> AdminLoad::DrawScript(const std::string& name) {
  const auto create = [&](int32_t queues) {
    return Step{MakeRequest(RequestCode::kUpdateAndCreateTopic,
                            proto::CreateTopicRequestHeader{name, "TBW102", queues, queues, 6}),
                {{"queues", queues}}};
  };
  const auto send = [&](int64_t messages) {
    proto::SendMessageRequestHeader header;
    header.producer_group = "P";
    header.topic = name;
    header.default_topic = "none";  // The send must not create the topic.
    Step step{MakeRequest(RequestCode::kSendMessage, header), {{"messages", messages}}};
    step.request.body.emplace_back(std::string("admin"));
    return step;
  };
  proto::SubscriptionGroupConfig group;
  group.group_name = name;
  group.retry_max_times = 7;
  const Step put_group{
      net::BareRequest(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group)),
      {{"retries", 7}}};
  proto::UpdateConsumerOffsetRequestHeader commit;
  commit.consumer_group = commit.topic = name;
  commit.commit_offset = 2;
  std::deque<Step> script{create(3),
                          send(1),
                          send(2),
                          put_group,
                          {MakeRequest(RequestCode::kUpdateConsumerOffset, commit), {{"offset", 2}}}};
  const proto::DeleteTopicRequestHeader topic{name};
  switch (deps_.random.Below(4)) {
    case 0:
      script.push_back({MakeRequest(RequestCode::kDeleteTopicInBroker, topic),
                        {{"queues", -1}, {"messages", 0}, {"offset", 0}}});
      script.push_back(create(2));
      script.push_back(send(1));
      break;
    case 1:
      script.push_back({MakeRequest(RequestCode::kPurgeTopic, topic), {{"messages", 0}}});
      script.push_back(send(1));
      break;
    case 2:
      script.push_back({MakeRequest(RequestCode::kInvokeBrokerToResetOffset,
                                    proto::ResetOffsetRequestHeader{name, name, 0, 1}),
                        {{"offset", 1}}});
      break;
    default:
      const proto::SetMessageRequestModeRequestBody mode{name, proto::MessageRequestMode::kPop, 0, name};
      script.push_back(
          {net::BareRequest(RequestCode::kSetMessageRequestMode, proto::EncodeBody(mode)), {{"pop", 1}}});
      script.push_back({MakeRequest(RequestCode::kDeleteSubscriptiongroup,
                                    proto::DeleteSubscriptionGroupRequestHeader{name, true}),
                        {{"retries", -1}, {"pop", 0}, {"offset", 0}}});
  }
  // Shorten some scripts, because later steps would mask the loss of an earlier one.
  script.resize(script.size() - deps_.random.Below(3));
  return script;
}

void AdminLoad::Start() {
  running_ = true;
  NextSubject();
}

void AdminLoad::NextSubject() {
  if (!running_) return;
  const std::string name = StrCat("admin", subjects_.size());
  subjects_.push_back(
      {name,
       deps_.master(),
       DrawScript(name),
       {{"queues", {-1}}, {"messages", {0}}, {"retries", {-1}}, {"offset", {0}}, {"pop", {0}}}});
  NextStep(subjects_.back());
  deps_.time.After(deps_.time.Between(100, 700), [this] { NextSubject(); });
}

void AdminLoad::NextStep(Subject& subject) {
  if (!running_ || subject.script.empty()) return;
  Step step = std::move(subject.script.front());
  subject.script.pop_front();
  for (const auto& [property, value] : step.effect) subject.allowed[property].insert(value);
  probe_.Call(subject.broker, std::move(step.request),
              [this, &subject, effect = step.effect](const Result<proto::Command>& reply) {
                if (!reply.ok() || reply->code != proto::ResponseCode::kSuccess) return;
                ++acknowledged_;
                for (const auto& [property, value] : effect) subject.allowed[property] = {value};
                deps_.time.After(deps_.time.Between(0, 100), [this, &subject] { NextStep(subject); });
              });
}

proto::Command AdminLoad::Call(proto::Command request) {
  std::optional<Result<proto::Command>> reply;
  // The first attempt may use a connection that a fault has blackholed.
  for (int attempt = 0; attempt < 3 && !(reply && reply->ok()); ++attempt) {
    reply.reset();
    probe_.Call(deps_.master(), request, [&reply](Result<proto::Command> got) { reply = std::move(got); });
    deps_.world.scheduler.RunUntil(kNever, [&reply] { return reply.has_value(); });
  }
  if (reply->ok()) return **reply;
  deps_.world.history.findings.Add("liveness",
                                   StrCat("the master does not respond: ", reply->status().text()));
  return {};
}

AdminLoad::Values AdminLoad::Observe(const std::string& name) {
  Values values{{"queues", -1}, {"messages", 0}};
  const auto stats = proto::DecodeBody<proto::TopicStatsTable>(
      Call(MakeRequest(RequestCode::kGetTopicStatsInfo, proto::GetTopicStatsInfoRequestHeader{name}))
          .JoinedBody()
          .view());
  if (stats.ok()) {
    values["queues"] = std::ssize(stats->offset_table);
    for (const auto& [queue, range] : stats->offset_table)
      values["messages"] += range.max_offset - range.min_offset;
  }
  proto::QueryConsumerOffsetRequestHeader query;
  query.consumer_group = query.topic = name;
  const auto offset = proto::DecodeHeader<proto::QueryConsumerOffsetResponseHeader>(
      Call(MakeRequest(RequestCode::kQueryConsumerOffset, query)));
  values["offset"] = offset.ok() ? offset->offset : 0;
  return values;
}

void AdminLoad::Check() {
  const auto groups = proto::DecodeBody<proto::SubscriptionGroupWrapper>(
      Call(net::BareRequest(RequestCode::kGetAllSubscriptiongroupConfig)).JoinedBody().view());
  const auto modes = proto::DecodeBody<proto::MessageRequestModeSerializeWrapper>(
      Call(net::BareRequest(RequestCode::kGetAllMessageRequestMode)).JoinedBody().view());
  if (!groups.ok() || !modes.ok())
    return deps_.world.history.findings.Add("admin", "cannot read the consumer groups");
  for (const Subject& subject : subjects_) {
    Values values = Observe(subject.name);
    const auto group = groups->subscription_group_table.find(subject.name);
    values["retries"] = group == groups->subscription_group_table.end() ? -1 : group->second.retry_max_times;
    values["pop"] = modes->message_request_mode_map.contains(subject.name) ? 1 : 0;
    for (const auto& [property, allowed] : subject.allowed) {
      if (allowed.contains(values[property])) continue;
      deps_.world.history.findings.Add(
          "admin", StrCat("an acknowledged change was lost: ", subject.name, " has ", property, " ",
                          values[property], " instead of ", *allowed.begin()));
    }
  }
}

std::string AdminLoad::Summary() const { return StrCat(" admin ", acknowledged_); }

}  // namespace orbitmq::sim
