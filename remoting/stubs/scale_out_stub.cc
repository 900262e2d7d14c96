// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/scale_out_stub.h"

#include <utility>

#include "common/message/names.h"
#include "remoting/stubs/stub_call.h"
#include "remoting/stubs/table_pages.h"

namespace orbitmq::net {
namespace {

using ModeTable = proto::MessageRequestModeSerializeWrapper;

GroupSettingsTable GroupSettingsOf(proto::SubscriptionGroupWrapper groups, const ModeTable& modes) {
  GroupSettingsTable table;
  for (auto& [name, config] : groups.subscription_group_table) {
    if (IsSystemGroup(name) || IsPredefinedGroup(name)) continue;
    GroupSettings& settings = table[name];
    settings.config = std::move(config);
    settings.config.group_name = name;
    for (const auto& [topic, bits] : groups.forbidden_table[name]) {
      if ((bits & proto::kPermRead) != 0) settings.forbidden_topics.insert(topic);
    }
  }
  for (const auto& [topic, by_group] : modes.message_request_mode_map) {
    for (const auto& [name, entry] : by_group) {
      if (entry.mode && table.contains(name))
        table[name].modes[topic] = {name, entry.mode, entry.pop_share_queue_num, topic};
    }
  }
  return table;
}

}  // namespace

std::set<std::string> MergeGroupSettings(const GroupSettingsTable& more, GroupSettingsTable& merged) {
  std::set<std::string> conflicts;
  for (const auto& [name, offered] : more) {
    GroupSettings& settings = merged.try_emplace(name, offered).first->second;
    if (settings.config != offered.config) conflicts.insert(name);
    if (settings.config == proto::SubscriptionGroupConfig{.group_name = name})
      settings.config = offered.config;
    settings.forbidden_topics.insert(offered.forbidden_topics.begin(), offered.forbidden_topics.end());
    for (const auto& [topic, mode] : offered.modes) {
      if (settings.modes.try_emplace(topic, mode).first->second != mode) conflicts.insert(name);
    }
  }
  return conflicts;
}

void ScaleOutStub::GetGroupSettings(const Endpoint& to, Duration timeout,
                                    Completion<GroupSettingsTable> done) {
  using Groups = proto::SubscriptionGroupWrapper;
  auto on_groups = [&rpc = rpc_, to, timeout, then = std::move(done)](Result<Groups> groups) mutable {
    if (!groups.ok()) return then(groups.status());
    auto on_modes = [table = *std::move(groups), finish = std::move(then)](Result<ModeTable> modes) mutable {
      // Apache 4.x has no modes.
      if (modes.status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported) modes = ModeTable{};
      if (!modes.ok()) return finish(modes.status());
      finish(GroupSettingsOf(std::move(table), *modes));
    };
    Invoke<ModeTable>(rpc, to,
                      AllowMultiFrameResponse(BareRequest(proto::RequestCode::kGetAllMessageRequestMode)),
                      timeout, std::move(on_modes));
  };
  FetchTable<Groups>(rpc_, to, timeout, std::move(on_groups));
}

void ScaleOutStub::GetGroupStarts(const Endpoint& to, Duration timeout,
                                  Completion<proto::SubscriptionGroupWrapper> done) {
  proto::Command request = BareRequest(proto::RequestCode::kGetAllSubscriptiongroupConfig);
  request.ext.Set(proto::kGroupStartsField, "true");
  Invoke(rpc_, to, AllowMultiFrameResponse(std::move(request)), timeout, std::move(done));
}

void ScaleOutStub::SetForbidden(const Endpoint& to, const proto::UpdateGroupForbiddenRequestHeader& header,
                                Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, proto::MakeRequest(proto::RequestCode::kUpdateAndGetGroupForbidden, header), timeout,
         std::move(done));
}

void ScaleOutStub::PresetMode(const Endpoint& to, const proto::SetMessageRequestModeRequestBody& body,
                              Duration timeout, Completion<Done> done) {
  proto::Command request = BareRequest(proto::RequestCode::kSetMessageRequestMode, proto::EncodeBody(body));
  request.ext.Set(proto::kBeforeTopicField, "true");
  Invoke(rpc_, to, std::move(request), timeout, std::move(done));
}

void ScaleOutStub::GetClusteringGroups(const Endpoint& to, const std::string& topic, Duration timeout,
                                       Completion<proto::GroupList> done) {
  proto::Command request = NameRequest(proto::RequestCode::kQueryTopicConsumeByWho,
                                       &proto::QueryTopicConsumeByWhoRequestHeader::topic, topic);
  request.ext.Set(proto::kClusteringOnlyField, "true");
  Invoke(rpc_, to, AllowMultiFrameResponse(std::move(request)), timeout, std::move(done));
}

void ScaleOutStub::UpdateTopic(const Endpoint& to, const proto::CreateTopicRequestHeader& header,
                               const std::set<std::string>& groups, Duration timeout, Completion<Done> done) {
  proto::Command request = proto::MakeRequest(proto::RequestCode::kUpdateAndCreateTopic, header);
  if (!groups.empty()) {
    const proto::TopicsWithConsumers body{.orbitmq_consumers = {{header.topic, groups}}};
    request.body.push_back(Bytes(proto::EncodeBody(body)));
  }
  Invoke(rpc_, to, std::move(request), timeout, std::move(done));
}

void ScaleOutStub::UpdateTopics(const Endpoint& to, const proto::TopicsWithConsumers& body, Duration timeout,
                                Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(proto::RequestCode::kUpdateAndCreateTopicList, proto::EncodeBody(body)),
         timeout, std::move(done));
}

}  // namespace orbitmq::net
