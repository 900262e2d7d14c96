// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/auth_stub.h"

#include <string_view>
#include <utility>
#include <vector>

#include "remoting/protocol/bodies/cluster/broker_inspection.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::net {
namespace {

using proto::RequestCode;

// Only Apache's remarks distinguish these errors from a denial. The interop suite access-control verifies
// them.
Status ClassifyAuthError(const Status& error) {
  constexpr std::pair<std::string_view, StatusCode> kRemarks[] = {
      {" is existed", StatusCode::kAlreadyExists},
      {" is not exist", StatusCode::kNotFound},
      {"The resource is null", StatusCode::kInvalidArgument},
      {"The source ip is invalid", StatusCode::kInvalidArgument}};
  if (error.wire_code() != proto::ResponseCode::kNoPermission) return error;
  for (const auto& [remark, code] : kRemarks) {
    if (error.text().find(remark) != std::string_view::npos)
      return Status(code, proto::RemarkOf(error)).WithWireCode(error.wire_code());
  }
  return error;
}

template <class T>
Completion<T> WithAuthErrors(Completion<T> done) {
  return [done = std::move(done)](Result<T> result) mutable {
    done(result.ok() ? std::move(result) : Result<T>(ClassifyAuthError(result.status())));
  };
}

// `Body` is an Item or a list of them. A reply without a body means that nothing was found.
template <class Body, class Item>
Completion<proto::Command> ExpectItems(Completion<std::vector<Item>> done) {
  using Items = std::vector<Item>;
  return ExpectReply<Items>(WithAuthErrors(std::move(done)),
                            [](const proto::Command& reply) -> Result<Items> {
                              const Bytes bytes = reply.JoinedBody();
                              if (bytes.view().empty()) return Items();
                              auto body = proto::DecodeBody<Body>(bytes.view());
                              if (!body.ok()) return body.status();
                              return Items{*std::move(body)};
                            });
}

proto::Command UserRequest(int32_t code, const proto::UserInfo& user) {
  proto::Command request = NameRequest(code, &proto::UserRequestHeader::username, user.username);
  request.body = {Bytes(proto::EncodeBody(user))};
  return request;
}

proto::Command AclRequest(int32_t code, const proto::AclInfo& acl) {
  proto::Command request = NameRequest(code, &proto::AclRequestHeader::subject, acl.subject);
  request.body = {Bytes(proto::EncodeBody(acl))};
  return request;
}

}  // namespace

void AuthStub::CreateUser(const Endpoint& to, const proto::UserInfo& user, Duration timeout,
                          Completion<Done> done) {
  Invoke(rpc_, to, UserRequest(RequestCode::kAuthCreateUser, user), timeout, WithAuthErrors(std::move(done)));
}

void AuthStub::UpdateUser(const Endpoint& to, const proto::UserInfo& user, Duration timeout,
                          Completion<Done> done) {
  Invoke(rpc_, to, UserRequest(RequestCode::kAuthUpdateUser, user), timeout, WithAuthErrors(std::move(done)));
}

void AuthStub::RotatePassword(const Endpoint& to, const Rotation& rotation, Duration timeout,
                              Completion<Done> done) {
  proto::Command update = UserRequest(RequestCode::kAuthUpdateUser, rotation.user);
  update.ext.Set(proto::kKeepPreviousPasswordKey, std::to_string(rotation.keep_previous_seconds));
  // Apache's broker would ignore the field and lock out the running clients, so first send a request that
  // only OrbitMQ serves. No table is newer than this version, so the response is empty.
  const proto::DataVersion newest{.state_version = INT64_MAX};
  rpc_.Call(
      to, proto::MakeRequest(RequestCode::kGetUserTable, newest), timeout,
      [&rpc = rpc_, to, timeout, update = std::move(update),
       done = std::move(done)](const Result<proto::Command>& reply) mutable {
        const Status probed = reply.ok() ? proto::StatusFromResponse(*reply) : reply.status();
        if (probed.ok()) return Invoke(rpc, to, std::move(update), timeout, WithAuthErrors(std::move(done)));
        done(probed.code() == StatusCode::kNotSupported
                 ? Status(probed.code(), "this broker cannot keep a previous password; nothing was changed")
                 : probed);
      });
}

