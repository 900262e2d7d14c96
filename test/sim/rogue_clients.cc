// SPDX-License-Identifier: Apache-2.0
#include "test/sim/rogue_clients.h"

#include <utility>

#include "broker/replication/ha_frames.h"
#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::sim {
namespace {

using proto::RequestCode;

constexpr char kIp[] = "10.0.8.1";
constexpr uint16_t kMasterPort = 10911;

std::string Encode(const proto::Command& command, proto::SerializeType serialize) {
  std::string text;
  const auto pieces = proto::EncodeFrame(command, serialize);
  if (!pieces.ok()) return text;  // The request cannot be encoded.
  for (const Bytes& piece : *pieces) text += piece.view();
  return text;
}

RequestFuzzer::Names NamesOf(const RogueClients::Targets& targets) {
  RequestFuzzer::Names names{.topics = targets.topics, .masters = {StrCat(kIp, ":", kMasterPort)}};
  names.masters.push_back(StrCat(kIp, ":1"));  // A closed port.
  for (const Endpoint& broker : targets.brokers) names.masters.push_back(broker.ToString());
  return names;
}

}  // namespace

// The master of another replica group, with a promotion time one hour in the future. A broker that mistook it
// for a master of its own group would step down.
class RogueClients::ForeignMaster final {
 public:
  ForeignMaster(SimEnv& env, Executor& loop)
      : server_(net::RpcServer::New(env, {.listen = {{kIp, kMasterPort}}, .name = "stranger"}, {&loop})) {
    proto::HARuntimeInfo info;
    info.master = true;
    info.broker_name = "elsewhere";
    info.cluster_name = "sim";
    info.leads_since = ToEpochMillis(env.clock().Wall()) + Millis(std::chrono::hours(1)).count();
    server_->Handle({RequestCode::kGetBrokerHaStatus}, nullptr,
                    [body = proto::EncodeBody(info)](net::ServerRequest request) {
                      net::Response response;
                      response.body.emplace_back(body);
                      request.Reply(std::move(response));
                    });
    ORBITMQ_CHECK(server_->Start().ok(), "the rogue host's port must be free");
  }

 private:
  std::unique_ptr<net::RpcServer> server_;
};

struct RogueClients::Session final : ConnectionEvents {
  size_t OnInput(std::string_view input) override { return input.size(); }
  void OnDrained() override {}
  void OnClosed(const Status&) override {}
  std::unique_ptr<Connection> connection;
};

RogueClients::RogueClients(World& world, uint64_t seed, Targets targets)
    : targets_(std::move(targets)),
      random_(Random(seed ^ 0x57A6E2ULL).Next()),
      requests_(random_, NamesOf(targets_)),
      host_("stranger", kIp, seed, {}),
      env_(world.scheduler, world.network, host_, world.log),
      loop_(env_.NewExecutor({"loop", ExecutorKind::kIo})),
      foreign_master_(std::make_unique<ForeignMaster>(env_, *loop_)) {}

RogueClients::~RogueClients() {
  env_.MarkKilled();
  sessions_.clear();
  foreign_master_.reset();
  loop_.reset();
}

void RogueClients::Schedule(Duration span) {
  const int64_t span_ms = std::chrono::duration_cast<Millis>(span).count();
  for (uint64_t i = 15 + random_.Below(15); i > 0; --i) {
    loop_->PostAt(env_.clock().Monotonic() + Between(0, span_ms), [this] { StartSession(); }).Detach();
  }
}

void RogueClients::FloodAllBrokers(Duration duration) {
  for (const Endpoint& broker : targets_.brokers) FloodWithPulls(broker, duration);
}

void RogueClients::StartSession() {
  const Endpoint broker = targets_.brokers[random_.Below(targets_.brokers.size())];
  switch (random_.Below(10)) {
    case 0:
      return FloodWithPulls(broker, Between(500, 8000));
    case 1:
      for (uint64_t i = 1 + random_.Below(5); i > 0; --i) {
        Connect({.to = broker, .bytes = PartialFrame(), .duration = Between(500, 8000)});
      }
      return;
    case 2:
    case 3:
      return Connect({.to = {broker.host, static_cast<uint16_t>(broker.port + 1)},
                      .bytes = HaReports(),
                      .duration = Between(100, 3000)});
    case 4:
    case 5:
    case 6:
      return Connect({.to = targets_.namesrvs[random_.Below(targets_.namesrvs.size())],
                      .bytes = Requests(),
                      .duration = Between(1, 3000)});
    default:
      return Connect({.to = broker, .bytes = Requests(), .duration = Between(1, 3000)});
  }
}

