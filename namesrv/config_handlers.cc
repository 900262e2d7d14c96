// SPDX-License-Identifier: Apache-2.0
#include "namesrv/config_handlers.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/config/config_file.h"
#include "remoting/access/security_warnings.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/unsaved_config_reply.h"

namespace orbitmq::namesrv {
namespace {

using proto::RequestCode;
using proto::ResponseCode;
using enum net::Action;

// Remote peers must not change where files are stored. These are the keys of Apache's configBlackList.
constexpr std::string_view kRemoteUpdateDenyList[] = {"configBlackList", "configStorePath", "kvConfigPath",
                                                      "rocketmqHome"};

net::Response StatusReply(const Status& status) {
  if (status.ok()) return {};
  return net::ErrorResponse(ResponseCode::kSystemError, std::string(status.text()));
}

}  // namespace

void ConfigHandlers::AddTo(net::RpcServer& server) {
  // These requests apply to the whole cluster, so they name no topics or groups.
  const auto add = [&](int32_t code, net::Action action, auto handler) {
    server.Handle({code, action}, &disk_,
                  [this, handler](net::ServerRequest request) { request.Reply((this->*handler)(request)); });
  };
  add(RequestCode::kPutKvConfig, kUpdate, &ConfigHandlers::PutKv);
  add(RequestCode::kGetKvConfig, kGet, &ConfigHandlers::GetKv);
  add(RequestCode::kDeleteKvConfig, kUpdate, &ConfigHandlers::DeleteKv);
  add(RequestCode::kGetKvlistByNamespace, kGet, &ConfigHandlers::ListKv);
  add(RequestCode::kUpdateNamesrvConfig, kUpdate, &ConfigHandlers::UpdateOptions);
  add(RequestCode::kGetNamesrvConfig, kGet, &ConfigHandlers::GetOptions);
  add(RequestCode::kGetUnsavedConfig, kGet, &ConfigHandlers::GetUnsavedOptions);
}

net::Response ConfigHandlers::PutKv(const net::ServerRequest& request) {
  const auto header = proto::DecodeHeader<proto::PutKVConfigRequestHeader>(request.command());
  if (!header.ok()) return net::BadRequestResponse(header.status());
  return StatusReply(kv_.Put(header->ns, header->key, header->value));
}

net::Response ConfigHandlers::GetKv(const net::ServerRequest& request) const {
  const auto header = proto::DecodeHeader<proto::GetKVConfigRequestHeader>(request.command());
  if (!header.ok()) return net::BadRequestResponse(header.status());
  std::optional<std::string> value = kv_.Find(header->ns, header->key);
  if (!value) {
    return net::ErrorResponse(ResponseCode::kQueryNotFound,
                              "No config item, Namespace: " + header->ns + " Key: " + header->key);
  }
  return net::HeaderResponse(proto::GetKVConfigResponseHeader{std::move(*value)});
}

net::Response ConfigHandlers::DeleteKv(const net::ServerRequest& request) {
  const auto header = proto::DecodeHeader<proto::DeleteKVConfigRequestHeader>(request.command());
  if (!header.ok()) return net::BadRequestResponse(header.status());
  return StatusReply(kv_.Delete(header->ns, header->key));
}

net::Response ConfigHandlers::ListKv(const net::ServerRequest& request) const {
  const auto header = proto::DecodeHeader<proto::GetKVListByNamespaceRequestHeader>(request.command());
  if (!header.ok()) return net::BadRequestResponse(header.status());
  auto table = kv_.List(header->ns);
  if (!table)
    return net::ErrorResponse(ResponseCode::kQueryNotFound, "No config item, Namespace: " + header->ns);
  return net::BodyResponse(proto::EncodeBody(proto::KVTable{std::move(*table)}));
}

net::Response ConfigHandlers::UpdateOptions(const net::ServerRequest& request) {
  const std::string peer = request.peer()->remote().ToString();
  auto entries = ParseProperties(request.command().body, "request from " + peer);
  if (!entries.ok()) return StatusReply(entries.status());
  for (const ConfigEntry& entry : *entries) {
    if (std::find(std::begin(kRemoteUpdateDenyList), std::end(kRemoteUpdateDenyList), entry.key) ==
        std::end(kRemoteUpdateDenyList))
      continue;
    return net::ErrorResponse(ResponseCode::kNoPermission,
                              "Can not update config in black list: " + entry.key);
  }
  for (const ConfigEntry& entry : *entries) {
    const auto& controller_options = controller::ControllerOptionTable().rows().options;
    if (std::ranges::find(controller_options, entry.key, &OptionSpec::name) == controller_options.end())
      continue;
    return net::ErrorResponse(ResponseCode::kSystemError,
                              StrCat(entry.key, " is a controller option: use updateControllerConfig"));
  }
  NamesrvOptions next = *options_.Get();
  const auto tables = BindNamesrvOptions(next);
  const ConfigReport report = ApplyConfig(tables, *entries, ApplyMode::kReload);
  if (Status status = report.status(); !status.ok()) return StatusReply(status);
  net::Response reply;
  proto::SetReason(reply.ext, report.warning_reason);
  for (const std::string& warning : report.warnings) StrAppend(reply.remark, warning, "; ");
  if (next.config_file.empty()) {
    StrAppend(reply.remark, "effective only until restart: the NameServer was started without -c");
  } else if (Status written = WriteChangedOptions(env_.files(), OptionFilesOf(next), tables, *entries);
             written.code() == StatusCode::kPermissionDenied) {
    StrAppend(reply.remark, "effective only until restart, unless you add it to ", next.config_file,
              ", which this NameServer cannot write: ", written.text());
  } else if (!written.ok()) {
    return net::ErrorResponse(ResponseCode::kSystemError,
                              StrCat("nothing was changed: ", next.config_file, ": ", written.text()));
  }
  changes_.Record(tables, *entries);
  options_.Set(std::move(next));
  for (const std::string& name : report.changed) {
    env_.log().Info("option changed by a peer", {{"option", name}, {"peer", peer}});
  }
  return reply;
}

net::Response ConfigHandlers::GetOptions(const net::ServerRequest&) const {
  NamesrvOptions options = *options_.Get();
  // Identifies the embedded controller, which reports its other options itself.
  const std::string controller_identity =
      StrCat("controllerDLegerPeers=", options.controller.peers,
             "\ncontrollerDLegerSelfId=", options.controller.self_id, "\n");
  // The TLS options and most access options are omitted, because they reveal the location of keys.
  return net::BodyResponse(
      RenderProperties({NamesrvOptionTable().Bind(options), net::MetricsOptionTable().Bind(options.metrics),
                        LimitOptionTable(LimitScope::kServer).Bind(options.limits)}) +
      (options.enable_controller ? controller_identity : "") + net::RenderAccessMode(options.access) +
      net::RenderPlaintextClients(options.access) +
      (options.has_controllers() ? net::RenderRecoveryWarning(options.access) : "") +
      net::RenderSecurityWarnings(env_, {options.access, options.tls, options.config_file}));
}

net::Response ConfigHandlers::GetUnsavedOptions(const net::ServerRequest&) const {
  NamesrvOptions running = *options_.Get();
  NamesrvOptions restart;
  return net::UnsavedConfigResponse(
      env_.files(), changes_,
      {OptionFilesOf(running), BindNamesrvOptions(running), BindNamesrvOptions(restart)});
}

OptionFiles OptionFilesOf(const NamesrvOptions& options) {
  return {options.config_file, DirectoryOf(options.KvConfigPath()) + "/changed_namesrv_options.properties"};
}

}  // namespace orbitmq::namesrv
