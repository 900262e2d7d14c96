// SPDX-License-Identifier: Apache-2.0
#include "broker/access/change_description.h"

#include <string>

#include "broker/config/broker_options.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker {
namespace {

using net::ChangeDescription;

ChangeDescription DescribeUserChange(const net::RequestKind& kind, const proto::CommandView& request) {
  const auto body = proto::DecodeBody<proto::UserInfo>(request.body);
  proto::UserInfo user = body.ok() ? *body : proto::UserInfo();
  if (const auto name = request.Ext("username"); name && !name->empty()) user.username = *name;
  if (user.password) user.password = "(set)";
  return {StrCat("User:", user.username),
          StrCat(net::DescribeRequest(kind, request).detail, " ", proto::EncodeBody(user))};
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
      return DescribeUserChange(kind, request);
    case proto::RequestCode::kAuthDeleteUser:
      return {StrCat("User:", request.Ext("username").value_or("")), {}};
    case proto::RequestCode::kAuthCreateAcl:
    case proto::RequestCode::kAuthUpdateAcl:
      return DescribeAclChange(request);
    case proto::RequestCode::kAuthDeleteAcl:
      return {std::string(request.Ext("subject").value_or("")), net::DescribeRequest(kind, request).detail};
    case proto::RequestCode::kUpdateBrokerConfig:
      return net::DescribeOptionChange(request.body, BrokerOptionTable().rows().options);
    default:
      return net::DescribeRequest(kind, request);
  }
}

}  // namespace orbitmq::broker
