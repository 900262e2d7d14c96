// SPDX-License-Identifier: Apache-2.0
// Fuzzes the gRPC transport: sends the input to an echo service on a simulated server. Afterwards the server
// must have released all memory that it had counted against its budgets.
#include <memory>
#include <string>
#include <vector>

#include "remoting/grpc/grpc_call.h"
#include "test/fuzz/fuzz_driver.h"
#include "test/grpc/http2_frames.h"
#include "test/sim/sim_env.h"

namespace orbitmq::fuzz {
namespace {

namespace http2 = test::http2;

class Discard final : public ConnectionEvents {
 public:
  size_t OnInput(std::string_view input) override { return input.size(); }
  void OnDrained() override {}
  void OnClosed(const Status&) override {}
};

net::GrpcService EchoService(int& requests, std::shared_ptr<net::GrpcCall>& stream) {
  return {.methods = {{"/apache.rocketmq.v2.MessagingService/Heartbeat"},
                      {"/apache.rocketmq.v2.MessagingService/Telemetry", true}},
          .metadata_keys = {"x-mq-client-id"},
          .handle = [&requests, &stream](net::GrpcRequest request) {
            ++requests;
            request.call->Write(std::string(request.message.view()));
            if (request.call->head().method == 0)
              return request.call->Finish(net::GrpcStatus::kOk, "100% \xff");
            stream = std::move(request.call);
          }};
}

Outcome Run(std::string_view input) {
  sim::Scheduler scheduler(1);
  sim::SimNetwork network(scheduler, {});
  sim::SimLog log;
  sim::SimHost host("server", "10.0.0.1", 1, {});
  sim::SimEnv env(scheduler, network, host, log);
  const auto io = env.NewExecutor({"io", ExecutorKind::kIo});
  const auto limits = std::make_shared<LimitRegistry>(LimitScope::kServer);
  auto server = net::RpcServer::New(env, {.listen = {{"", 1}}, .limits = limits}, {io.get()});
  ORBITMQ_CHECK(server->Start().ok(), "the server must start");
  int requests = 0;
  std::shared_ptr<net::GrpcCall> stream;
  auto listener = server->Listen({"", 2}, net::GrpcProtocol(EchoService(requests, stream))).value();
  Discard events;
  std::unique_ptr<Connection> client;
  const auto run = [&scheduler] { scheduler.RunUntil(scheduler.now() + Millis(50)); };
  env.network().Connect({host.ip, 2}, *io, Millis(50), [&](Result<std::unique_ptr<Connection>> connected) {
    client = std::move(connected).value();
    client->Start(&events);
    client->Write({Bytes(http2::Preface()), Bytes::Copy(input)});
  });
  run();
  io->Post([&client] { client.reset(); });
  run();
  ORBITMQ_CHECK(server->connection_count() == 0, "the connection must be closed");
  for (const LimitReport& limit : limits->Report()) ORBITMQ_CHECK(limit.used == 0, "a limit is still in use");
  stream.reset();
  listener.reset();
  server.reset();
  run();
  return requests > 0 ? Outcome::kAccepted : Outcome::kRejected;
}

std::vector<std::string> Seeds() {
  const auto open = [](uint32_t stream, std::string_view method) {
    return http2::Frame(http2::kHeaders, http2::kEndHeaders, stream,
                        http2::RequestFields(method) + http2::Field("grpc-timeout", "3S"));
  };
  std::string unfinished;
  for (uint32_t stream = 3; stream < 20; stream += 2)
    unfinished +=
        open(stream, "Heartbeat") + http2::Frame(http2::kData, 0, stream, http2::MessagePrefix(16 << 20));
  const std::string message = http2::MessagePrefix(2) + "ab";
  const std::string zero_window = http2::Frame(http2::kSettings, 0, 0, std::string_view("\0\4\0\0\0\0", 6));
  return {http2::Call(1, "Heartbeat", "abc") + http2::Call(3, "Unknown", "") + http2::Cancel(1) +
              http2::Call(5, "Heartbeat", ""),
          open(1, "Telemetry") + http2::Frame(http2::kData, 0, 1, message + message) + unfinished,
          zero_window + http2::Call(1, "Heartbeat", "abc") + http2::Frame(http2::kPing, 0, 0, "12345678")};
}

}  // namespace

FuzzCase GetFuzzCase() { return {Seeds, Run}; }

}  // namespace orbitmq::fuzz
