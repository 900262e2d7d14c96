// SPDX-License-Identifier: Apache-2.0
#include "test/sim/users/upgrade_simulation.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "remoting/access/key_file.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"
#include "test/sim/users/application_load.h"
#include "test/sim/users/user_load.h"
#include "test/upgrade/next_release.h"

namespace orbitmq::sim {
namespace {

class UpgradeRun final {
 public:
  explicit UpgradeRun(const SimulationOptions& options)
      : cluster_(options, {.access = AccessControl(), .install = [this](Node& server) {
                             servers_.push_back(&server);
                             server.host().release = kOldRelease;
                             WriteKey(server);
                           }}) {}

  SimulationReport Run() {
    cluster_.AwaitHealthy();
    ApplicationLoad application(cluster_);
    application.TolerateFailures();
    RollOut(kNextRelease, servers_.size());
    const size_t rolled_back = 1 + random().Below(servers_.size());
    RollOut(kOldRelease, rolled_back);
    if (TryRaise().ok()) cluster_.Report("upgrade", "the level was raised although a server is old");
    ExpectLevel(1);
    RollOut(kNextRelease, servers_.size());
    RaiseUnderAFault();
    ExpectLevel(2);
    ReplaceWithOldServer();
    ExpectLevel(2);
    ExpectMetadata();
    application.Finish();
    SimulationReport report = ReportOf(cluster_.world());
    report.summary = StrCat("upgrade rolled-back ", rolled_back, " changes ", names_.size(), " acked ",
                            application.acked_count(), " steps ", cluster_.world().scheduler.steps());
    return report;
  }

 private:
  using Code = proto::RequestCode;
  static constexpr char kKeyPath[] = "/etc/cluster.key";

  static net::AccessOptions AccessControl() {
    net::AccessOptions access{.authentication_enabled = true};
    access.cluster_key_file = kKeyPath;
    access.initial_user = proto::SessionCredentials{"admin", "configured"};
    return access;
  }
  static void WriteKey(Node& server) {
    InstallFile(server, kKeyPath, net::RenderKeyFile({.primary = std::string(64, 'a')}));
  }
  Random& random() { return cluster_.random(); }
  Node& AnyServer() { return *servers_[random().Below(servers_.size())]; }

  // Calls a broker, or the controller of a NameServer.
  Result<proto::Command> Call(Node& server, const proto::Command& request) {
    const Endpoint address = server.kind() == NodeKind::kBroker
                                 ? static_cast<BrokerNode&>(server).address()
                                 : Endpoint{server.host().ip, GroupCluster::kControllerPort};
    auto reply = cluster_.AwaitResult<proto::Command>(
        [&](auto done) { cluster_.probe().Call(address, request, std::move(done)); });
    if (reply.ok() && reply->code != 0) return proto::StatusFromResponse(*reply);
    return reply;
  }

  void TakeDown(Node& server) {
    if (random().Chance(1, 2))
      return server.Kill(random().Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
    server.Stop();
    cluster_.Await(2 * Node::kStopTimeMax, [&server] { return server.state() == Node::State::kDown; });
  }

  void Install(Node& server, const Release& release) {
    cluster_.world().log.Add(StrCat("installing ", release.name, " on ", server.name()));
    TakeDown(server);
    ChangeMetadata();
    server.host().release = release;
    server.Start();
    cluster_.AwaitHealthy();
  }

  void RollOut(const Release& release, size_t count) {
    for (size_t i = 0; i < count && !cluster_.failed(); ++i) {
      std::swap(servers_[i], servers_[i + random().Below(servers_.size() - i)]);
      if (servers_[i]->host().release.name != release.name) Install(*servers_[i], release);
    }
  }

  void ChangeMetadata() {
    const std::string& name = names_.emplace_back(StrCat("created", names_.size()));
    for (ElectedGroup& group : cluster_.groups()) cluster_.PutTopic(group, name, 1);
    // Sent only once, because a second attempt would find that the user exists.
    const proto::Command request =
        PutUserRequest(Code::kAuthCreateUser, {.password = "password", .username = name});
    if (Call(*cluster_.groups().front().master, request).ok()) users_.push_back(name);
  }

  void ExpectMetadata() {
    const auto expect_listed = [this](ElectedGroup& group, int32_t code,
                                      const std::vector<std::string>& names) {
      const Bytes list = cluster_.CallMaster(group, net::BareRequest(code)).JoinedBody();
      for (const std::string& name : names) {
        if (list.view().find(name + '"') == std::string_view::npos)
          cluster_.Report("upgrade", StrCat(group.name, " has lost ", name));
      }
    };
    for (ElectedGroup& group : cluster_.groups()) {
      expect_listed(group, Code::kGetAllTopicConfig, names_);
      expect_listed(group, Code::kAuthListUser, users_);
    }
  }

  Status TryRaise() {
    return Call(cluster_.AwaitLeader(),
                proto::MakeRequest(Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}))
        .status();
  }

