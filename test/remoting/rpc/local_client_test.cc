// SPDX-License-Identifier: Apache-2.0
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "remoting/protocol/codes.h"
#include "remoting/rpc/rpc_server.h"
#include "test/sim/sim_env.h"

namespace orbitmq::net {
namespace {

using std::chrono::seconds;

constexpr int32_t kEcho = 1;
constexpr int32_t kParked = 2;
constexpr int32_t kForbidden = 3;

class LocalClientTest : public testing::Test {
 protected:
  using Outcome = std::shared_ptr<std::optional<Result<proto::Command>>>;

  LocalClientTest() {
    RpcServerOptions options{.listen = {{"10.0.0.1", 10911}}, .name = "test"};
    options.connection_bytes_max = 4096;
    options.check = [this](const RequestKind& kind, ServerRequest& request,
                           PrincipalRef&) -> std::optional<Response> {
      checked_peer_ = request.peer()->remote();
      if (kind.code != kForbidden) return std::nullopt;
      return Response{proto::ResponseCode::kNoPermission, "denied", {}, {}};
    };
    server_ = RpcServer::New(env_, std::move(options), {io_.get()});
    server_->Handle({kEcho}, nullptr, [](ServerRequest request) {
      request.Reply({0, {}, {}, {Bytes::Copy(request.command().body)}});
    });
    for (const int32_t code : {kParked, kForbidden}) {
      server_->Handle({code}, nullptr, [this](ServerRequest request) {
        request.Retain();
        parked_.push_back(std::move(request));
      });
    }
    server_->OnPeerClosed([this](const std::shared_ptr<Peer>&) { ++peers_closed_; });
    EXPECT_TRUE(server_->Start().ok());
    client_ = server_->NewLocalClient(
        {.remote = {"192.0.2.7", 4711},
         .on_request = [this](proto::Command request) { pushed_.push_back(std::move(request)); },
         .on_closed = [this] { ++closed_; }});
  }
  ~LocalClientTest() override {
    parked_.clear();
    client_.reset();
    server_.reset();
    Run();
    io_->Stop();
  }
  void Run(Duration time = seconds(1)) { scheduler_.RunUntil(scheduler_.now() + time); }
  static proto::Command Request(int32_t code, std::string body = {}) {
    proto::Command request;
    request.code = code;
    request.body.emplace_back(std::move(body));
    return request;
  }
  Outcome Call(int32_t code, std::string body = {}) {
    auto outcome = std::make_shared<Outcome::element_type>();
    client_->Call(Request(code, std::move(body)), seconds(60),
                  [outcome](Result<proto::Command> result) { *outcome = std::move(result); });
    Run();
    return outcome;
  }

  sim::Scheduler scheduler_{7};
  sim::SimNetwork network_{scheduler_, {}};
  sim::SimLog log_;
  sim::SimHost host_{"server", "10.0.0.1", 1, {}};
  sim::SimEnv env_{scheduler_, network_, host_, log_};
  std::unique_ptr<Executor> io_ = env_.NewExecutor({"io", ExecutorKind::kIo});
  Endpoint checked_peer_;
  std::vector<ServerRequest> parked_;
  std::vector<proto::Command> pushed_;
  int peers_closed_ = 0;
  int closed_ = 0;
  std::unique_ptr<RpcServer> server_;
  std::unique_ptr<LocalClient> client_;
};

TEST_F(LocalClientTest, Call_ReachesItsHandlerEvenAfterALongIdleTime) {
  Run(seconds(600));
  EXPECT_EQ(Call(kEcho, "hello")->value()->JoinedBody().view(), "hello");
  EXPECT_EQ(Call(99)->value()->code, proto::ResponseCode::kRequestCodeNotSupported);
}

TEST_F(LocalClientTest, Call_PassesTheAccessCheckWithTheGivenAddress) {
  EXPECT_EQ(Call(kForbidden)->value()->code, proto::ResponseCode::kNoPermission);
  client_->Oneway(Request(kForbidden));
  Run();
  EXPECT_TRUE(parked_.empty());
  EXPECT_EQ(checked_peer_.ToString(), "192.0.2.7:4711");
}

TEST_F(LocalClientTest, Call_NoResponse_TimesOutAndIgnoresALateOne) {
  const Outcome outcome = Call(kParked);
  EXPECT_FALSE(*outcome);
  Run(seconds(60));
  parked_.at(0).Reply({});
  Run();
  EXPECT_EQ(outcome->value().status().code(), StatusCode::kUnknown);
}

TEST_F(LocalClientTest, Call_LargerThanAFrame_FailsWithoutClosingTheConnection) {
  EXPECT_FALSE(Call(kEcho, std::string(limits::kFrameBytesMax, 'x'))->value().ok());
  EXPECT_TRUE(Call(kEcho)->value().ok());
}

TEST_F(LocalClientTest, Call_OverTheConnectionsBudget_QueuesThenRejectsThenResumes) {
  const std::string body(3000, 'x');
  Call(kParked, body);
  const Outcome first_queued = Call(kEcho, body);
  const Outcome second_queued = Call(kEcho, body);
  EXPECT_FALSE(*first_queued);
  EXPECT_EQ(Call(kEcho, body)->value().status().code(), StatusCode::kBusy);
  parked_.at(0).Reply({});
  Run();
  EXPECT_TRUE(first_queued->value().ok());
  EXPECT_TRUE(second_queued->value().ok());
}

TEST_F(LocalClientTest, ServerCallsThePeer_GetsItsResponse) {
  Call(kParked);
  std::optional<Result<proto::Command>> response;
  parked_.at(0).peer()->Call(Request(39), seconds(5),
                             [&](Result<proto::Command> result) { response = std::move(result); });
  Run();
  ASSERT_EQ(pushed_.size(), 1u);
  EXPECT_EQ(pushed_[0].code, 39);
  client_->Respond(pushed_[0].opaque, Request(0, "done"));
  Run();
  EXPECT_EQ(response.value()->JoinedBody().view(), "done");
}

TEST_F(LocalClientTest, Destroyed_ClosesThePeerAndFailsItsCalls) {
  const Outcome outcome = Call(kParked);
  client_.reset();
  Run();
  EXPECT_EQ(outcome->value().status().code(), StatusCode::kUnknown);
  EXPECT_EQ(peers_closed_, 1);
  EXPECT_EQ(closed_, 1);
  EXPECT_EQ(server_->connection_count(), 0u);
}

TEST_F(LocalClientTest, ServerShutsDown_ClosesTheClientAndRejectsNewOnes) {
  bool down = false;
  Run();
  server_->Shutdown([&](const Result<Done>&) { down = true; });
  Run();
  EXPECT_TRUE(down);
  EXPECT_EQ(closed_, 1);
  EXPECT_EQ(Call(kEcho)->value().status().code(), StatusCode::kUnavailable);
  client_ = server_->NewLocalClient({});
  EXPECT_EQ(Call(kEcho)->value().status().code(), StatusCode::kUnavailable);
}

}  // namespace

}  // namespace orbitmq::net
