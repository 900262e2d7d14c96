// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/startup_log_check.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/config/config.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/stub_call.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;

// The log range in a slave's runtime info; nullopt if the range is missing or the log is empty.
std::optional<PeerLog> PeerLogFrom(const Endpoint& slave,
                                   const std::map<std::string, std::string>& runtime_info) {
  const auto offset = [&runtime_info](const char* key) -> std::optional<int64_t> {
    const auto at = runtime_info.find(key);
    return at == runtime_info.end() ? std::nullopt : ParseInt<int64_t>(Trim(at->second));
  };
  const auto begin = offset("commitLogMinOffset");
  const auto end = offset("commitLogMaxOffset");
  if (!begin || !end || *end <= std::max<int64_t>(0, *begin)) return std::nullopt;
  return PeerLog{.broker = slave,
                 .ha_address = {},
                 .begin = {std::max<int64_t>(0, *begin)},
                 .end = {*end},
                 .needs_reader_flag = runtime_info.contains("haRole")};
}

// The replication address of a broker with this configuration.
Result<std::string> HaAddressIn(const Endpoint& broker, const std::string& properties) {
  const auto entries = ParseProperties(properties, "GET_BROKER_CONFIG");
  if (!entries.ok()) return entries.status();
  Endpoint at{broker.host, static_cast<uint16_t>(broker.port + 1)};
  std::map<std::string_view, uint16_t> ports;  // 0 = not set.
  for (const ConfigEntry& entry : *entries) {
    if (entry.key == "brokerIP2" && !entry.value.empty()) at.host = entry.value;
    if (entry.key.ends_with("Port")) ports[entry.key] = ParseInt<uint16_t>(entry.value).value_or(0);
  }
  // With advertisedPort, `broker` does not hold the port that the default is derived from.
  if (ports["advertisedPort"] > 0) at.port = static_cast<uint16_t>(ports["listenPort"] + 1);
  if (ports["haListenPort"] > 0) at.port = ports["haListenPort"];
  if (ports["haAdvertisedPort"] > 0) at.port = ports["haAdvertisedPort"];
  return at.ToString();
}

constexpr std::string_view kNoPendingDecision = "none";

std::string UndecidedLogPath(const SnapshotCell<BrokerOptions>& options) {
  return store::PathOf(options.Get()->store_path_root_dir, store::StoreFile::kUndecidedLog);
}

std::string RestoredMarkerPath(const SnapshotCell<BrokerOptions>& options) {
  return store::PathOf(options.Get()->store_path_root_dir, store::StoreFile::kRestored);
}

}  // namespace

StartupLogCheck::StartupLogCheck(Dependencies deps)
    : deps_(deps),
      file_text_(kNoPendingDecision),
      file_(deps_.env, deps_.worker, UndecidedLogPath(deps_.options), [this] {
        MutexLock lock(mutex_);
        return StrCat(file_text_, "\n");
      }) {
  const Status read = PersistedFile::Load(
      deps_.env, UndecidedLogPath(deps_.options), [this](std::string_view text) -> Status {
        const std::vector<std::string_view> words = Split(Trim(text), ' ');
        if (words.size() == 1 && words[0] == kNoPendingDecision) return {};
        const auto slave = ParseEndpoint(words[0]);
        const auto end = words.size() == 2 ? ParseInt<int64_t>(words[1]) : std::nullopt;
        if (!slave.ok() || !end)
          return {StatusCode::kCorrupt, "expected `none`, or a slave address and an offset"};
        pending_decision_ = PeerLog{.broker = *slave, .ha_address = {}, .begin = {}, .end = {*end}};
        MutexLock lock(mutex_);
        file_text_ = Trim(text);
        return {};
      });
  if (!read.ok()) deps_.env.log().Error("cannot read undecided_log", {{"reason", read.ToString()}});
  restored_ = deps_.env.files().Exists(RestoredMarkerPath(deps_.options));
}