  void RaiseUntilAccepted() {
    Status status;
    for (int attempt = 0; attempt < 30 && !cluster_.failed(); ++attempt) {
      status = TryRaise();
      if (status.ok()) return;
      cluster_.RunFor(Millis(500));
    }
    cluster_.Report("liveness", StrCat("cannot raise the level: ", status.text()));
  }

  void RaiseUnderAFault() {
    Node& victim = random().Chance(1, 3) ? cluster_.AwaitLeader() : AnyServer();
    RaiseUntilAccepted();
    if (random().Chance(1, 2)) cluster_.RunFor(cluster_.time().Between(0, 1000));
    const uint64_t fault = random().Below(3);
    cluster_.world().log.Add(StrCat("fault ", fault, " strikes ", victim.name()));
    if (fault == 0) victim.Kill(SimEnv::Loss::kPower);
    if (fault == 1) victim.host().disk.SetQuota(0);
    if (fault == 2) {
      for (Node* other : servers_) cluster_.world().network.Block(victim.host().ip, other->host().ip);
    }
    cluster_.RunFor(cluster_.time().Between(0, 8000));
    cluster_.world().network.RemoveAllFaults();
    victim.host().disk.SetQuota(UINT32_MAX);
    victim.Start();
    cluster_.AwaitHealthy();
    RaiseUntilAccepted();
  }

  void ReplaceWithOldServer() {
    Node& server = AnyServer();
    server.Kill(SimEnv::Loss::kPower);
    server.host().disk.CloneFrom(SimDisk(0));
    WriteKey(server);
    server.host().release = kOldRelease;
    server.Start();
    cluster_.RunFor(std::chrono::seconds(4));
    ChangeMetadata();
    // The group's name is in the Raft log, and a topic's name in the commit log and the tables.
    const std::string_view trace = server.kind() == NodeKind::kBroker ? "created0" : "\"b0\"";
    const auto view = server.host().disk.NewView([](int64_t) {});
    for (const std::string& path : server.host().disk.Files()) {
      if (ReadWholeFile(SimDisk::FilesOf(*view), path, UINT32_MAX).value().find(trace) != std::string::npos)
        cluster_.Report("upgrade", StrCat("the old ", server.name(), " has copied data to ", path));
    }
    Install(server, kNextRelease);
  }

  bool HasLevel(Node& server, int32_t level) {
    const auto reply = Call(server, net::BareRequest(Code::kGetServerVersion));
    if (!reply.ok()) return false;
    const auto version = proto::DecodeHeader<proto::ServerVersionHeader>(*reply).value();
    return version.format_level == level && version.problem.empty();
  }

  void ExpectLevel(int32_t level) {
    const MonoTime deadline = cluster_.now() + std::chrono::seconds(30);
    for (Node* server : servers_) {
      while (!cluster_.failed() && !HasLevel(*server, level)) {
        if (cluster_.now() > deadline)
          cluster_.Report("upgrade", StrCat(server->name(), " is not at level ", level));
        cluster_.RunFor(Millis(200));
      }
    }
  }

  std::vector<Node*> servers_;  // The cluster's constructor fills it.
  GroupCluster cluster_;
  std::vector<std::string> names_;  // Of the topics.
  std::vector<std::string> users_;
};

}  // namespace

SimulationReport RunUpgradeSimulation(const SimulationOptions& options) { return UpgradeRun(options).Run(); }

}  // namespace orbitmq::sim
