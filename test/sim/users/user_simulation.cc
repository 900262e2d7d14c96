// SPDX-License-Identifier: Apache-2.0
#include "test/sim/users/user_simulation.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "remoting/access/key_file.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "test/sim/users/application_load.h"
#include "test/sim/users/grant_checker.h"
#include "test/sim/users/user_load.h"

namespace orbitmq::sim {
namespace {

using std::chrono::seconds;

class UserRun final {
 public:
  explicit UserRun(const SimulationOptions& options)
      : seed_(options.seed),
        cluster_(options, {.access = AccessControl(), .install = [this](Node& server) { Install(server); }}),
        checker_(cluster_) {}

  SimulationReport Run() {
    static constexpr Episode kEpisodes[] = {
        {"crash", &UserRun::CrashOne},          {"pause", &UserRun::PauseOne},
        {"partition", &UserRun::Partition},     {"wipe", &UserRun::WipeOne},
        {"full-disk", &UserRun::FillDisks},     {"old-files", &UserRun::RestartFromOldFiles},
        {"outage", &UserRun::CrashControllers}, {"reset", &UserRun::ResetControllers}};
    StartLoads();
    RotateWithoutFaults();
    std::string summary = "users";
    for (const KeyStep step : kKeySteps) {
      if (cluster_.failed()) break;
      const Episode& episode =
          kEpisodes[(step == KeyStep::kAdd ? seed_ / 2 : random().Next()) % std::size(kEpisodes)];
      StrAppend(summary, " ", episode.name);
      BeginKeyStep(step);
      users_->AwaitChange();  // The other changes of its round are probably in flight.
      cluster_.world().log.Add(StrCat("episode ", episode.name));
      (this->*episode.run)();
      ConnectAllExcept({});
      FinishKeyStep(step);
      checker_.CheckAll();
      cluster_.AwaitHealthy();
      if (step == KeyStep::kAdd && seed_ % 2 == 1) application_->ExtendTo(cluster_.groups().back());
    }
    users_->Finish();
    application_->Finish();
    cluster_.RunFor(GrantChecker::kBound);
    checker_.CheckAll();
    SimulationReport report = ReportOf(cluster_.world());
    report.summary =
        StrCat(summary, " changes ", users_->acked_count(), " checks ", checker_.check_count(), " acked ",
               application_->acked_count(), " steps ", cluster_.world().scheduler.steps());
    return report;
  }

 private:
  struct Episode {
    const char* name;
    void (UserRun::*run)();
  };
  enum class KeyStep : uint8_t { kAdd, kSwitch, kRetire };
  static constexpr KeyStep kKeySteps[] = {KeyStep::kAdd, KeyStep::kSwitch, KeyStep::kRetire};
  static constexpr char kKeyPath[] = "/etc/cluster.key";
  static constexpr size_t kKeyDigits = 64;

  static net::AccessOptions AccessControl() {
    net::AccessOptions access{.authentication_enabled = true};
    access.cluster_key_file = kKeyPath;
    access.initial_user = proto::SessionCredentials{"admin", "configured"};
    access.recovery_user = proto::SessionCredentials{"recovery", "recovery-password"};
    return access;
  }

  Random& random() { return cluster_.random(); }
  template <class Container>
  auto& AnyOf(Container& items) {
    return items[random().Below(items.size())];
  }
  BrokerNode& AnyBroker() {
    ElectedGroup& group = AnyOf(cluster_.groups());
    return random().Chance(1, 3) ? *group.master : *AnyOf(group.replicas);
  }
  Node& AnyNamesrv() { return random().Chance(1, 2) ? *leader_ : *AnyOf(cluster_.namesrvs()); }
  Node& AnyServer() { return random().Chance(1, 2) ? AnyNamesrv() : AnyBroker(); }

  void WriteKeys(Node& server) { InstallFile(server, kKeyPath, net::RenderKeyFile(keys_)); }
  void Install(Node& server) {
    servers_.push_back(&server);
    WriteKeys(server);
  }

  void StartLoads() {
    cluster_.AwaitHealthy();
    ConnectAllExcept({});
    application_.emplace(cluster_);
    users_.emplace(cluster_, checker_);
    primary_key_ = &checker_.AddKey(keys_.primary);
    primary_key_->given_at = cluster_.now();
  }