// Sets and persists the log that awaits an operator's decision.
void StartupLogCheck::SetPendingDecision(std::optional<PeerLog> log) {
  pending_decision_ = std::move(log);
  if (!pending_decision_ && std::exchange(restored_, false)) {
    // If the marker survives, the next startup at worst waits for an operator again.
    (void)deps_.worker.Post(
        [&files = deps_.env.files(), path = RestoredMarkerPath(deps_.options)] { (void)files.Remove(path); });
  }
  std::string new_text(kNoPendingDecision);
  if (pending_decision_)
    new_text = StrCat(pending_decision_->broker.ToString(), " ", pending_decision_->end.value);
  {
    MutexLock lock(mutex_);
    if (file_text_ == new_text) return;
    file_text_ = std::move(new_text);
  }
  file_.Save();
}

void StartupLogCheck::Check(const std::vector<Endpoint>& slaves, UniqueFunction<void(Outcome)> done) {
  auto round = std::make_shared<Round>();
  round->outstanding = slaves.size();
  round->done = std::move(done);
  if (slaves.empty() || BugInjected(Bug::kLeadWithoutProbe)) return FinishWithoutMatch(round);
  for (const Endpoint& slave : slaves) {
    deps_.rpc.Call(slave, net::BareRequest(RequestCode::kGetBrokerRuntimeInfo), kRequestTimeout,
                   net::ExpectBody<proto::KVTable>(
                       OnLoop([this, round, slave](const Result<proto::KVTable>& runtime_info) {
                         OnRuntimeInfo(round, slave, runtime_info);
                       })));
  }
}

void StartupLogCheck::OnRuntimeInfo(const RoundPtr& round, const Endpoint& slave,
                                    const Result<proto::KVTable>& runtime_info) {
  if (runtime_info.ok()) {
    round->responded.push_back(slave);
    if (auto log = PeerLogFrom(slave, runtime_info->table)) round->logs.push_back(*std::move(log));
  } else if (!pending_decision_) {
    deps_.env.log().Warn("cannot query the log range of a slave",
                         {{"slave", slave.ToString()}, {"error", runtime_info.status().ToString()}});
  }
  if (--round->outstanding > 0) return;
  std::sort(round->logs.begin(), round->logs.end(),
            [](const PeerLog& left, const PeerLog& other) { return left.end < other.end; });
  CompareNext(round);
}

void StartupLogCheck::CompareNext(const RoundPtr& round) {
  if (round->logs.empty()) return FinishWithoutMatch(round);
  PeerLog log = std::move(round->logs.back());
  round->logs.pop_back();
  const store::Watermarks own = deps_.store.watermarks();
  const bool empty = own.min == own.appended;
  if (!empty && log.end <= own.min) return CompareNext(round);  // Expired locally; the slave will discard it.
  if (empty || log.begin >= own.appended) return OnCompared(round, log, LogRelation::kDiverged);
  deps_.rpc.Call(log.broker, net::BareRequest(RequestCode::kGetBrokerConfig), kRequestTimeout,
                 net::ExpectText(OnLoop([this, round, log](const Result<std::string>& config) mutable {
                   const auto at = config.ok() ? HaAddressIn(log.broker, *config) : config;
                   if (!at.ok()) return OnCompared(round, log, at.status());
                   log.ha_address = *at;
                   Compare(round, std::move(log));
                 })));
}

void StartupLogCheck::Compare(const RoundPtr& round, PeerLog log) {
  deps_.ha.CompareWithPeer(
      log, kRequestTimeout,
      OnLoop([this, round, log](const Result<LogRelation>& relation) { OnCompared(round, log, relation); }));
}

