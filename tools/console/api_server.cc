// SPDX-License-Identifier: Apache-2.0
#include "tools/console/api_server.h"

#include <optional>
#include <span>
#include <utility>

#include "common/base/strings.h"
#include "remoting/transport/address_list.h"
#include "tools/console/http/limits.h"
#include "tools/console/http/request_guard.h"

namespace orbitmq::tools::console {
namespace {

bool IsChange(const Route& route) {
  return route.kind == Route::Kind::kChange || route.kind == Route::Kind::kJob;
}

std::vector<Route> AllRoutes() {
  std::vector<Route> all;
  for (const auto table :
       {ClusterRoutes, TopicRoutes, MessageRoutes, GroupRoutes, DeadLetterRoutes, PendingRoutes, BrokerRoutes,
        AccessRoutes, AuditRoutes, QuotaRoutes, PermissionRoutes}) {
    for (Route& route : table()) {
      if (IsChange(route)) route.parameters.push_back(BoolParameter("dryRun"));
      all.push_back(std::move(route));
    }
  }
  return all;
}

// Returns the parameters in `path`, or nullopt if it does not match the pattern.
std::optional<NameValues> MatchPath(std::string_view pattern, std::span<const std::string> path) {
  const std::vector<std::string_view> segments = Split(pattern.substr(1), '/');
  if (segments.size() != path.size()) return std::nullopt;
  NameValues values;
  for (size_t i = 0; i < segments.size(); ++i) {
    if (segments[i].starts_with('{')) {
      values.emplace_back(segments[i].substr(1, segments[i].size() - 2), path[i]);
    } else if (segments[i] != path[i]) {
      return std::nullopt;
    }
  }
  return values;
}

int HttpStatusOf(const Status& error) {
  if (AdminConnection::Unreachable(error)) return 503;
  switch (error.code()) {
    case StatusCode::kInvalidArgument:
      return 400;
    case StatusCode::kPermissionDenied:
      return 403;
    case StatusCode::kNotFound:
      return 404;
    case StatusCode::kAlreadyExists:
    case StatusCode::kFailedPrecondition:
      return 409;
    case StatusCode::kBusy:
      return 429;
    case StatusCode::kNotSupported:
      return 501;
    default:
      return 502;
  }
}

WebResponse JsonResponse(int status, const Json& body) {
  return {status, {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}}, body.text()};
}

Json ErrorBody(std::string_view text, const std::vector<std::string>& warnings) {
  return Json::Object({{"error", text}, {"warnings", Json::ArrayOf(warnings)}});
}

Json ErrorBody(std::string_view text) { return ErrorBody(text, {}); }

WebResponse ErrorResponse(const Status& error) {
  return JsonResponse(HttpStatusOf(error), ErrorBody(error.text()));
}

// Returns the HTTP status and the body.
std::pair<int, Json> RunHandler(const Route& route, Workspace& workspace, Report& report,
                                Parameters parameters) {
  ApiCall call(workspace, report, std::move(parameters));
  // A query should wait for an unresponsive server only once, but a change may retry, as it does in mqadmin.
  if (IsChange(route)) call.admin().StopCachingUnreachableServers();
  // Each denial is audited, so a page that refreshes itself must not provoke it again.
  call.admin().set_replay_denials(!IsChange(route) && call.parameters().is_refresh());
  ApiResult result = route.handle(call);
  if (route.kind != Route::Kind::kLocal) call.cluster().ReportLostBrokers();
  // Even a failed change may have reached some servers.
  if (IsChange(route) && !call.dry_run()) workspace.ClearCache();
  std::vector<std::string> warnings = report.warnings();
  if (result.status().code() == StatusCode::kNotFound && call.cluster().has_no_broker())
    result = Status(StatusCode::kUnavailable, Cluster::kNoBrokerText);
  if (!result.ok()) {
    std::erase(warnings, result.status().text());
    return {HttpStatusOf(result.status()), ErrorBody(result.status().text(), warnings)};
  }
  if (IsChange(route)) {
    result->insert(result->end(), {{"dryRun", call.dry_run()},
                                   {"description", call.description()},
                                   {"command", call.command()},
                                   {"steps", Json::ArrayOf(report.steps())}});
  }
  result->emplace_back("warnings", Json::ArrayOf(warnings));
  return {200, Json::Object(*result)};
}

std::string PathOf(const Route& route, const Parameters& parameters) {
  std::string path;
  for (const std::string_view segment : Split(route.path.substr(1), '/')) {
    const bool variable = segment.starts_with('{');
    StrAppend(path, "/", variable ? parameters.Text(segment.substr(1, segment.size() - 2)) : segment);
  }
  return path;
}

Json RouteToJson(const Route& route) {
  const auto name_of = [](const Parameter& parameter) { return parameter.name; };
  return Json::Object({{"method", route.method},
                       {"path", route.path},
                       {"parameters", Json::ArrayOf(route.parameters, name_of)}});
}

}  // namespace

