// SPDX-License-Identifier: Apache-2.0
#include "tools/console/console.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <string_view>
#include <utility>

#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "tools/console/api_server.h"
#include "tools/console/assets.h"
#include "tools/console/http/request_guard.h"

namespace orbitmq::tools::console {
namespace {

WebResponse TextResponse(int status, std::string_view text) {
  return {status, {{"Content-Type", "text/plain; charset=utf-8"}}, StrCat(text, "\n")};
}

std::string_view ContentTypeOf(std::string_view name) {
  constexpr std::pair<std::string_view, std::string_view> kTypes[] = {
      {".html", "text/html; charset=utf-8"},
      {".js", "text/javascript; charset=utf-8"},
      {".css", "text/css; charset=utf-8"},
      {".svg", "image/svg+xml"}};
  for (const auto& [ending, type] : kTypes) {
    if (name.ends_with(ending)) return type;
  }
  return "text/plain; charset=utf-8";
}

// Every path outside /assets is a view of the application, which routes it in the browser.
WebResponse AssetResponse(const WebRequest& request) {
  if (request.method != "GET" && request.method != "HEAD") return TextResponse(405, "the API is at /api/v1");
  const bool view = request.path.empty() || request.path.front() != "assets";
  const std::string name = view ? "index.html" : Join(std::span(request.path).subspan(1), "/");
  const auto asset = std::ranges::find(Assets(), name, &Asset::name);
  if (asset == Assets().end()) return TextResponse(404, "no such file");
  const std::string tag = StrCat('"', Crc32(asset->content), '"');
  const bool cached = request.Header("if-none-match") == tag;
  return {cached ? 304 : 200,
          {{"Content-Type", std::string(ContentTypeOf(name))}, {"Cache-Control", "no-cache"}, {"ETag", tag}},
          std::string(cached ? "" : asset->content)};
}

class RunningConsole final : public Console {
 public:
  RunningConsole(Env& env, ConsoleOptions options)
      : env_(env), options_(std::move(options)), logins_(env, options_.cluster, stopping_) {
    options_.allowed_hosts.push_back(options_.listen.host);
  }
  ~RunningConsole() override {
    stopping_ = true;
    if (sampler_ != nullptr) sampler_->Stop();
    // Workers respond through the web server, which in turn calls `api_`.
    if (api_) api_->Stop();
    server_.reset();
  }

  Status Start();
  const std::string& url() const override { return url_; }
  bool loopback_only() const override { return server_->loopback_only(); }
  Result<bool> ProbeAccessControl() override { return logins_.Probe(); }

 private:
  void Handle(WebRequest request, Responder respond);
  void ScheduleMaintenance(MonoTime when);

  Env& env_;
  ConsoleOptions options_;
  std::atomic<bool> stopping_{false};
  Logins logins_;
  std::string url_;
  std::shared_ptr<net::TlsContext> tls_;
  std::optional<ApiServer> api_;
  std::unique_ptr<WebServer> server_;
  std::unique_ptr<Executor> sampler_;
};

Status RunningConsole::Start() {
  if (!options_.tls.certificate_path.empty() || !options_.tls.private_key_path.empty()) {
    auto context = net::TlsContext::NewServer(options_.tls);
    if (!context.ok()) return context.status();
    tls_ = *std::move(context);
  }
  auto server =
      WebServer::Listen(env_, {options_.listen, tls_, [this](WebRequest request, Responder respond) {
                                 Handle(std::move(request), std::move(respond));
                               }});
  if (!server.ok()) return server.status();
  server_ = *std::move(server);
  auto sampler = env_.TryNewExecutor(
      {.name = "console-sample", .kind = ExecutorKind::kMayBlock, .urgency = Urgency::kBackground});
  if (!sampler.ok()) return sampler.status();
  sampler_ = *std::move(sampler);

  const std::string& host = options_.listen.host;
  const Endpoint shown{host == "0.0.0.0" || host == "::" ? env_.identity().ip : host, server_->port()};
  url_ = StrCat(tls_ == nullptr ? "http" : "https", "://", shown.ToString());
  if (options_.require_login) logins_.RequireLogin();
  if (options_.allow_anonymous || server_->loopback_only()) logins_.AllowAnonymous();
  api_.emplace(
      env_, logins_, stopping_,
      ApiServer::Options{options_.read_only, tls_ != nullptr, StrCat("orbitmq_session_", server_->port())});
  server_->Serve();
  ScheduleMaintenance(env_.clock().Monotonic());
  return {};
}

void RunningConsole::Handle(WebRequest request, Responder respond) {
  Responder secured = [send = std::move(respond)](WebResponse response) mutable {
    AddSecurityHeaders(response);
    send(std::move(response));
  };
  if (Status known = CheckHost(request, options_.allowed_hosts); !known.ok())
    return secured(TextResponse(421, known.text()));
  if (!request.path.empty() && request.path.front() == "api")
    return api_->Handle(std::move(request), std::move(secured));
  secured(AssetResponse(request));
}

void RunningConsole::ScheduleMaintenance(MonoTime when) {
  const auto maintain = [this] {
    const MonoTime next = env_.clock().Monotonic() + History::kInterval;
    for (net::TlsContext* tls : {tls_.get(), options_.cluster.tls_context.get()}) {
      const auto reloaded = tls == nullptr ? false : tls->ReloadIfChanged();
      if (reloaded.ok()) continue;
      const std::string text =
          StrCat("the console keeps its previous certificate: ", reloaded.status().text());
      if (options_.cluster.on_notice) {
        options_.cluster.on_notice(text);
      } else {
        env_.log().Warn(text);
      }
    }
    logins_.Maintain();
    ScheduleMaintenance(next);
  };
  if (!stopping_) sampler_->PostAt(when, maintain).Detach();
}

}  // namespace

Result<std::unique_ptr<Console>> Console::Start(Env& env, ConsoleOptions options) {
  auto console = std::make_unique<RunningConsole>(env, std::move(options));
  if (Status started = console->Start(); !started.ok()) return started;
  return std::unique_ptr<Console>(std::move(console));
}

}  // namespace orbitmq::tools::console