  void RotateWithoutFaults() {
    application_->AddPassword();
    for (const KeyStep step : kKeySteps) {
      BeginKeyStep(step);
      if (seed_ % 2 == 0 && step == KeyStep::kSwitch) {
        checker_.Watch(cluster_.StartAnotherGroup());
        ConnectAllExcept({});
        cluster_.AwaitHealthy();
        application_->ExtendTo(cluster_.groups().back());
      }
      cluster_.RunFor(cluster_.time().Between(0, 3000));
      FinishKeyStep(step);
      if (step == KeyStep::kAdd) BackUpTables();
    }
    application_->DropOldPassword();
    cluster_.RunFor(seconds(1));
    application_->TolerateFailures();
  }

  // --- key rotation

  // Gives the step's key file to about half of the servers.
  void BeginKeyStep(KeyStep step) {
    if (step == KeyStep::kAdd) {
      keys_.accepted = {std::string(kKeyDigits, static_cast<char>(keys_.primary.front() + 1))};
      other_key_ = &checker_.AddKey(keys_.accepted.front());
    } else if (step == KeyStep::kSwitch) {
      std::swap(keys_.primary, keys_.accepted.front());
      std::swap(primary_key_, other_key_);
    } else {
      keys_.retired.push_back(std::exchange(keys_.accepted, {}).front());
      other_key_->revocation_sent = true;
    }
    for (Node* server : servers_) {
      if (random().Chance(1, 2)) WriteKeys(*server);
    }
  }

  void FinishKeyStep(KeyStep step) {
    for (Node* server : servers_) WriteKeys(*server);
    if (step == KeyStep::kAdd) other_key_->given_at = cluster_.now();
    if (step == KeyStep::kRetire) other_key_->revoked_at = cluster_.now();
    cluster_.RunFor(seconds(3));  // A server applies the file when it has read it twice.
  }

  // --- faults

  // No server can reach a leader until the controllers have replaced one that is the victim.
  void Disconnect(const Node& victim) {
    cluster_.world().log.Add(StrCat("the fault strikes ", victim.name()));
    for (const Node* server : servers_) {
      if (server == &victim || &victim == leader_) checker_.Disconnect(*server);
    }
  }

  void ConnectAllExcept(const std::vector<Node*>& victims) {
    const auto namesrv = std::ranges::find(victims, NodeKind::kNamesrv, &Node::kind);
    leader_ = &cluster_.AwaitLeader(namesrv == victims.end() ? nullptr : *namesrv);
    for (const Node* server : servers_) {
      if (std::ranges::count(victims, server) == 0) checker_.Connect(*server);
    }
  }

  void StartThirdGroupOnce() {
    if (cluster_.groups().size() == 2) checker_.Watch(cluster_.StartAnotherGroup());
  }