ApiServer::ApiServer(Env& env, Logins& logins, const std::atomic<bool>& stopping, Options options)
    : logins_(logins),
      stopping_(stopping),
      options_(std::move(options)),
      routes_(AllRoutes()),
      request_workers_(env, "console-api", limits::kConsoleRequestThreadsMax),
      job_workers_(env, "console-job", limits::kConsoleJobThreadsMax) {}

void ApiServer::Stop() {
  request_workers_.Stop();
  job_workers_.Stop();
}

void ApiServer::Handle(WebRequest request, Responder respond) {
  if (Status allowed = CheckSameOrigin(request); !allowed.ok()) return respond(ErrorResponse(allowed));
  if (request.path.size() < 2 || request.path[1] != "v1")
    return respond(JsonResponse(404, ErrorBody("the API is at /api/v1")));
  const std::span<const std::string> path = std::span(request.path).subspan(2);
  if (path.empty())
    return respond(JsonResponse(200, Json::Object({{"routes", Json::ArrayOf(routes_, RouteToJson)}})));
  if (MatchPath("/session", path)) return HandleSession(request, std::move(respond));
  std::shared_ptr<Workspace> workspace = logins_.Find(TokenOf(request));
  if (workspace == nullptr)
    return respond(JsonResponse(401, ErrorBody("log in first, with POST /api/v1/session")));
  std::string allowed_methods;
  for (const Route& route : routes_) {
    const auto in_path = MatchPath(route.path, path);
    if (in_path) StrAppend(allowed_methods, allowed_methods.empty() ? "" : ", ", route.method);
    if (!in_path || route.method != request.method) continue;
    if (options_.read_only && IsChange(route))
      return respond(JsonResponse(403, ErrorBody("this console is read-only")));
    if (!route.extension.empty() && !workspace->history().has_extensions())
      return respond(JsonResponse(
          501, ErrorBody(StrCat(route.extension, ": only OrbitMQ's brokers have this feature"))));
    auto parameters = Parameters::Parse(route.parameters, request);
    if (!parameters.ok()) return respond(ErrorResponse(parameters.status()));
    for (const auto& [name, value] : *in_path) parameters->Set(name, value);
    return Dispatch(route, std::move(workspace), *std::move(parameters), std::move(respond));
  }
  if (allowed_methods.empty())
    return respond(JsonResponse(404, ErrorBody("no such resource; GET /api/v1 lists them")));
  WebResponse response =
      JsonResponse(405, ErrorBody(StrCat("this resource supports only ", allowed_methods)));
  response.headers.emplace_back("Allow", allowed_methods);
  respond(std::move(response));
}

void ApiServer::Dispatch(const Route& route, std::shared_ptr<Workspace> workspace, Parameters parameters,
                         Responder respond) {
  if (route.kind == Route::Kind::kJob && !parameters.Bool("dryRun").value_or(false))
    return respond(StartJob(route, std::move(workspace), std::move(parameters)));
  auto work = [this, &route, own = std::move(workspace), given = std::move(parameters)] {
    Report report(stopping_);
    const auto [status, body] = RunHandler(route, *own, report, given);
    return JsonResponse(status, body);
  };
  // These make no requests to the cluster, and must work while it does not respond.
  if (route.kind == Route::Kind::kLocal) return respond(work());
  OnWorker(std::move(work), std::move(respond));
}

