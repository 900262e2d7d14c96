// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/ha_service.h"

#include <utility>

#include "common/base/strings.h"
#include "remoting/access/member_network.h"

namespace orbitmq::broker {

Result<net::TlsPolicy> ReplicationTls(const BrokerOptions& options) {
  auto server = net::NewServerTlsContext(options.tls);
  if (!server.ok()) return server.status();
  net::TlsPolicy policy{
      .accept = options.tls.mode,
      .server = *std::move(server),
      .client = {},
      .plaintext_hint = "set haPlainTextEnable=true to accept peers without TLS, such as Apache slaves"};
  if (options.tls.mode != net::TlsMode::kEnforcing) return policy;
  if (options.ha_plain_text_enable) {
    policy.accept = net::TlsMode::kPermissive;
    return policy;
  }
  auto client = net::NewOutgoingTlsContext(options.tls);
  if (!client.ok()) return client.status();
  policy.client = *std::move(client);
  return policy;
}

HaService::HaService(Dependencies deps)
    : deps_(std::move(deps)),
      tls_network_(net::NewTlsNetwork(deps_.env.network(), std::move(deps_.tls))),
      network_(net::NewMemberNetwork(deps_.env, *tls_network_, deps_.options.Get()->access)),
      loop_(deps_.env.NewExecutor({"bk-ha", ExecutorKind::kIo})),
      reader_(deps_.env.NewExecutor({"bk-ha-read", ExecutorKind::kMayBlock})),
      master_(std::make_unique<HaMaster>(
          HaMaster::Dependencies{deps_.env, *network_, *loop_, *reader_, deps_.store, deps_.options,
                                 deps_.format_level, std::move(deps_.on_second_copy)})),
      session_({deps_.env, *network_, *loop_, *reader_, deps_.store, deps_.options, deps_.format_level,
                std::move(deps_.clamp_progress)}),
      role_(deps_.store.replication().role()) {
  if (deps_.files != nullptr) {
    epoch_handshake_.emplace(session_, *deps_.files);
  } else {
    offset_handshake_.emplace(session_);
  }
}

HaService::~HaService() {
  loop_->Stop();
  reader_->Stop();
}

Status HaService::Start(const std::string& bind_address, uint16_t port) {
  const auto options = deps_.options.Get();
  if (Status s = master_->Listen({bind_address, port}); !s.ok()) {
    if (options->ha_listen_port > 0 || ExpectsSlaves(*options)) return s;
    deps_.env.log().Warn(
        "slaves cannot connect to this broker; if the port after listenPort is in use, set haListenPort",
        {{"port", static_cast<int>(port)}, {"status", s.ToString()}});
  }
  deps_.store.replication().SetProgressListener([this] {
    if (leads()) return master_->Signal();
    session_.Signal();
  });
  if (!leads()) loop_->Post([this] { StartReplication(); });
  return {};
}

void HaService::Lead() {
  loop_->Post([this] {
    if (leads()) master_->Start();
  });
}

void HaService::CompareWithPeer(PeerLog peer, Duration timeout, Completion<LogRelation> done) {
  loop_->Post([this, p = std::move(peer), timeout, d = std::move(done)]() mutable {
    offset_handshake_->ReadPeerLog(std::move(p), OffsetHandshake::PeerReadMode::kCompareOnly, timeout,
                                   std::move(d));
  });
}

void HaService::FetchTail(PeerLog peer, Duration timeout, Completion<Done> done) {
  auto& log = deps_.store.replication();
  auto lead = [this, &log, d = std::move(done)](Result<LogRelation> fetched) mutable {
    // The broker is stopping, and the store may already be destroyed.
    if (fetched.status().code() == StatusCode::kCancelled) return d(fetched.status());
    log.ChangeRole(
        store::LogRole::kLeader, [this, d = std::move(d), fetched](const Result<Done>& leads) mutable {
          const Status status = leads.ok() ? fetched.status() : leads.status();
          loop_->Post([d = std::move(d), status]() mutable { status.ok() ? d(Done{}) : d(status); });
        });
  };
  log.ChangeRole(store::LogRole::kFollower, [this, p = std::move(peer), timeout,
                                             lead = std::move(lead)](const Result<Done>& follows) mutable {
    loop_->Post(
        [this, p = std::move(p), timeout, lead = std::move(lead), status = follows.status()]() mutable {
          if (!status.ok()) return lead(status);
          offset_handshake_->ReadPeerLog(std::move(p), OffsetHandshake::PeerReadMode::kFetchTail, timeout,
                                         std::move(lead));
        });
  });
}

void HaService::StartReplication() {
  if (epoch_handshake_) return;  // Follow or Lead starts replication.
  if (leads()) return master_->Start();
  offset_handshake_->Start();
}

void HaService::Follow(EpochHandshake::Master master) {
  loop_->Post([this, master = std::move(master)]() mutable { epoch_handshake_->Follow(std::move(master)); });
}

// Runs on the reader, so that it is ordered after any history that the slave is still saving there.
void HaService::BeginEpoch(int32_t epoch, Completion<Done> done) {
  reader_->Post([this, epoch, done = std::move(done)]() mutable {
    const auto history = deps_.files->history();
    const Status saved =
        epoch > history->last()
            ? deps_.files->SaveHistory(history->WithNewEpoch(epoch, deps_.store.watermarks().appended))
            : Status(StatusCode::kFailedPrecondition,
                     StrCat("the log already contains epoch ", history->last()));
    done(ToResult(saved));
  });
}

void HaService::Lead(LeaderTerm::Options term) {
  loop_->Post([this, term = std::move(term)]() mutable {
    epoch_handshake_->MarkLogTrusted();
    master_->Lead(std::move(term));
  });
}

void HaService::UpdateInSyncSet(int32_t epoch, proto::SyncStateSet in_sync) {
  loop_->Post([this, epoch, in_sync = std::move(in_sync)] { master_->UpdateInSyncSet(epoch, in_sync); });
}

void HaService::StopReplicating() {
  loop_->Post([this] {
    session_.Stop();
    master_->Stop();
  });
}

uint16_t HaService::port() const { return master_->listening() ? master_->local().port : uint16_t{0}; }

void HaService::SetMaster(std::string address) {
  loop_->Post([this, a = std::move(address)] {
    if (offset_handshake_) offset_handshake_->SetMaster(a);
  });
}

void HaService::OnMasterLost(UniqueFunction<void()> lost) {
  loop_->Post([this, l = std::move(lost)]() mutable { offset_handshake_->OnLost(std::move(l)); });
}

void HaService::ProbeMaster(Duration timeout, Completion<MasterLiveness> done) {
  loop_->Post([this, timeout, d = std::move(done)]() mutable {
    if (leads()) return d(MasterLiveness::kUnresponsive);
    offset_handshake_->ProbeMaster(timeout, std::move(d));
  });
}

void HaService::ChangeRole(store::LogRole role, Duration timeout, Completion<Done> done) {
  loop_->Post([this, role, timeout, d = std::move(done)]() mutable {
    if (role == role_) return d(Done{});
    if (role == store::LogRole::kLeader) {
      session_.Stop();
      return ChangeStoreRole(role, std::move(d));
    }
    master_->AwaitSlaves(timeout, [this, role, d = std::move(d)](const Result<Done>& waited) mutable {
      if (waited.ok())
        ChangeStoreRole(role, std::move(d));  // Fails only while this object is being destroyed.
    });
  });
}

void HaService::ChangeStoreRole(store::LogRole role, Completion<Done> done) {
  deps_.store.replication().ChangeRole(role, [this, role, d = std::move(done)](Result<Done> changed) mutable {
    loop_->Post([this, role, d = std::move(d), changed = std::move(changed)]() mutable {
      if (changed.ok() && role == store::LogRole::kFollower) master_->Stop();
      if (changed.ok()) role_ = role;
      if (changed.ok() || role == store::LogRole::kLeader) StartReplication();
      d(std::move(changed));
    });
  });
}

void HaService::BeginStop(Duration timeout, Completion<Done> done) {
  loop_->Post([this, timeout, d = std::move(done)]() mutable {
    session_.Stop();
    if (leads()) return master_->AwaitSlaves(timeout, std::move(d));
    d(Done{});
  });
}

HaStatus HaService::status() const {
  HaStatus status;
  if (leads()) {
    master_->AddStatus(status);
  } else {
    session_.AddStatus(status);
  }
  if (epoch_handshake_) status.epoch = deps_.files->history()->last();
  return status;
}

void HaService::Stop() {
  deps_.store.replication().SetProgressListener({});
  loop_->Stop();
  reader_->Stop();
}

}  // namespace orbitmq::broker