  // Lets a fault last, sometimes beyond the bound. The victims include at most one NameServer.
  void RunWithout(const std::vector<Node*>& victims) {
    StartThirdGroupOnce();
    ConnectAllExcept(victims);
    cluster_.RunFor(cluster_.time().Between(0, 15'000));
  }

  void Crash(Node& server) {
    Disconnect(server);
    server.Kill(random().Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
  }

  void Wipe(Node& server) {
    Crash(server);
    server.host().disk.CloneFrom(SimDisk(0));
    WriteKeys(server);
  }

  // Clients still reach the victims.
  void CutOff(const std::vector<Node*>& victims) {
    for (Node* victim : victims) {
      Disconnect(*victim);
      for (Node* other : servers_) {
        if (std::ranges::count(victims, other) > 0) continue;
        cluster_.world().network.Block(victim->host().ip, other->host().ip);
        cluster_.world().network.Block(other->host().ip, victim->host().ip);
      }
    }
  }

  // In half of the cases, the server has to rely on its disk and its configuration for a while.
  void RestartLater(Node& server) {
    RunWithout({&server});
    if (random().Chance(1, 2)) return server.Start();
    CutOff({&server});
    server.Start();
    cluster_.RunFor(cluster_.time().Between(1000, 5000));
    cluster_.world().network.RemoveAllFaults();
  }

  void CrashOne() {
    Node& victim = AnyServer();
    Crash(victim);
    RestartLater(victim);
  }

  void WipeOne() {
    Node& victim = AnyServer();
    Wipe(victim);
    RestartLater(victim);
  }

  void PauseOne() {
    Node& victim = AnyServer();
    const MonoTime end = cluster_.now() + cluster_.time().Between(5000, 15'000);
    Disconnect(victim);
    victim.Pause(end - cluster_.now());
    StartThirdGroupOnce();
    ConnectAllExcept({&victim});
    cluster_.RunFor(end - cluster_.now());
  }

  void Partition() {
    std::vector<Node*> victims = {&AnyBroker()};
    if (random().Chance(2, 3)) victims.push_back(&AnyNamesrv());
    CutOff(victims);
    RunWithout(victims);
    users_->AwaitChange();
    cluster_.world().network.RemoveAllFaults();
  }

  // The brokers stay connected, so they must apply changes that they cannot save.
  void FillDisks() {
    const std::vector<BrokerNode*> victims =
        random().Chance(1, 2) ? AnyOf(cluster_.groups()).replicas : std::vector{&AnyBroker()};
    for (BrokerNode* victim : victims) victim->host().disk.SetQuota(0);
    RunWithout({});
    users_->AwaitChange();
    for (BrokerNode* victim : victims) victim->host().disk.SetQuota(UINT32_MAX);
  }

  void BackUpTables() {
    restorable_ = &AnyBroker();
    const auto view = restorable_->host().disk.NewView([](int64_t) {});
    for (const char* name : {"orbitmqUsers.json", "orbitmqQuotas.json"}) {
      const std::string path = StrCat(kBrokerRoot, "/config/", name);
      const auto text = ReadWholeFile(SimDisk::FilesOf(*view), path, UINT32_MAX);
      if (!text.ok()) return cluster_.Report("backup", text.status().ToString());
      backup_[path] = *text;
    }
  }

  void RestoreTables() {
    Crash(*restorable_);
    checker_.ExcuseOldCopy(*restorable_);
    for (const auto& [path, text] : backup_) InstallFile(*restorable_, path, text);
  }

  void RestartFromOldFiles() {
    RestoreTables();
    RestartLater(*restorable_);
  }

  void RestartAllLater() {
    StartThirdGroupOnce();
    cluster_.RunFor(cluster_.time().Between(0, 5000));
    for (Node* server : servers_) server->Start();
  }

  void CrashControllers() {
    const bool also_brokers = random().Chance(1, 2);
    for (Node* server : servers_) {
      if (also_brokers || server->kind() == NodeKind::kNamesrv) Crash(*server);
    }
    RestartAllLater();
  }

  // Follows docs/operating/failover.md "Reset the controllers".
  void ResetControllers() {
    for (Node* namesrv : cluster_.namesrvs()) Wipe(*namesrv);
    const std::vector<ElectedGroup> groups(cluster_.groups().begin(), cluster_.groups().end());
    if (random().Chance(1, 2)) RestoreTables();
    RestartAllLater();
    ConnectAllExcept({});
    for (const ElectedGroup& group : groups) Elect(group);
  }

  // The controllers reject a replica whose log is shorter than another's.
  void Elect(const ElectedGroup& group) {
    Status error;
    for (const MonoTime end = cluster_.now() + seconds(30); cluster_.now() < end && !cluster_.failed();) {
      const Endpoint leader{cluster_.AwaitLeader().host().ip, GroupCluster::kControllerPort};
      const proto::ElectMasterRequestHeader header{"sim", group.name,
                                                   AnyOf(group.state.in_sync_replicas).broker_id, true};
      const auto reply = cluster_.AwaitResult<proto::Command>([&](auto done) {
        cluster_.probe().Call(leader, proto::MakeRequest(proto::RequestCode::kControllerElectMaster, header),
                              std::move(done));
      });
      error = reply.ok() ? proto::StatusFromResponse(*reply) : reply.status();
      if (error.ok()) return;
    }
    cluster_.Report("liveness", StrCat("cannot elect a master of ", group.name, ": ", error.text()));
  }

  const uint64_t seed_;
  // The cluster's constructor uses these two.
  net::KeyRoles keys_{.primary = std::string(kKeyDigits, 'a')};
  std::vector<Node*> servers_;
  GroupCluster cluster_;
  GrantChecker checker_;
  std::optional<ApplicationLoad> application_;
  std::optional<UserLoad> users_;
  Grant* primary_key_ = nullptr;
  Grant* other_key_ = nullptr;
  Node* leader_ = nullptr;
  BrokerNode* restorable_ = nullptr;
  std::map<std::string, std::string> backup_;  // Its table files, by path.
};

}  // namespace

SimulationReport RunUserSimulation(const SimulationOptions& options) { return UserRun(options).Run(); }

}  // namespace orbitmq::sim
