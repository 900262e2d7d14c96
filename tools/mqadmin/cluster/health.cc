// SPDX-License-Identifier: Apache-2.0
// The health command (an OrbitMQ extension): a probe for containers that have no HTTP client.
#include <memory>
#include <string>
#include <utility>

#include "client/runtime/blocking_wait.h"
#include "common/base/strings.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kProbeTimeoutMs = 2000;
constexpr size_t kProbeResponseBytesMax = 4096;  // The rest of a longer response is discarded.

// One HTTP/1.0 request, whose response ends when the server closes the connection.
//
// Threads: Start on `loop`. Destroy the object there too.
class ProbeRequest final : private ConnectionEvents {
 public:
  ProbeRequest(std::string_view path, Completion<std::string> done) : path_(path), done_(std::move(done)) {}

  void Start(Result<std::unique_ptr<Connection>> connection) {
    if (!connection.ok()) return done_(connection.status());
    connection_ = *std::move(connection);
    connection_->Start(this);
    BytesChain request;
    request.emplace_back(StrCat("GET ", path_, " HTTP/1.0\r\n\r\n"));
    connection_->Write(std::move(request));
  }

 private:
  size_t OnInput(std::string_view input) override {
    response_.append(input.substr(0, kProbeResponseBytesMax - response_.size()));
    return input.size();
  }
  void OnDrained() override {}
  void OnClosed(const Status&) override { done_(std::move(response_)); }

  const std::string path_;
  Completion<std::string> done_;
  std::unique_ptr<Connection> connection_;
  std::string response_;
};

Result<std::string> FetchProbe(Session& session, const Endpoint& server) {
  const Millis timeout(session.args().Number("rpc-timeout", kProbeTimeoutMs));
  const auto loop = session.env().NewExecutor({.name = "probe", .kind = ExecutorKind::kIo});
  client::BlockingWait<std::string> response;
  auto request =
      std::make_shared<ProbeRequest>(session.args().Has("ready") ? "/readyz" : "/healthz", response.done());
  session.env().network().Connect(
      server, *loop, timeout,
      [weak = std::weak_ptr(request)](Result<std::unique_ptr<Connection>> connection) {
        if (const auto waiting = weak.lock()) waiting->Start(std::move(connection));
      });
  const bool answered = response.WaitFor(timeout);
  client::BlockingWait<Done> closed;
  loop->Post([request = std::move(request), done = closed.done()]() mutable {
    request.reset();
    done(Done{});
  });
  (void)closed.Wait();
  loop->Stop();
  if (!answered) return Status(StatusCode::kTimeout, StrCat("no response within ", timeout.count(), " ms"));
  return response.Wait();
}

// Returns why the probe failed, or an empty string if it passed.
std::string ProbeFailure(const Result<std::string>& response) {
  if (!response.ok()) return std::string(response.status().text());
  if (response->starts_with("HTTP/1.1 200 ")) return {};
  const size_t head_end = response->find("\r\n\r\n");
  if (response->starts_with("HTTP/1.1 503 ") && head_end != std::string::npos) {
    const std::string_view body = std::string_view(*response).substr(head_end + 4);
    const std::string_view reason = body.substr(0, body.find('\n'));
    if (!reason.empty()) return std::string(reason);
  }
  return "unexpected response; check that this is the server's metrics port";
}

Status RunHealth(Session& session) {
  const auto& words = session.args().words();
  if (words.size() != 1) return UsageError("expected the address of one metrics endpoint, as HOST:PORT");
  const auto server = ParseEndpoint(words[0]);
  if (!server.ok()) return UsageError(server.status().text());
  const std::string failure = ProbeFailure(FetchProbe(session, *server));
  session.out().JsonField("healthy", failure.empty());
  // Docker defines only the exit codes 0 and 1, so an unreachable server does not get its usual code.
  if (!failure.empty()) return {StatusCode::kFailedPrecondition, failure};
  session.out().Line("ok");
  return {};
}

constexpr CliOption kHealthOptions[] = {{"", "ready", ValueKind::kFlag, Need::kOptional,
                                         "check readiness (/readyz) instead of liveness (/healthz)"}};

constexpr WordSpec kHealthWords[] = {{ValueKind::kText}};

constexpr CommandSpec kHealthCommands[] = {
    {"health", "Clusters", "Probe one server on its metrics port, with a 2-second timeout", kHealthOptions,
     "mqadmin health --ready 127.0.0.1:5557", ServerRequirement::kNoServer, RunHealth, "HOST:PORT",
     kHealthWords},
};

}  // namespace

std::span<const CommandSpec> HealthCommands() { return kHealthCommands; }

}  // namespace orbitmq::tools