void StartupLogCheck::OnCompared(const RoundPtr& round, const PeerLog& log,
                                 const Result<LogRelation>& relation) {
  if (!relation.ok()) {
    deps_.env.log().Warn("cannot compare this master's log with a slave's",
                         {{"slave", log.broker.ToString()}, {"error", relation.status().ToString()}});
    return CompareNext(round);
  }
  if (restored_ && log.end > deps_.store.watermarks().appended) {
    // Fetching the slave's newer records would undo the restore, and leading would truncate them.
    round->diverged = log;
    return FinishWithoutMatch(round);
  }
  if (*relation == LogRelation::kDiverged || *relation == LogRelation::kExpired) {
    if (!round->diverged) round->diverged = log;
    return CompareNext(round);
  }
  SetPendingDecision(std::nullopt);
  const LogOffset end = deps_.store.watermarks().appended;
  if (*relation == LogRelation::kContinues && log.end > end) return FetchTail(round, log);
  round->done(Outcome::kLead);
}

void StartupLogCheck::FetchTail(const RoundPtr& round, const PeerLog& log) {
  const LogOffset end_before = deps_.store.watermarks().appended;
  deps_.env.log().Warn(
      "a slave has records that this master lost; fetching them before leading",
      {{"slave", log.broker.ToString()}, {"own_end", end_before.value}, {"slave_end", log.end.value}});
  deps_.ha.FetchTail(
      log, kFetchIdleTimeout, OnLoop([this, round, log, end_before](const Result<Done>& fetched) {
        const LogOffset end_after = deps_.store.watermarks().appended;
        if (fetched.ok()) {
          deps_.env.log().Info("recovered the log tail from the slave", {{"own_end", end_after.value}});
        } else {
          deps_.env.log().Error(
              "failed to fetch the complete log tail from the slave; leading without the remaining records",
              {{"slave", log.broker.ToString()},
               {"own_end", end_after.value},
               {"slave_end", log.end.value},
               {"error", fetched.status().ToString()}});
        }
        round->done(end_after > end_before ? Outcome::kLeadAfterRecovery : Outcome::kLead);
      }));
}

void StartupLogCheck::FinishWithoutMatch(const RoundPtr& round) {
  std::optional<PeerLog> other = round->diverged;
  const bool slave_responded =
      pending_decision_ && std::find(round->responded.begin(), round->responded.end(),
                                     pending_decision_->broker) != round->responded.end();
  // The decision stays pending while that slave is unreachable.
  if (!other && pending_decision_ && !slave_responded) other = pending_decision_;
  const int64_t discarded_end = deps_.options.Get()->discarded_log_end;
  if (!other || other->end.value == discarded_end) {
    SetPendingDecision(std::nullopt);
    return round->done(Outcome::kLead);
  }
  // Repeat the instructions if discardedLogEnd was set to a wrong value, because the operator will check the
  // log next.
  const bool wrong_offset =
      std::exchange(last_discarded_end_, discarded_end) != discarded_end && discarded_end != 0;
  if (!pending_decision_ || pending_decision_->broker != other->broker ||
      pending_decision_->end != other->end || wrong_offset) {
    LogOperatorInstructions(*other);
  }
  SetPendingDecision(other);
  round->done(Outcome::kWaitForOperator);
}

void StartupLogCheck::LogOperatorInstructions(const PeerLog& log) {
  const store::Watermarks own = deps_.store.watermarks();
  const std::string& name = deps_.identity.name;
  const std::string& address = deps_.identity.address;
  deps_.env.log().Error(
      StrCat(restored_ ? "this master was restored from a backup, but its slave was not."
             : own.appended == own.min
                 ? "this master's log is empty but its slave's is not; check that the disk is mounted."
                 : "this master's log and its slave's have no record in common.",
             " The master rejects sends and pulls and stays out of routes until an operator chooses which "
             "log to keep"),
      {{"slave", log.broker.ToString()},
       {"own_end", own.appended.value},
       {"slave_end", log.end.value},
       {"to_keep_slave_log",
        StrCat("mqadmin switchMaster -b ", ShellWord(name), " --force; mqadmin switchMaster -b ",
               ShellWord(name), " --rejoin ", ShellWord(address))},
       {"to_keep_master_log", StrCat("mqadmin updateBrokerConfig -b ", ShellWord(address),
                                     " -k discardedLogEnd -v ", log.end.value)}});
}

}  // namespace orbitmq::broker
