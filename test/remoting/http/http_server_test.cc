// SPDX-License-Identifier: Apache-2.0
// Tests the HTTP server against well-behaved clients (scrapers, curl) and hostile ones.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/http/http_server.h"
#include "test/sim/raw_client.h"

namespace orbitmq::net {
namespace {

using std::chrono::seconds;

constexpr char kIp[] = "10.0.0.1";
constexpr uint16_t kPort = 5557;

class HttpServerTest : public testing::Test {
 protected:
  HttpServerTest()
      : scheduler_(5),
        network_(scheduler_, {}),
        env_(scheduler_, network_, host_, log_),
        client_env_(scheduler_, network_, client_host_, log_) {
    io_ = env_.NewExecutor({"io", ExecutorKind::kIo});
    worker_ = env_.NewExecutor({"worker", ExecutorKind::kMayBlock});
    client_io_ = client_env_.NewExecutor({"io", ExecutorKind::kIo});
    auto server = HttpServer::Start(env_, {.listen = {kIp, kPort}, .io = io_.get(), .worker = worker_.get()},
                                    [this](std::string_view path) {
                                      ++pages_;
                                      if (path == "/missing")
                                        return HttpResponse{.status = 404, .body = "no such page\n"};
                                      return HttpResponse{.body = StrCat("page ", path, "\n")};
                                    });
    EXPECT_TRUE(server.ok()) << server.status().ToString();
    server_ = *std::move(server);
  }
  ~HttpServerTest() override {
    server_.reset();
    scheduler_.RunUntil(scheduler_.now() + seconds(1));
    io_->Stop();
    worker_->Stop();
    clients_.clear();
    client_io_->Stop();
  }
  sim::RawClient& Connect() {
    return *clients_.emplace_back(
        std::make_unique<sim::RawClient>(scheduler_, client_env_, *client_io_, Endpoint{kIp, kPort}));
  }
  // Sends `text` on a new connection and returns everything received.
  std::string Fetch(std::string text) {
    sim::RawClient& client = Connect();
    client.Send(std::move(text));
    return client.received();
  }

