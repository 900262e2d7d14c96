// SPDX-License-Identifier: Apache-2.0
// Fuzzes the code that runs only when a server's budgets are exhausted. The input is a script for several
// remoting and gRPC clients of a simulated server with tiny budgets. The clients build mostly valid requests
// and send them in arbitrary pieces. Afterwards the server must have released all memory, and must still
// serve a new client.
#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "remoting/grpc/grpc_call.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/transport/unauthenticated_peers.h"
#include "test/fuzz/fuzz_driver.h"
#include "test/grpc/http2_frames.h"
#include "test/sim/sim_env.h"

namespace orbitmq::fuzz {
namespace {

namespace http2 = test::http2;

constexpr uint16_t kRemotingPort = 1;
constexpr uint16_t kGrpcPort = 2;
constexpr size_t kClients = 6;
constexpr size_t kStepsMax = 200;
constexpr size_t kUnsentBytesMax = 1 << 20;

// Each step has four bytes: the operation, the client, and two arguments.
enum Operation : uint8_t {
  kConnect,  // The bits of the first argument select gRPC and TLS.
  kClose,
  kRequests,  // Queues several complete requests of one kind and size.
  kBegin,     // Queues the beginnings of several gRPC calls, or of one frame, and declares their size.
  kPayload,   // Queues bytes that continue the last of those.
  kControl,   // Queues an HTTP/2 control frame, or a remoting response.
  kGarbage,   // Queues the two arguments.
  kSend,      // Sends a part of the queued bytes.
  kSendAll,
  kToggleReading,
  kWait,
  kAnswer,  // The server answers the oldest requests that it holds.
  kOperations
};
// The first argument of kRequests. For remoting, it is the request code.
enum Kind : uint8_t { kEcho, kHeld, kLogin, kOnWorker, kKinds };

// From 0 to 480 KiB.
size_t SizeOf(uint8_t argument) { return size_t{argument & 15u} << (argument >> 4); }

struct Client final : ConnectionEvents {
  size_t OnInput(std::string_view input) override {
    received_bytes += input.size();
    return input.size();
  }
  void OnDrained() override {}
  void OnClosed(const Status&) override { connection.reset(); }

  std::unique_ptr<Connection> connection;
  bool grpc = false;
  bool paused = false;
  uint32_t stream = 0;  // The last one that was opened.
  std::string unsent;
  size_t received_bytes = 0;
};

std::shared_ptr<net::TlsContext> TlsOf(bool server) {
  net::TlsOptions options;
  options.verify_peer = false;
  options.test_mode_self_signed = true;
  return (server ? net::TlsContext::NewServer(options) : net::TlsContext::NewClient(options)).value();
}

class Script final {
 public:
  // The bits of `budgets` choose between tiny and merely small ones.
  explicit Script(uint8_t budgets) {
    static const auto tls = TlsOf(true);
    const auto choose = [budgets](int bit, size_t tiny, size_t small) {
      return (budgets >> bit & 1) != 0 ? tiny : small;
    };
    LimitOptions capacities;
    capacities[Limit::kPeerBacklog] = static_cast<int64_t>(choose(0, 8 << 10, 256 << 10));
    capacities[Limit::kRequestMemory] = static_cast<int64_t>(choose(1, 20 << 10, 1 << 20));
    capacities[Limit::kConnections] = static_cast<int64_t>(choose(2, 3, 100));
    capacities[Limit::kQueuedRequests] = 2;
    limits_ = std::make_shared<LimitRegistry>(LimitScope::kServer, capacities);
    strangers_ = std::make_shared<net::UnauthenticatedPeers>(
        net::UnauthenticatedPeers::Limits{.bytes_max = choose(3, 256 << 10, 16 << 20),
                                          .connections_max = choose(4, 2, 100),
                                          .handshakes_max = 1});
    net::RpcServerOptions options{.listen = {{"", kRemotingPort}},
                                  .tls = tls,
                                  .idle_timeout = std::chrono::seconds(20),
                                  .connection_bytes_max = choose(5, 16 << 10, 1 << 20),
                                  .limits = limits_,
                                  .unauthenticated_peers = strangers_};
    if (choose(6, 1, 0) == 1) options.check = [](auto&&...) { return std::optional<net::Response>(); };
    server_ = net::RpcServer::New(env_, std::move(options), {io_.get()});
    for (const Kind kind : {kEcho, kHeld, kLogin, kOnWorker}) {
      server_->Handle({.code = kind, .scope = kind == kLogin ? net::Scope::kDefault : net::Scope::kPublic},
                      kind == kOnWorker ? worker_.get() : nullptr,
                      [this](net::ServerRequest request) { Serve(std::move(request)); });
    }
    ORBITMQ_CHECK(server_->Start().ok(), "the server must start");
    net::GrpcService service{.methods = {{"/apache.rocketmq.v2.MessagingService/Echo"},
                                         {"/apache.rocketmq.v2.MessagingService/Held"},
                                         {"/apache.rocketmq.v2.MessagingService/Login"},
                                         {"/apache.rocketmq.v2.MessagingService/Stream", true}},
                             .metadata_keys = {"x-mq-client-id"},
                             .handle = [this](net::GrpcRequest request) { Serve(std::move(request)); }};
    listener_ = server_->Listen({"", kGrpcPort}, net::GrpcProtocol(std::move(service))).value();
  }

