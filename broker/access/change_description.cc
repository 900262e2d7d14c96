// SPDX-License-Identifier: Apache-2.0
#include "broker/access/change_description.h"

#include <string_view>
#include <vector>

#include "broker/config/broker_options.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/stored_users.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::broker {
namespace {

std::string FieldsOf(const proto::CommandView& request) {
  std::vector<std::string> fields;
  for (const auto& [key, value] : request.ext) {
    if (net::IsSignatureField(key) || key == proto::kOnBehalfOfUserKey || key == proto::kOnBehalfOfAddressKey)
      continue;
    fields.push_back(StrCat(Printable(key), "=", Printable(value, 256)));
  }
  return Join(fields, " ");
}

// Shows a value only for options that are known not to be secret.
std::string SettingsOf(std::string_view body) {
  const auto entries = ParseProperties(body, "request");
  if (!entries.ok()) return {};
  std::vector<std::string> settings;
  for (const ConfigEntry& entry : *entries) {
    bool shown = false;
    for (const OptionSpec& spec : BrokerOptionTable().rows().options)
      shown |= spec.name == entry.key && !spec.secret;
    settings.push_back(shown ? StrCat(entry.key, "=", entry.value) : entry.key);
  }
  return Join(settings, " ");
}

ChangeDescription DescribeUserChange(const proto::CommandView& request) {
  const auto body = proto::DecodeBody<proto::UserInfo>(request.body);
  proto::UserInfo user = body.ok() ? *body : proto::UserInfo();
  if (const auto name = request.Ext("username"); name && !name->empty()) user.username = *name;
  if (user.password) user.password = "(set)";
  return {StrCat("User:", user.username), StrCat(FieldsOf(request), " ", proto::EncodeBody(user))};
}

ChangeDescription DescribeAclChange(const proto::CommandView& request) {
  const auto acl = proto::DecodeBody<proto::AclInfo>(request.body);
  const std::string subject(request.Ext("subject").value_or(""));
  if (!acl.ok()) return {subject, {}};
  return {acl->subject.empty() ? subject : acl->subject, proto::EncodeBody(*acl)};
}

}  // namespace

ChangeDescription DescribeChange(const net::RequestKind& kind, const proto::CommandView& request) {
  switch (kind.code) {
    case proto::RequestCode::kAuthCreateUser:
    case proto::RequestCode::kAuthUpdateUser:
      return DescribeUserChange(request);
    case proto::RequestCode::kAuthDeleteUser:
      return {StrCat("User:", request.Ext("username").value_or("")), {}};
    case proto::RequestCode::kAuthCreateAcl:
    case proto::RequestCode::kAuthUpdateAcl:
      return DescribeAclChange(request);
    case proto::RequestCode::kAuthDeleteAcl:
      return {std::string(request.Ext("subject").value_or("")), FieldsOf(request)};
    case proto::RequestCode::kUpdateBrokerConfig:
      return {"Cluster", SettingsOf(request.body)};
    default:
      break;
  }
  std::vector<std::string> resources;
  if (const auto subjects = net::SubjectsOf(kind, request); subjects.ok()) {
    for (const std::string& topic : subjects->topics) resources.push_back("Topic:" + topic);
    for (const std::string& group : subjects->groups) resources.push_back("Group:" + group);
  }
  return {resources.empty() ? "Cluster" : Join(resources, " "), FieldsOf(request)};
}

}  // namespace orbitmq::broker