WebResponse ApiServer::StartJob(const Route& route, std::shared_ptr<Workspace> workspace,
                                Parameters parameters) {
  const auto job = std::make_shared<Report>(stopping_);
  const std::string path = PathOf(route, parameters);
  std::erase_if(exclusive_jobs_, [](const auto& other) { return other.second->finished(); });
  if (exclusive_jobs_.contains(path))
    return ErrorResponse(
        {StatusCode::kAlreadyExists, "the same job is already running; wait for it, or stop it"});
  const auto id = workspace->AddJob(path, job);
  if (!id.ok()) return ErrorResponse(id.status());
  if (route.exclusive) exclusive_jobs_[path] = job;
  job->ReportProgress("waiting for other jobs to finish");
  const bool queued =
      job_workers_.Submit([&route, job, own = std::move(workspace), given = std::move(parameters)] {
        if (job->Interrupted()) return job->Finish(false, ErrorBody("cancelled before it started"));
        job->ReportProgress("");
        auto [status, body] = RunHandler(route, *own, *job, given);
        job->Finish(status == 200, std::move(body));
      });
  if (queued) return JsonResponse(202, Json::Object({{"job", *id}}));
  const Json error = ErrorBody("too many jobs are waiting; try again later");
  job->Finish(false, error);
  return JsonResponse(503, error);
}

void ApiServer::OnWorker(UniqueFunction<WebResponse()> work, Responder respond) {
  const auto shared = std::make_shared<Responder>(std::move(respond));
  if (!request_workers_.Submit([shared, run = std::move(work)]() mutable { (*shared)(run()); }))
    (*shared)(
        JsonResponse(503, ErrorBody("the console is overloaded, perhaps because a server is unresponsive")));
}

void ApiServer::HandleSession(const WebRequest& request, Responder respond) {
  if (request.method == "GET") return respond(SessionResponse(TokenOf(request)));
  if (request.method == "DELETE") {
    logins_.LogOut(TokenOf(request));
    WebResponse response = SessionResponse("");
    response.headers.emplace_back("Set-Cookie", Cookie(""));
    return respond(std::move(response));
  }
  if (request.method != "POST") return respond(JsonResponse(405, ErrorBody("use GET, POST or DELETE")));
  const Parameter declared[] = {Required(TextParameter("user")), Required(TextParameter("password"))};
  const auto parameters = Parameters::Parse(declared, request);
  if (!parameters.ok()) return respond(ErrorResponse(parameters.status()));
  const ClientCredentials credentials{.access_key = parameters->Text("user"),
                                      .secret_key = parameters->Text("password")};
  Responder finish = BeginLogin(net::SubscriberOf(request.peer), respond);
  if (!finish) return respond(JsonResponse(429, ErrorBody("this address has too many logins in progress")));
  OnWorker(
      [this, credentials, peer = request.peer, previous = TokenOf(request)] {
        const auto token = logins_.LogIn(credentials, peer);
        if (!token.ok()) return ErrorResponse(token.status());
        logins_.LogOut(previous);
        WebResponse response = SessionResponse(*token);
        response.headers.emplace_back("Set-Cookie", Cookie(*token));
        return response;
      },
      std::move(finish));
}

Responder ApiServer::BeginLogin(const std::string& peer, Responder& respond) {
  const MutexLock lock(mutex_);
  if (pending_logins_.count(peer) >= limits::kConsoleLoginsPerAddressMax) return {};
  return
      [this, entry = pending_logins_.insert(peer), then = std::move(respond)](WebResponse response) mutable {
        {
          const MutexLock relock(mutex_);
          pending_logins_.erase(entry);
        }
        then(std::move(response));
      };
}

WebResponse ApiServer::SessionResponse(const std::string& token) {
  const std::shared_ptr<Workspace> workspace = logins_.Find(token);
  const std::string user = workspace == nullptr ? "" : workspace->options().credentials.access_key;
  return JsonResponse(
      200, Json::Object({{"user", user.empty() ? Json() : user},
                         {"loginRequired", workspace == nullptr},
                         {"readOnly", options_.read_only},
                         {"extensions", workspace == nullptr || workspace->history().has_extensions()}}));
}

std::string ApiServer::TokenOf(const WebRequest& request) const {
  const std::string cookies = request.Header("cookie");
  const std::string prefix = options_.cookie_name + "=";
  for (const std::string_view cookie : Split(cookies, ';')) {
    if (Trim(cookie).starts_with(prefix)) return std::string(Trim(cookie).substr(prefix.size()));
  }
  return {};
}

std::string ApiServer::Cookie(const std::string& token) const {
  return StrCat(options_.cookie_name, "=", token, "; Path=/api/v1; HttpOnly; SameSite=Strict",
                options_.tls ? "; Secure" : "", token.empty() ? "; Max-Age=0" : "");
}

}  // namespace orbitmq::tools::console