void RogueClients::Connect(SessionPlan plan) {
  ++session_count_;
  const Endpoint to = plan.to;
  env_.network().Connect(
      to, *loop_, std::chrono::seconds(3),
      [this, plan = std::move(plan)](Result<std::unique_ptr<Connection>> connected) mutable {
        if (!connected.ok()) return;  // The server may be down.
        const uint64_t number = next_session_++;
        auto& session = sessions_[number] = std::make_unique<Session>();
        session->connection = *std::move(connected);
        if (!plan.reads) session->connection->PauseReading();
        session->connection->Start(session.get());
        BytesChain pieces;
        pieces.emplace_back(std::move(plan.bytes));
        session->connection->Write(std::move(pieces));
        loop_->PostAt(env_.clock().Monotonic() + plan.duration, [this, number] { sessions_.erase(number); })
            .Detach();
      });
}

void RogueClients::FloodWithPulls(const Endpoint& broker, Duration duration) {
  ++non_reading_session_count_;
  proto::PullMessageRequestHeader header;
  header.consumer_group = kRogueGroup;
  header.topic = targets_.topics[random_.Below(targets_.topics.size())];
  header.queue_id = static_cast<int32_t>(random_.Below(2));
  header.max_msg_nums = 1000;
  header.sys_flag = pull_flag::kSubscription;
  header.subscription = "*";
  const std::string once =
      Encode(proto::MakeRequest(RequestCode::kPullMessage, header), proto::SerializeType::kBinary);
  std::string bytes;
  for (uint64_t i = 500 + random_.Below(1000); i > 0; --i) bytes += once;
  Connect({.to = broker, .bytes = std::move(bytes), .reads = false, .duration = duration});
}

// Returns a series of requests, sometimes with the last one incomplete.
std::string RogueClients::Requests() {
  std::string bytes;
  for (uint64_t i = 5 + random_.Below(30); i > 0; --i) {
    const auto serialize = random_.Chance(1, 2) ? proto::SerializeType::kJson : proto::SerializeType::kBinary;
    bytes += Encode(requests_.Next(), serialize);
    ++request_count_;
  }
  if (random_.Chance(1, 3)) bytes.resize(random_.Below(bytes.size() + 1));
  return bytes;
}

// Returns the start of a frame of up to 15 MiB, long enough that the server reserves memory for all of it.
std::string RogueClients::PartialFrame() {
  proto::Command command;
  command.code = RequestCode::kSendMessage;
  command.body.emplace_back(std::string(static_cast<size_t>(random_.Between(20'000, 60'000)), 'u'));
  std::string bytes = Encode(command, proto::SerializeType::kJson);
  StoreBigEndian<int32_t>(bytes.data(), static_cast<int32_t>(random_.Between(1 << 20, 15 << 20)));
  return bytes;
}

// Returns a slave's HA reports: a start offset, then acks. The acks are beyond the end of the log, because
// the master cannot distinguish a client that acknowledges valid offsets from a real slave.
std::string RogueClients::HaReports() {
  constexpr int64_t kBeyondAnyLog = int64_t{1} << 50;
  int64_t begin = random_.Chance(1, 2) ? 0 : random_.Between(-1, 1'000'000);
  if (random_.Chance(1, 5)) begin = static_cast<int64_t>(random_.Next());
  std::string bytes = broker::EncodeHaReport({begin});
  for (uint64_t i = 1 + random_.Below(3); i > 0; --i) {
    bytes += broker::EncodeHaReport({kBeyondAnyLog + random_.Between(0, 1'000'000)});
  }
  if (random_.Chance(1, 4)) bytes.resize(bytes.size() - 1 - random_.Below(7));
  return bytes;
}

Duration RogueClients::Between(int64_t low_ms, int64_t high_ms) {
  return Millis(random_.Between(low_ms, high_ms));
}

std::string RogueClients::Summary() const {
  return StrCat(" rogue sessions ", session_count_, " requests ", request_count_, " unread ",
                non_reading_session_count_);
}

}  // namespace orbitmq::sim
