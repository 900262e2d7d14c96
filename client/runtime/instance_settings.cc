// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/instance_settings.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "client/runtime/client_credentials.h"
#include "client/runtime/client_tls.h"
#include "client/runtime/name_space.h"
#include "client/runtime/option_ranges.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::client {
namespace {

Status CheckPerClientOptions(const ClientOptions& options) {
  const auto empty = [](const auto& hook) { return !hook; };
  if (std::ranges::any_of(options.send_hooks, empty) || std::ranges::any_of(options.consume_hooks, empty)) {
    return {StatusCode::kInvalidArgument,
            "ClientOptions::send_hooks or consume_hooks contains an empty function"};
  }
  const Status topic = CheckTopicName(options.trace.topic);
  if (!topic.ok()) return topic.Annotate("ClientOptions::trace.topic");
  if (Status named = Namespace::Check(options.name_space); !named.ok()) return named;
  return CheckRanges(
      "ClientOptions",
      {{"memory_bytes_max", static_cast<int64_t>(options.memory_bytes_max), 64 << 10, int64_t{1} << 40},
       {"metrics_interval (ms)", options.metrics_interval.count(), 100, kTimeoutMax.count()}});
}

// The requests of a running consumer, whose responses queue behind its messages. Giving up on one wastes the
// transfer, and for a pop also a delivery attempt. Sends and shutdown keep the application's deadline.
bool IsConsumerRequest(int32_t code) {
  using Code = proto::RequestCode;
  constexpr int32_t kCodes[] = {Code::kPullMessage,
                                Code::kPopMessage,
                                Code::kPopLiteMessage,
                                Code::kLiteSubscriptionCtl,
                                Code::kNotification,
                                Code::kAckMessage,
                                Code::kBatchAckMessage,
                                Code::kChangeMessageInvisibletime,
                                Code::kConsumerSendMsgBack,
                                Code::kQueryConsumerOffset,
                                Code::kUpdateConsumerOffset,
                                Code::kGetMinOffset,
                                Code::kGetMaxOffset,
                                Code::kSearchOffsetByTimestamp,
                                Code::kHeartBeat,
                                Code::kGetConsumerListByGroup,
                                Code::kQueryAssignment,
                                Code::kLockBatchMq,
                                Code::kUnlockBatchMq};
  return std::ranges::count(kCodes, code) > 0;
}

}  // namespace

std::string NamesrvAddresses(const ClientOptions& options) {
  if (!options.namesrv_addr.empty()) return options.namesrv_addr;
  const char* variable = std::getenv("NAMESRV_ADDR");
  return variable == nullptr ? "" : variable;
}

Result<std::vector<Endpoint>> ParseNamesrvAddresses(const std::string& addresses) {
  if (addresses.empty()) {
    return Status(
        StatusCode::kInvalidArgument,
        "no NameServer address: set ClientOptions::namesrv_addr (\"host:port;host:port\") or the environment "
        "variable NAMESRV_ADDR");
  }
  auto endpoints = ParseEndpoints(addresses);
  if (!endpoints.ok()) return endpoints.status().Annotate("ClientOptions::namesrv_addr");
  return endpoints;
}

net::RpcClientOptions InstanceSettings::RpcOptions(Logger& log) const {
  return {.tls = tls,
          .sign = options.sign_route_queries ? sign : net::ExceptPublicQueries(sign),
          .allow_plaintext_credentials = options.allow_plaintext_credentials,
          .plaintext_remedy = " (enable tls, or set allow_plaintext_credentials on a network that you trust)",
          .on_plaintext_credentials =
              [&log](const Endpoint& to) {
                log.Warn(
                    "sending credentials without TLS, so anyone who sees a request can use them; enable TLS",
                    {{"server", to.ToString()}});
              },
          .timeout_excludes_transfers = &IsConsumerRequest};
}

Status InstanceSettings::Prepare() {
  auto endpoints = ParseNamesrvAddresses(namesrv_addr);
  if (!endpoints.ok()) return endpoints.status();
  namesrvs = *std::move(endpoints);
  constexpr int64_t kMillisMax = kTimeoutMax.count();
  const Status times = CheckRanges(
      "ClientOptions",
      {{"request_timeout (ms)", options.request_timeout.count(), 1, kMillisMax},
       {"route_poll_interval (ms)", options.route_poll_interval.count(), 1000, kMillisMax},
       {"heartbeat_interval (ms)", options.heartbeat_interval.count(), 1000, kMillisMax},
       {"offset_persist_interval (ms)", options.offset_persist_interval.count(), 1000, kMillisMax}});
  if (!times.ok()) return times;
  if (Status own = CheckPerClientOptions(options); !own.ok()) return own;
  if (options.instance_name.empty() || options.instance_name.find('@') != std::string::npos) {
    return {StatusCode::kInvalidArgument, "ClientOptions::instance_name must not be empty or contain '@'"};
  }
  auto signer = ResolveCredentials(options);
  if (!signer.ok()) return signer.status();
  sign = *std::move(signer);
  if (!tls) {
    auto context = NewClientTls(options.tls);
    if (!context.ok()) return context.status().Annotate("ClientOptions::tls");
    tls = *std::move(context);
  }
  return {};
}

std::string InstanceSettings::FirstDifferingOption(const InstanceSettings& first) const {
  const ClientOptions& a = options;
  const ClientOptions& b = first.options;
  const auto sorted = [](std::vector<Endpoint> endpoints) {
    std::sort(endpoints.begin(), endpoints.end());
    return endpoints;
  };
  if (sorted(namesrvs) != sorted(first.namesrvs)) return "namesrv_addr";
  if (a.request_timeout != b.request_timeout) return "request_timeout";
  if (a.route_poll_interval != b.route_poll_interval) return "route_poll_interval";
  if (a.heartbeat_interval != b.heartbeat_interval) return "heartbeat_interval";
  if (a.offset_persist_interval != b.offset_persist_interval) return "offset_persist_interval";
  if (a.credentials_provider != b.credentials_provider) return "credentials_provider";
  if (a.credentials != b.credentials) return "credentials";
  if (a.sign_route_queries != b.sign_route_queries) return "sign_route_queries";
  if (a.allow_plaintext_credentials != b.allow_plaintext_credentials) return "allow_plaintext_credentials";
  if (a.tls.enabled != b.tls.enabled) return "tls.enabled";
  if (!a.tls.enabled) return "";
  if (a.tls.trusted_ca_path != b.tls.trusted_ca_path) return "tls.trusted_ca_path";
  if (a.tls.certificate_path != b.tls.certificate_path) return "tls.certificate_path";
  if (a.tls.private_key_path != b.tls.private_key_path) return "tls.private_key_path";
  if (a.tls.private_key_password != b.tls.private_key_password) return "tls.private_key_password";
  if (a.tls.verify_peer != b.tls.verify_peer) return "tls.verify_peer";
  return "";
}

}  // namespace orbitmq::client
