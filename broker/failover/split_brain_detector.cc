// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/split_brain_detector.h"

#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker {

std::string OtherMaster::SinceText() const { return leads_since_ms ? StrCat(*leads_since_ms) : "unknown"; }

bool IsSameReplicaGroup(const proto::HARuntimeInfo& response, const BrokerIdentity& own,
                        bool listed_as_master) {
  if (!response.broker_name && !response.cluster_name) return listed_as_master;
  return response.broker_name == own.name && response.cluster_name == own.cluster;
}

std::optional<OtherMaster> OtherMasterIn(const std::string& address, const proto::HARuntimeInfo& response,
                                         const BrokerIdentity& own) {
  if (!response.master || response.broker_address == own.address) return std::nullopt;
  return OtherMaster{response.broker_address.value_or(address), response.leads_since,
                     response.master_commit_log_max_offset};
}

bool MustStepDownFor(const OtherMaster& other, int64_t since_ms, const BrokerIdentity& own) {
  if (!other.leads_since_ms) return true;
  if (*other.leads_since_ms != since_ms) return *other.leads_since_ms > since_ms;
  return other.address > own.address;
}

void SplitBrainDetector::CheckBeforeRegistration(const Endpoint& nameserver, Completion<Done> done) {
  if (deps_.role_view.state() == RoleView::State::kSlave) {
    if (const auto view = deps_.replicas.Get(); !view->master.empty()) {
      ProbeInBackground({.address = view->master, .listed_as_master = true});
    }
    return done(Done{});
  }
  if (BugInjected(Bug::kIgnoreSplitBrain)) return done(Done{});
  deps_.replicas.QueryNameserver(
      nameserver, kRequestTimeout,
      lifetime_.Guard(
          [this, nameserver, done = std::move(done)](Result<proto::BrokerMemberGroup> group) mutable {
            if (!group.ok() && !IsErrorResponse(group.status())) {
              sole_master_since_.reset();
              return done(group.status());
            }
            OnMemberGroup(nameserver, group.ok() ? *group : proto::BrokerMemberGroup{}, std::move(done));
          }));
}

void SplitBrainDetector::OnMemberGroup(const Endpoint& nameserver, const proto::BrokerMemberGroup& group,
                                       Completion<Done> done) {
  const auto known = group.broker_addrs.find(kMasterId);
  const std::string master = known == group.broker_addrs.end() ? std::string() : known->second;
  if (!leads()) {
    if (master == deps_.identity.address) Unregister(nameserver);
    return done(Status(StatusCode::kFailedPrecondition, "this broker is not the active master"));
  }
  if (!suspected_master_.empty() && suspected_master_ != master)
    ProbeInBackground({.address = suspected_master_});
  if (master.empty() || deps_.replicas.IsOwnAddress(master)) {
    OnNoOtherMaster();
    return done(Done{});
  }
  sole_master_since_.reset();
  // That master did not respond to the previous probe. It may be permanently down without any NameServer
  // having noticed yet, so do not wait for it.
  if (master == unresponsive_address_) {
    ProbeInBackground({.address = master, .listed_as_master = true});
    return done(Done{});
  }
  Probe(
      {.address = master, .listed_as_master = true},
      lifetime_.Guard([this, master, done = std::move(done)](Result<proto::HARuntimeInfo> response) mutable {
        OnProbeResult(master, response);
        if (deps_.role_view.state() == RoleView::State::kSteppedDown) {
          return done(Status(StatusCode::kFailedPrecondition, "this replica group has another master"));
        }
        done(Done{});
      }));
}

void SplitBrainDetector::OnNoOtherMaster() {
  const MonoTime now = deps_.env.clock().Monotonic();
  if (!leads() || !suspected_master_.empty()) return sole_master_since_.reset();
  if (!sole_master_since_) sole_master_since_ = now;
  if (now - *sole_master_since_ >= kSoleMasterTimeBeforeRefresh)
    deps_.promotion_time.RefreshOnceAfterRestart();
}

// Unregisters this broker. Called only if the NameServer lists this broker's own address, because Apache's
// NameServer 4.9 removes whichever broker has the id.
void SplitBrainDetector::Unregister(const Endpoint& nameserver) {
  proto::UnRegisterBrokerRequestHeader header;
  header.broker_name = deps_.identity.name;
  header.broker_addr = deps_.identity.address;
  header.cluster_name = deps_.identity.cluster;
  header.broker_id = kMasterId;
  deps_.rpc.Call(nameserver, proto::MakeRequest(proto::RequestCode::kUnregisterBroker, header),
                 kRequestTimeout, [](const Result<proto::Command>&) {});
}

void SplitBrainDetector::Probe(const ProbeTarget& target, Completion<proto::HARuntimeInfo> done) {
  const auto at = ParseEndpoint(target.address);
  if (!at.ok()) {
    deps_.loop.Post([done = std::move(done), status = at.status()]() mutable { done(status); });
    return;
  }
  proto::GetBrokerHaStatusRequestHeader header;
  // Announce even after stepping down, so that the active master knows about this broker.
  if (target.announce && deps_.role_view.state() != RoleView::State::kSlave &&
      (deps_.promotion_time.since_ms() > 0 || deps_.role_view.state() == RoleView::State::kSteppedDown)) {
    header.requester_address = deps_.identity.address;
    header.requester_leads_since = deps_.promotion_time.since_ms();
  }
  deps_.rpc.Call(*at, proto::MakeRequest(proto::RequestCode::kGetBrokerHaStatus, header), kRequestTimeout,
                 net::ExpectBody<proto::HARuntimeInfo>(lifetime_.Guard(
                     [this, target, done = std::move(done)](Result<proto::HARuntimeInfo> response) mutable {
                       done(ValidateResponse(target, std::move(response)));
                     })));
}