  sim::Scheduler scheduler_;
  sim::SimNetwork network_;
  sim::SimLog log_;
  sim::SimHost host_{"server", kIp, 1, {}};
  sim::SimHost client_host_{"client", "10.0.0.2", 2, {}};
  sim::SimEnv env_;
  sim::SimEnv client_env_;
  std::unique_ptr<Executor> io_;
  std::unique_ptr<Executor> worker_;
  std::unique_ptr<Executor> client_io_;
  int pages_ = 0;
  std::unique_ptr<HttpServer> server_;
  std::vector<std::unique_ptr<sim::RawClient>> clients_;
};

TEST_F(HttpServerTest, Get_ReturnsPageAndKeepsConnectionOpen) {
  sim::RawClient& client = Connect();
  client.Send("GET /metrics?x=1 HTTP/1.1\r\nHost: a\r\n\r\n");
  EXPECT_EQ(client.received(),
            "HTTP/1.1 200 OK\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 14\r\n"
            "Connection: keep-alive\r\n\r\npage /metrics\n");
  // Two pipelined requests; the second arrives in pieces.
  (void)client.TakeReceived();
  client.Send("GET /a HTTP/1.1\r\n\r\nGET /b HT");
  client.Send("TP/1.1\r\nConnection: Close\r\n\r\n");
  EXPECT_NE(client.received().find("page /a\n"), std::string::npos);
  EXPECT_TRUE(client.received().ends_with("Connection: close\r\n\r\npage /b\n")) << client.received();
  EXPECT_LT(client.received().find("page /a"), client.received().find("page /b"));
  EXPECT_TRUE(client.closed());
}

TEST_F(HttpServerTest, HeadHttp10AndMissingPage_GetCorrectResponses) {
  const std::string head = Fetch("HEAD /metrics HTTP/1.1\r\n\r\n");
  EXPECT_TRUE(head.ends_with("Content-Length: 14\r\nConnection: keep-alive\r\n\r\n")) << head;
  sim::RawClient& old = Connect();
  old.Send("GET / HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(old.received().ends_with("page /\n"));
  EXPECT_TRUE(old.closed());
  EXPECT_TRUE(Fetch("GET /missing HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 404 Not Found\r\n"));
}

TEST_F(HttpServerTest, InvalidRequest_IsRejectedAndConnectionCloses) {
  const struct {
    const char* sent;
    const char* status_line;
  } kCases[] = {
      {"POST /metrics HTTP/1.1\r\n\r\n", "HTTP/1.1 405 "},
      {"GET /metrics HTTP/1.1\r\nContent-Length: 5\r\n\r\nhello", "HTTP/1.1 400 "},
      {"GET /metrics HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", "HTTP/1.1 400 "},
      {"GET metrics HTTP/1.1\r\n\r\n", "HTTP/1.1 400 "},
      {"GET /metrics\r\n\r\n", "HTTP/1.1 400 "},
      {"\r\n\r\n", "HTTP/1.1 400 "},
      {"GET /metrics HTTP/2.0\r\n\r\n", "HTTP/1.1 400 "},
  };
  for (const auto& test_case : kCases) {
    sim::RawClient& client = Connect();
    client.Send(test_case.sent);
    EXPECT_TRUE(client.received().starts_with(test_case.status_line))
        << test_case.sent << ": " << client.received();
    EXPECT_TRUE(client.closed()) << test_case.sent;
  }
  EXPECT_TRUE(Fetch("GET /" + std::string(20000, 'x')).starts_with("HTTP/1.1 431 "));
  EXPECT_EQ(pages_, 0) << "invalid requests must not reach the handler";
}

TEST_F(HttpServerTest, IdleAndExcessConnections_AreClosed) {
  sim::RawClient& idle = Connect();
  idle.Send("GET /metr");
  scheduler_.RunUntil(scheduler_.now() + seconds(20));
  EXPECT_FALSE(idle.closed());
  scheduler_.RunUntil(scheduler_.now() + seconds(20));
  EXPECT_TRUE(idle.closed());
  for (int i = 0; i < 70; ++i) Connect();
  scheduler_.RunUntil(scheduler_.now() + seconds(1));
  int closed = 0;
  for (const auto& client : clients_) closed += client->closed() ? 1 : 0;
  EXPECT_EQ(closed, 1 + 6) << "the server keeps 64 connections";
}

TEST_F(HttpServerTest, IncompleteRequests_DoNotBlockOtherClients) {
  for (int i = 0; i < 64; ++i) Connect().Send("GET /metr", std::chrono::milliseconds(1));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(Fetch("GET /a HTTP/1.1\r\n\r\n").ends_with("page /a\n"));
}

TEST_F(HttpServerTest, ClientNotReading_PagesAreRenderedOneAtATime) {
  sim::RawClient& stalled = Connect();
  stalled.StopReading();
  std::string many;
  for (int i = 0; i < 100; ++i) many += "GET /a HTTP/1.1\r\n\r\n";
  stalled.Send(std::move(many));
  EXPECT_EQ(pages_, 1);
  stalled.ResumeReading();
  scheduler_.RunUntil(scheduler_.now() + seconds(5));
  EXPECT_EQ(pages_, 100);
  EXPECT_FALSE(stalled.closed());
}

TEST_F(HttpServerTest, UnlistedAddress_GetsOnlyProbesAndEvictsNoListedClient) {
  server_.reset();
  scheduler_.RunUntil(scheduler_.now() + seconds(1));
  const auto probe = [](std::string_view path) {
    return path == "/probe" ? std::optional(HttpResponse{.body = "ok\n"}) : std::nullopt;
  };
  auto server = HttpServer::Start(env_,
                                  {.listen = {kIp, kPort},
                                   .io = io_.get(),
                                   .worker = worker_.get(),
                                   .clients = *AddressList::Parse(std::string_view(kIp)),
                                   .probe = probe},
                                  [](std::string_view) { return HttpResponse{.body = "private\n"}; });
  ASSERT_TRUE(server.ok()) << server.status().ToString();
  server_ = *std::move(server);
  sim::RawClient listed(scheduler_, env_, *io_, {kIp, kPort});
  for (int i = 0; i < 70; ++i) Connect();
  listed.Send("GET /metrics HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(listed.received().ends_with("private\n"));

  worker_->Stop();  // Probes do not depend on it.
  const std::string responses = Fetch("GET /probe HTTP/1.1\r\n\r\nGET /metrics HTTP/1.1\r\n\r\n");
  EXPECT_NE(responses.find("\r\n\r\nok\nHTTP/1.1 403 Forbidden\r\n"), std::string::npos) << responses;
  EXPECT_TRUE(clients_.back()->closed());
}

TEST_F(HttpServerTest, PortInUse_ErrorNamesPort) {
  const auto second =
      HttpServer::Start(env_, {.listen = {kIp, kPort}, .io = io_.get(), .worker = worker_.get()},
                        [](std::string_view) { return HttpResponse{}; });
  EXPECT_EQ(second.status().code(), StatusCode::kAlreadyExists);
  EXPECT_NE(second.status().text().find("5557"), std::string_view::npos) << second.status().ToString();
}

TEST_F(HttpServerTest, Destroyed_ClosesOpenConnections) {
  sim::RawClient& client = Connect();
  server_.reset();
  scheduler_.RunUntil(scheduler_.now() + seconds(1));
  EXPECT_TRUE(client.closed());
}

}  // namespace
}  // namespace orbitmq::net