void AuthStub::DeleteUser(const Endpoint& to, const std::string& name, Duration timeout,
                          Completion<Done> done) {
  Invoke(rpc_, to, NameRequest(RequestCode::kAuthDeleteUser, &proto::UserRequestHeader::username, name),
         timeout, WithAuthErrors(std::move(done)));
}

void AuthStub::GetUser(const Endpoint& to, const std::string& name, Duration timeout,
                       Completion<proto::UserInfoList> done) {
  rpc_.Call(to, NameRequest(RequestCode::kAuthGetUser, &proto::UserRequestHeader::username, name), timeout,
            ExpectItems<proto::UserInfo>(std::move(done)));
}

void AuthStub::ListUsers(const Endpoint& to, const std::string& filter, Duration timeout,
                         Completion<proto::UserInfoList> done) {
  rpc_.Call(to,
            AllowMultiFrameResponse(
                NameRequest(RequestCode::kAuthListUser, &proto::ListUsersRequestHeader::filter, filter)),
            timeout, ExpectItems<proto::UserInfoList>(std::move(done)));
}

void AuthStub::ListProtectedUsers(const Endpoint& to, Duration timeout,
                                  Completion<proto::UserInfoList> done) {
  proto::Command request = BareRequest(RequestCode::kAuthListUser);
  request.ext.Set(proto::kProtectedUsersField, "true");
  rpc_.Call(to, AllowMultiFrameResponse(std::move(request)), timeout,
            ExpectItems<proto::UserInfoList>(std::move(done)));
}

void AuthStub::CreateAcl(const Endpoint& to, const proto::AclInfo& acl, Duration timeout,
                         Completion<Done> done) {
  Invoke(rpc_, to, AclRequest(RequestCode::kAuthCreateAcl, acl), timeout, WithAuthErrors(std::move(done)));
}

void AuthStub::UpdateAcl(const Endpoint& to, const proto::AclInfo& acl, Duration timeout,
                         Completion<Done> done) {
  Invoke(rpc_, to, AclRequest(RequestCode::kAuthUpdateAcl, acl), timeout, WithAuthErrors(std::move(done)));
}

void AuthStub::DeleteAcl(const Endpoint& to, const proto::AclRequestHeader& header, Duration timeout,
                         Completion<Done> done) {
  Invoke(rpc_, to, proto::MakeRequest(RequestCode::kAuthDeleteAcl, header), timeout,
         WithAuthErrors(std::move(done)));
}

void AuthStub::GetAcl(const Endpoint& to, const std::string& subject, Duration timeout,
                      Completion<proto::AclInfoList> done) {
  rpc_.Call(to, NameRequest(RequestCode::kAuthGetAcl, &proto::AclRequestHeader::subject, subject), timeout,
            ExpectItems<proto::AclInfo>(std::move(done)));
}

void AuthStub::ListAcls(const Endpoint& to, const proto::ListAclsRequestHeader& header, Duration timeout,
                        Completion<proto::AclInfoList> done) {
  rpc_.Call(to, AllowMultiFrameResponse(proto::MakeRequest(RequestCode::kAuthListAcl, header)), timeout,
            ExpectItems<proto::AclInfoList>(std::move(done)));
}

void AuthStub::LogInToConsole(const Endpoint& to, const std::string& browser_address, Duration timeout,
                              Completion<Done> done) {
  Invoke(rpc_, to,
         proto::MakeRequest(proto::RequestCode::kConsoleLogin,
                            proto::ConsoleLoginRequestHeader{browser_address}),
         timeout, std::move(done));
}

void AuthStub::GetTableCopies(const Endpoint& to, Duration timeout, Completion<proto::TableCopies> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kGetTableCopies), timeout, std::move(done));
}

void AuthStub::GetTableVariants(const Endpoint& to, const proto::ClusterTableId& id, Duration timeout,
                                Completion<proto::TableVariants> done) {
  Invoke(rpc_, to, AllowMultiFrameResponse(proto::MakeRequest(RequestCode::kReconcileClusterTable, id)),
         timeout, std::move(done));
}

void AuthStub::ChooseTableVariant(const Endpoint& to, const proto::ReconcileTableRequestHeader& choice,
                                  Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, proto::MakeRequest(RequestCode::kReconcileClusterTable, choice), timeout, std::move(done));
}

}  // namespace orbitmq::net