Result<proto::HARuntimeInfo> SplitBrainDetector::ValidateResponse(const ProbeTarget& target,
                                                                  Result<proto::HARuntimeInfo> response) {
  if (!response.ok()) {
    if (target.listed_as_master) unresponsive_address_ = target.address;
    return response;
  }
  if (unresponsive_address_ == target.address) unresponsive_address_.clear();
  if (!IsSameReplicaGroup(*response, deps_.identity, target.listed_as_master)) {
    return Status(StatusCode::kNotFound,
                  StrCat("no broker of this replica group responds at ", target.address));
  }
  deps_.promotion_time.ObservePeer(response->leads_since.value_or(0));
  return response;
}

void SplitBrainDetector::ProbeInBackground(const ProbeTarget& target) {
  if (probes_in_flight_.size() >= kProbesMax || !probes_in_flight_.insert(target.address).second) return;
  Probe(target,
        lifetime_.Guard([this, address = target.address](const Result<proto::HARuntimeInfo>& response) {
          probes_in_flight_.erase(address);
          OnProbeResult(address, response);
        }));
}

void SplitBrainDetector::OnProbeResult(const std::string& address,
                                       const Result<proto::HARuntimeInfo>& response) {
  if (!response.ok()) {
    // A former master may have messages that exist nowhere else, so it is reported even while it is down.
    const auto known = other_master_.Get();
    if (response.status().code() == StatusCode::kNotFound || (known->has_value() && (*known)->never_led()))
      ClearSuspectedMaster(address);
    return;
  }
  if (const auto other = OtherMasterIn(address, *response, deps_.identity)) {
    suspected_master_ = address;
    if (!leads()) return;
    RecordOtherMaster(*other);
    if (MustStepDownFor(*other, deps_.promotion_time.since_ms(), deps_.identity)) on_superseded_(*other);
    return;
  }
  // A broker that has stepped down reports the master that replaced it.
  if (response->other_master) {
    if (leads() && *response->other_master == deps_.identity.address) {
      suspected_master_ = address;
      RecordOtherMaster({.address = response->broker_address.value_or(address),
                         .leads_since_ms = response->leads_since,
                         .log_end = response->master_commit_log_max_offset,
                         .stepped_down = true});
    }
    return;
  }
  ClearSuspectedMaster(address);
}

void SplitBrainDetector::ClearSuspectedMaster(const std::string& address) {
  if (suspected_master_ != address) return;
  suspected_master_.clear();
  ClearOtherMaster();
}

void SplitBrainDetector::RecordOtherMaster(const OtherMaster& other) {
  const auto before = other_master_.Get();
  other_master_.Set(other);
  if (before->has_value() && (*before)->address == other.address &&
      (*before)->leads_since_ms == other.leads_since_ms && (*before)->stepped_down == other.stepped_down) {
    return;
  }
  if (other.never_led()) {
    deps_.env.log().Warn(
        "another broker was started as the master of this replica group; stop it, or change its "
        "brokerName or brokerRole",
        {{"broker", deps_.identity.name}, {"other", other.address}});
    return;
  }
  if (other.stepped_down) {
    deps_.env.log().Warn(
        "split brain: the other master of this replica group stepped down for this broker; its log may hold "
        "messages that exist nowhere else. Make it a slave: mqadmin switchMaster --rejoin",
        {{"broker", deps_.identity.name},
         {"other", other.address},
         {"other_leads_since", other.SinceText()},
         {"this", deps_.identity.address}});
    return;
  }
  if (MustStepDownFor(other, deps_.promotion_time.since_ms(), deps_.identity))
    return;  // StepDown logs the details.
  deps_.env.log().Warn(
      "split brain: this replica group has another master, which was promoted earlier and must step down; "
      "this broker continues as master. Messages that the other master accepted in the meantime exist only "
      "in its log. Make it a slave: mqadmin switchMaster --rejoin",
      {{"broker", deps_.identity.name},
       {"other", other.address},
       {"other_leads_since", other.SinceText()},
       {"this", deps_.identity.address},
       {"this_leads_since", deps_.promotion_time.since_ms()}});
}

void SplitBrainDetector::ClearOtherMaster() {
  other_master_.Set(std::make_shared<const std::optional<OtherMaster>>());
}

void SplitBrainDetector::OnAnnouncement(const std::string& address, int64_t since_ms) {
  deps_.loop.Post(lifetime_.Guard([this, address, since_ms] {
    if (!leads() || address == deps_.identity.address) return;
    const auto before = other_master_.Get();
    const bool known =
        before->has_value() && (*before)->address == address && (*before)->leads_since_ms == since_ms;
    if (known) return;
    const MonoTime now = deps_.env.clock().Monotonic();
    if (now - announcement_window_start_ >= kAnnouncementWindow) {
      announcement_window_start_ = now;
      announcement_count_ = 0;
    }
    if (++announcement_count_ > kProbesMax) return;
    // Do not announce in this probe. Either the other broker already knows this one, or a third party sent
    // its address, in which case the two brokers would exchange announcements endlessly.
    ProbeInBackground({.address = address, .announce = false});
  }));
}

}  // namespace orbitmq::broker