  void Step(Operation operation, size_t number, uint8_t a, uint8_t b) {
    Client& client = clients_[number];
    if (operation == kWait) return Wait(Millis(a * a / 4));
    if (operation == kAnswer) return OnIo([&] { Answer(a % 8 + 1u, SizeOf(b)); });
    if (operation == kConnect) return Connect(client, (a & 1) != 0, (a & 6) == 6);
    if (client.connection == nullptr) return;
    if (operation == kClose) return OnIo([&] { client.connection.reset(); });
    if (operation == kToggleReading) return OnIo([&] { ToggleReading(client); });
    if (operation == kSend || operation == kSendAll)
      return Send(client, operation == kSend ? SizeOf(a) + b : client.unsent.size());
    if (client.unsent.size() > kUnsentBytesMax) return;
    if (operation == kGarbage)
      return (void)client.unsent.append({static_cast<char>(a), static_cast<char>(b)});
    client.grpc ? QueueHttp2(client, operation, a, b) : QueueRemoting(client, operation, a, b);
  }

  Outcome Finish() {
    const bool served = served_ > 0;
    Reset();
    Client& newcomer = clients_[0];
    Step(kConnect, 0, 0, 0);
    Step(kRequests, 0, kEcho, 1);
    Step(kSendAll, 0, 0, 0);
    ORBITMQ_CHECK(newcomer.received_bytes > 0, "a new client must be served");
    Reset();
    listener_.reset();
    server_.reset();
    Wait(Millis(50));
    return served ? Outcome::kAccepted : Outcome::kRejected;
  }

 private:
  void Wait(Duration time) { scheduler_.RunUntil(scheduler_.now() + time); }
  void OnIo(Task task) {
    io_->Post(std::move(task));
    Wait(Millis(10));
  }
  void Reset() {
    OnIo([this] {
      for (Client& client : clients_) client.connection.reset();
    });
    // A paused connection notices the close only after the requests that it has sent are answered.
    for (int round = 0; round < 1000 && (server_->connection_count() > 0 || !held_.empty()); ++round) {
      OnIo([this] { held_.clear(); });
      Wait(Millis(200));
    }
    ORBITMQ_CHECK(server_->connection_count() == 0, "all connections must be closed");
    ORBITMQ_CHECK(strangers_->bytes_in_use() == 0, "unauthenticated peers still hold memory");
    for (const LimitReport& limit : limits_->Report())
      ORBITMQ_CHECK(limit.used == 0, "a limit is still in use");
  }

  void Serve(net::ServerRequest request) {
    ++served_;
    if (request.command().code != kHeld)
      return request.Reply({.remark = {}, .ext = {}, .body = {Bytes::Copy(request.command().body)}});
    request.Retain();
    request.peer()->Call({}, Millis(300), [](const Result<proto::Command>&) {});
    held_.emplace_back([request = std::move(request)](size_t bytes) mutable {
      request.Reply({.remark = {}, .ext = {}, .body = {Bytes(std::string(bytes, 'r'))}});
    });
  }
  void Serve(net::GrpcRequest request) {
    ++served_;
    const net::GrpcCall::Head& head = request.call->head();
    ORBITMQ_CHECK(head.metadata.size() == 1, "a call must have a value for each metadata key");
    if (head.method == kLogin) request.call->SetAuthenticated(nullptr);
    if (head.method == kEcho || head.method == kLogin) {
      request.call->WhenReceived(*io_, [](const Result<Done>&) {});
      request.call->Write(std::string(request.message.view()));
      return request.call->Finish(net::GrpcStatus::kOk);
    }
    held_.emplace_back([request = std::move(request)](size_t bytes) {
      request.call->Write(std::string(bytes, 'r'));
      if (request.call->head().method == kHeld) request.call->Finish(net::GrpcStatus::kOk);
    });
  }
  void Answer(size_t count, size_t bytes) {
    for (; count > 0 && !held_.empty(); --count) {
      auto answer = std::move(held_.front());
      held_.pop_front();
      answer(bytes);
    }
  }

