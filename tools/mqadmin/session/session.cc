// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/session/session.h"

#include <algorithm>
#include <istream>
#include <ostream>
#include <utility>

#include "common/base/strings.h"
#include "common/base/terminal_text.h"
#include "remoting/protocol/codes.h"
#include "tools/mqadmin/text/plural.h"

namespace orbitmq::tools {
namespace {

constexpr BrokerId kMasterId = 0;
constexpr Millis kInterruptPollInterval{200};
constexpr char kUnknownCluster[] =
    "[error] Make sure the specified clusterName exists or the name server connected to is correct.";

// The endpoints of a cluster's brokers: only masters, or all replicas.
std::vector<Endpoint> EndpointsOf(const proto::ClusterInfo& view, const std::set<std::string>& names,
                                  bool masters_only) {
  std::set<Endpoint> found;
  for (const std::string& name : names) {
    const auto broker = view.broker_addr_table.find(name);
    if (broker == view.broker_addr_table.end()) continue;
    for (const auto& [id, address] : broker->second.broker_addrs) {
      if (masters_only && id != kMasterId) continue;
      if (auto endpoint = ParseEndpoint(address); endpoint.ok()) found.insert(*std::move(endpoint));
    }
  }
  return {found.begin(), found.end()};
}

}  // namespace

bool WaitUnlessInterrupted(const ProcessEnvironment& process, AdminClient& admin, Duration span) {
  const Clock& clock = admin.env().clock();
  const MonoTime end = clock.Monotonic() + span;
  while (process.interrupted == nullptr || !process.interrupted()) {
    const Duration left = end - clock.Monotonic();
    if (left <= Duration::zero()) break;
    admin.Pause(std::min<Duration>(left, kInterruptPollInterval));
  }
  return process.release_interrupts == nullptr || !process.release_interrupts();
}

Session::Session(Dependencies deps, AdminClient& admin) : deps_(std::move(deps)), admin_(admin) {}

bool Session::Wait(Duration span) {
  if (WaitUnlessInterrupted(process(), admin_, span)) return true;
  // Terminate the line on which the terminal echoed ^C.
  if (process().errors_are_terminal) errors() << "\n";
  return false;
}

void Session::Warn(std::string_view text) {
  deps_.errors << "mqadmin: " << deps_.command.name << ": " << TerminalSafe(text) << "\n";
}

void Session::ReportIncomplete(const std::string& what) {
  if (!incomplete_.insert(what).second) return;
  Warn(what);
  out().Append("incomplete", JsonText(what));
}

void Session::ReportServerFailure(const Status& status) {
  const std::string what(status.text());
  // The first failure is printed at the end of the command.
  if (server_failure_.ok()) {
    server_failure_ = status;
    incomplete_.insert(what);
    out().Append("incomplete", JsonText(what));
  }
  ReportIncomplete(what);
}

void Session::BeginRound() {
  if (!server_failure_.ok()) Warn(server_failure_);
  server_failure_ = Status();
  incomplete_.clear();
  admin_.ClearUnreachable();
}

void Session::PrintPlannedChange(std::string_view what, const Endpoint& to) {
  out().Message(StrCat("would ", what, " at ", to.ToString()));
}

void Session::PrintPlannedWrite(std::string_view path, std::string_view content) {
  out().Message(StrCat("would write ", FormatByteCount(std::ssize(content)), " to ", path));
}

void Session::ReportRemark(const Endpoint& server, std::string_view remark) {
  // Servers join several remarks with this separator.
  while (remark.ends_with("; ")) remark.remove_suffix(2);
  if (remark.empty()) return;
  Warn(StrCat(server.ToString(), ": ", Printable(remark)));
  out().Append("remarks",
               StrCat("{\"server\":", JsonText(server.ToString()), ",\"remark\":", JsonText(remark), "}"));
}

void Session::RecordOutcome(const Endpoint& server, const Status& status, Changes& changes) {
  (status.ok() ? changes.changed_servers : changes.failed_servers).push_back(server.ToString());
  if (status.ok()) return;
  if (!changes.first_failure.ok()) Warn(status);
  if (changes.first_failure.ok()) changes.first_failure = status;
}

Status Session::Outcome(Changes& changes) {
  for (const std::string& name : std::exchange(groups_without_master_, {})) {
    const Status no_master(
        StatusCode::kUnavailable,
        StrCat("broker ", Printable(name), " has no registered master: nothing was changed there"));
    if (!changes.first_failure.ok()) Warn(no_master);
    if (changes.first_failure.ok()) changes.first_failure = no_master;
    changes.failed_servers.push_back(name);
  }
  if (changes.failed_servers.empty() || dry_run()) return changes.first_failure;
  for (const std::string& server : changes.changed_servers) out().Append("changed", JsonText(server));
  for (const std::string& server : changes.failed_servers) out().Append("notChanged", JsonText(server));
  // A server that timed out may still have applied the change.
  if (!changes.changed_servers.empty()) {
    Warn(StrCat("applied on ", Join(changes.changed_servers, ", "), "; failed or unconfirmed on ",
                Join(changes.failed_servers, ", ")));
  }
  return changes.first_failure;
}

void Session::ReportSuccess(std::string_view message) {
  if (!dry_run()) out().Message(message);
}

Status Session::WriteFile(const std::string& path, std::string_view content) {
  if (dry_run()) return PrintPlannedWrite(path, content), Status();
  const Status created = env().files().CreateDirectories(path.substr(0, path.rfind('/')));
  return created.ok() ? WriteFileAtomically(env().files(), path, content) : created;
}

Status Session::WritePrivateFile(const std::string& base, const std::string& path, std::string_view content) {
  if (dry_run()) return PrintPlannedWrite(StrCat(base, "/", path), content), Status();
  return env().files().WritePrivateFile(base, path, content);
}

Status Session::Confirm(std::string_view what) {
  const ProcessEnvironment& process = deps_.process;
  const bool interactive =
      process.input_is_terminal && (process.errors_are_terminal || process.output_is_terminal);
  if (args().Has("yes") || dry_run() || !interactive) return {};
  const std::string question = StrCat("This will ", what, ". Continue? [y/N] ");
  if (process.errors_are_terminal) {
    deps_.errors << TerminalSafe(question) << std::flush;
  } else {
    out().Prompt(question);
  }
  std::string answer;
  std::getline(deps_.input, answer);
  if (answer == "y" || answer == "Y" || answer == "yes") return {};
  return {StatusCode::kCancelled, "cancelled, nothing was changed; use --yes to skip the prompt"};
}

Status Session::Repeat(Status (*once)(Session& session)) {
  const int64_t seconds = args().Number("interval", 0);
  if (args().Has("interval") && seconds < 1) return UsageError("--interval must be at least 1 second");
  Status status = once(*this);
  while (seconds > 0 && status.ok()) {
    out().Finish();
    if (!Wait(std::chrono::seconds(seconds))) break;
    BeginRound();
    status = once(*this);
  }
  return status;
}

ClientOptions Session::SdkOptions() const {
  std::vector<std::string> names;
  // Omit slow NameServers: the SDK may start with any server in the list and would wait long for it.
  for (const Endpoint& server : admin_.PreferredNameServers()) {
    if (names.empty() || !admin_.is_slow(server)) names.push_back(server.ToString());
  }
  ClientOptions options;
  options.namesrv_addr = Join(names, ";");
  options.tls = admin_.options().tls;
  options.credentials = admin_.options().credentials;
  return options;
}

Result<proto::ClusterInfo> Session::ClusterView() {
  return admin_.CallNamesrv(&net::NamesrvStub::GetClusterInfo);
}

Result<proto::TopicRouteData> Session::Route(const std::string& topic) {
  return admin_.CallNamesrv(&net::NamesrvStub::GetRoute, topic);
}

Result<std::vector<Endpoint>> Session::BrokersOf(const std::string& cluster, bool masters_only) {
  const auto view = ClusterView();
  if (!view.ok()) return view.status();
  const auto names = view->cluster_addr_table.find(cluster);
  if (names == view->cluster_addr_table.end()) {
    std::vector<std::string> known;
    for (const auto& [name, brokers] : view->cluster_addr_table) known.push_back(name);
    return Status(StatusCode::kNotFound,
                  StrCat(kUnknownCluster, " Unknown cluster '", Printable(cluster),
                         "'; known clusters: ", known.empty() ? std::string("none") : Join(known, ", ")));
  }
  groups_without_master_.clear();
  for (const std::string& name : names->second) {
    const auto broker = view->broker_addr_table.find(name);
    if (broker != view->broker_addr_table.end() && !MasterAddress(broker->second)) {
      groups_without_master_.push_back(name);
    }
  }
  return EndpointsOf(*view, names->second, masters_only);
}

Result<std::vector<Endpoint>> Session::MastersOf(const std::string& cluster) {
  return BrokersOf(cluster, true);
}

Result<std::vector<Endpoint>> Session::AllMasters() {
  const auto view = ClusterView();
  if (!view.ok()) return view.status();
  groups_without_master_.clear();
  std::vector<Endpoint> masters;
  for (const auto& [name, broker] : view->broker_addr_table) {
    if (auto master = MasterAddress(broker)) {
      masters.push_back(*std::move(master));
    } else {
      groups_without_master_.push_back(name);
    }
  }
  return masters;
}

std::vector<Endpoint> Session::MastersOfRoute(const proto::TopicRouteData& route) {
  groups_without_master_.clear();
  std::vector<Endpoint> masters;
  for (const proto::BrokerData& broker : route.broker_datas) {
    if (auto master = MasterAddress(broker)) {
      masters.push_back(*std::move(master));
    } else {
      groups_without_master_.push_back(broker.broker_name);
    }
  }
  return masters;
}

Result<std::vector<Endpoint>> Session::MastersAndSlavesOf(const std::string& cluster) {
  return BrokersOf(cluster, false);
}

Result<std::vector<Endpoint>> Session::Targets(std::string_view broker, std::string_view cluster) {
  if (args().Has(broker)) {
    auto address = Address(broker);
    if (!address.ok()) return address.status();
    return std::vector<Endpoint>{*std::move(address)};
  }
  if (args().Has(cluster)) return MastersOf(args().Text(cluster));
  return UsageError(StrCat("specify --", broker, " or --", cluster));
}

Result<std::vector<Endpoint>> Session::TargetsOrAll(std::string_view broker, std::string_view cluster) {
  return args().Has(broker) || args().Has(cluster) ? Targets(broker, cluster) : AllMasters();
}

std::optional<Endpoint> MasterAddress(const proto::BrokerData& broker) {
  const auto master = broker.broker_addrs.find(kMasterId);
  if (master == broker.broker_addrs.end()) return std::nullopt;
  auto endpoint = ParseEndpoint(master->second);
  return endpoint.ok() ? std::optional(*std::move(endpoint)) : std::nullopt;
}

std::optional<Endpoint> SelectAddress(const proto::BrokerData& broker) {
  if (auto master = MasterAddress(broker)) return master;
  for (const auto& [id, address] : broker.broker_addrs) {
    if (auto endpoint = ParseEndpoint(address); endpoint.ok()) return *std::move(endpoint);
  }
  return std::nullopt;
}

std::vector<Endpoint> BrokersOfRoute(const proto::TopicRouteData& route) {
  std::vector<Endpoint> brokers;
  for (const proto::BrokerData& broker : route.broker_datas) {
    if (auto address = SelectAddress(broker)) brokers.push_back(*std::move(address));
  }
  return brokers;
}

Status UsageError(std::string_view text) { return {StatusCode::kInvalidArgument, text}; }
bool IsUsageError(const Status& status) {
  return status.code() == StatusCode::kInvalidArgument && status.wire_code() < 0;
}

}  // namespace orbitmq::tools