  void Connect(Client& client, bool grpc, bool tls) {
    static const auto context = TlsOf(false);
    OnIo([&] {
      client.connection.reset();
      client.grpc = grpc;
      client.paused = false;
      client.stream = 0;
      client.received_bytes = 0;
      client.unsent = grpc ? http2::Preface() : "";
    });
    auto start = [&client, tls](Result<std::unique_ptr<Connection>> connected) {
      client.connection = std::move(connected).value();
      if (tls) client.connection = net::WrapClientTls(context, std::move(client.connection), "server");
      client.connection->Start(&client);
    };
    env_.network().Connect({host_.ip, grpc ? kGrpcPort : kRemotingPort}, *io_, Millis(10), std::move(start));
    Wait(Millis(20));
  }
  static void ToggleReading(Client& client) {
    if (client.connection == nullptr) return;
    client.paused = !client.paused;
    client.paused ? client.connection->PauseReading() : client.connection->ResumeReading();
  }
  void Send(Client& client, size_t bytes) {
    OnIo([&] {
      if (client.connection != nullptr) client.connection->Write({Bytes(client.unsent.substr(0, bytes))});
      client.unsent.erase(0, bytes);
    });
  }

  // How many requests to queue: up to 4, or up to 961 small ones.
  static size_t CountOf(uint8_t a, size_t bytes) {
    const size_t root = a >> 3;
    return std::min(1 + root * root, 4 + (64 << 10) / (bytes + 1));
  }
  static void QueueRemoting(Client& client, Operation operation, uint8_t a, uint8_t b) {
    if (operation == kPayload) return (void)client.unsent.append(SizeOf(b), 'p');
    proto::Command command;
    command.code = a % kKinds;
    command.opaque = a;
    command.flag = operation == kControl ? proto::kFlagResponse : (a & 4) != 0 ? proto::kFlagOneway : 0;
    command.body = {Bytes(std::string(SizeOf(b), 'b'))};
    const std::string head = proto::EncodeFrameHead(command, proto::SerializeType::kJson).value();
    if (operation == kBegin) return (void)client.unsent.append(head);
    for (size_t i = CountOf(a, SizeOf(b)); i > 0; --i)
      client.unsent.append(head).append(command.body[0].view());
  }

  static void QueueData(Client& client, std::string_view data, bool ends_stream) {
    constexpr size_t kFrameBytesMax = 16 << 10;
    do {
      const bool last = data.size() <= kFrameBytesMax;
      client.unsent += http2::Frame(http2::kData, last && ends_stream ? http2::kEndStream : 0, client.stream,
                                    data.substr(0, kFrameBytesMax));
      data.remove_prefix(std::min(data.size(), kFrameBytesMax));
    } while (!data.empty());
  }
  static void QueueHttp2(Client& client, Operation operation, uint8_t a, uint8_t b) {
    if (operation == kPayload) return QueueData(client, std::string(SizeOf(b), 'p'), (a & 1) != 0);
    if (operation == kControl) return (void)client.unsent.append(ControlFrame(client, a, b));
    constexpr std::array<std::string_view, kKinds> kMethods{"Echo", "Held", "Login", "Stream"};
    const std::string fields = http2::RequestFields(kMethods[a % kKinds]);
    const size_t bytes = operation == kBegin ? 0 : SizeOf(b);
    for (size_t i = CountOf(a, bytes); i > 0; --i) {
      client.stream += client.stream == 0 ? 1 : 2;
      if ((a & 4) != 0) {
        client.unsent += http2::Frame(http2::kHeaders, 0, client.stream, fields.substr(0, 20));
        client.unsent +=
            http2::Frame(http2::kContinuation, http2::kEndHeaders, client.stream, fields.substr(20));
      } else {
        client.unsent += http2::Frame(http2::kHeaders, http2::kEndHeaders, client.stream, fields);
      }
      if (operation == kRequests) {
        QueueData(client, http2::MessagePrefix(static_cast<uint32_t>(bytes)).append(bytes, 'b'), true);
      } else if (b != 0) {
        // The last values declare up to 15 MiB, which exhausts even the budget of unauthenticated peers.
        QueueData(client, http2::MessagePrefix(static_cast<uint32_t>(SizeOf(b) << (b >= 0xf0 ? 5 : 0))),
                  false);
      }
    }
  }
  static std::string ControlFrame(const Client& client, uint8_t a, uint8_t b) {
    const uint32_t stream = client.stream - std::min(client.stream, 2u * (a >> 3));
    const auto bytes = static_cast<uint32_t>(SizeOf(b));
    constexpr std::string_view kInitialWindowSize("\0\4", 2);
    switch (a % 5) {
      case 0:
        return http2::Cancel(stream);
      case 1:
        return http2::OpenWindow(stream, bytes + 1);
      case 2:
        return http2::OpenWindow(0, bytes + 1);
      case 3:
        return http2::Frame(http2::kPing, b & 1, 0, StrCat(static_cast<char>(stream), std::string(7, '\0')));
      default:
        return http2::Frame(http2::kSettings, 0, 0,
                            StrCat(kInitialWindowSize, http2::MessagePrefix(bytes).substr(1)));
    }
  }

  sim::Scheduler scheduler_{1};
  sim::SimNetwork network_{scheduler_, {.clog_one_in = 0}};
  sim::SimLog log_;
  sim::SimHost host_{"server", "10.0.0.1", 1, {}};
  sim::SimEnv env_{scheduler_, network_, host_, log_};
  const std::unique_ptr<Executor> io_ = env_.NewExecutor({"io", ExecutorKind::kIo});
  const std::unique_ptr<Executor> worker_ = env_.NewExecutor({"worker", ExecutorKind::kCpu});
  std::shared_ptr<LimitRegistry> limits_;
  std::shared_ptr<net::UnauthenticatedPeers> strangers_;
  std::unique_ptr<net::RpcServer> server_;
  std::unique_ptr<Listener> listener_;
  std::array<Client, kClients> clients_;
  std::deque<UniqueFunction<void(size_t response_bytes)>> held_;
  size_t served_ = 0;
};

Outcome Run(std::string_view input) {
  if (input.empty()) return Outcome::kRejected;
  const auto at = [input](size_t index) { return static_cast<uint8_t>(input[index]); };
  Script script(at(0));
  for (size_t i = 1; i + 4 <= std::min(input.size(), 4 * kStepsMax); i += 4)
    script.Step(static_cast<Operation>(at(i) % kOperations), at(i + 1) % kClients, at(i + 2), at(i + 3));
  return script.Finish();
}

std::vector<std::string> Seeds() {
  using Steps = std::vector<std::array<uint8_t, 4>>;
  const Steps scripts[] = {// Many unfinished requests.
                           {{kBegin, 0, 0x50, 0xe4},
                            {kPayload, 0, 0, 0xb9},
                            {kSend, 0, 0x83, 7},
                            {kSend, 0, 0xa1, 33},
                            {kSendAll}},
                           // Responses that the client does not read.
                           {{kToggleReading},
                            {kRequests, 0, 0x21, 0x41},
                            {kSendAll},
                            {kAnswer, 0, 7, 0xd5},
                            {kControl, 0, 2, 0xff}},
                           // Requests that are not answered.
                           {{kRequests, 0, kLogin, 1},
                            {kRequests, 0, 0x41, 0xa3},
                            {kRequests, 0, 0x33, 9},
                            {kSendAll},
                            {kAnswer}}};
  std::vector<std::string> seeds;
  for (const Steps& steps : scripts) {
    for (const char budgets : {'\x00', '\x01', '\x23', '\x41', '\x7f'}) {
      std::string& seed = seeds.emplace_back(1, budgets);
      // Remoting and gRPC, each with and without TLS.
      const std::array<uint8_t, 4> protocols{0, 1, 6, 7};
      for (uint8_t client = 0; client < protocols.size(); ++client) {
        seed.append({kConnect, static_cast<char>(client), static_cast<char>(protocols[client]), 0});
        for (std::array<uint8_t, 4> step : steps) {
          step[1] = client;
          seed.append(step.begin(), step.end());
        }
      }
      seed.append({kWait, 0, 120, 0});
    }
  }
  return seeds;
}

}  // namespace

FuzzCase GetFuzzCase() { return {Seeds, Run}; }

}  // namespace orbitmq::fuzz
