// SPDX-License-Identifier: Apache-2.0
// The default log, with stderr replaced by a pipe.
#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <string>

#include "client/runtime/client_log.h"
#include "test/client/real_client_fixture.h"

namespace orbitmq::client {
namespace {

// Each case runs in a child process, which has its own stderr and rate limit.
class StderrLogTest : public RealClientTest {
 protected:
  static constexpr int kWaitSeconds = 30;

  template <class Body>
  void InChild(Body body) {
    std::fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
      alarm(2 * kWaitSeconds);
      std::signal(SIGPIPE, SIG_DFL);
      int ends[2];
      if (pipe(ends) != 0 || dup2(ends[1], STDERR_FILENO) < 0) _exit(2);
      reader_ = ends[0];
      body();
      std::fflush(stdout);
      _exit(HasFailure() ? 1 : 0);
    }
    int status = -1;
    ASSERT_EQ(waitpid(child, &status, 0), child);
    EXPECT_EQ(status, 0);
  }
  // Returns what was written to stderr, up to and including `end`.
  std::string ReadUntil(std::string_view end) const {
    std::string text;
    pollfd readable{reader_, POLLIN, 0};
    char next = 0;
    while (!text.ends_with(end) && poll(&readable, 1, kWaitSeconds * 1000) == 1 &&
           read(reader_, &next, 1) == 1)
      text += next;
    EXPECT_TRUE(text.ends_with(end)) << text;
    return text;
  }
  static void FillStderr() {
    fcntl(STDERR_FILENO, F_SETFL, O_NONBLOCK);
    while (write(STDERR_FILENO, "........", 8) > 0) continue;
    fcntl(STDERR_FILENO, F_SETFL, 0);
  }
  // Runs a consumer whose I/O thread logs a warning that names `group`.
  void RunWarningConsumer(const std::string& group, ClientOptions client = {}) {
    client.namesrv_addr = fake_->address().ToString();
    EXPECT_TRUE(
        PushConsumer::Start({.client = client, .group = group, .subscriptions = {{"T", "a,b"}}}, &Accept)
            .ok());
  }
  static ConsumeResult Accept(std::span<const ReceivedMessage>, ConsumeContext&) {
    return ConsumeResult::kSuccess;
  }
  void WriteAndFlush(const std::string& line, MonoTime now = {}) {
    log_->Write(ClientLogLevel::kError, line, now);
    EXPECT_TRUE(log_->Flush(std::chrono::seconds(kWaitSeconds)));
  }

  int reader_ = -1;
  const std::shared_ptr<StderrLog> log_ = std::make_shared<StderrLog>();
};

TEST_F(StderrLogTest, Consumer_WrongAddress_Warns) {
  InChild([&] {
    PushConsumerOptions options = ConsumerOptions();
    options.client.namesrv_addr = "127.0.0.1:1";
    options.client.request_timeout = Millis(100);
    const auto consumer = PushConsumer::Start(options, &Accept);
    const std::string line = ReadUntil("\n");
    EXPECT_TRUE(line.starts_with("orbitmq: warning: route query to a NameServer failed namesrv=127.0.0.1:1"))
        << line;
  });
}

TEST_F(StderrLogTest, Consumer_TurnedOffOrWithCallbackOrHigherLevel_WritesNothing) {
  InChild([&] {
    RunWarningConsumer("quiet", {.log_to_stderr = false});
    RunWarningConsumer("quiet", {.log = [](ClientLogLevel, std::string_view) {}});
    RunWarningConsumer("quiet", {.log_level = ClientLogLevel::kError});
    RunWarningConsumer("loud");
    EXPECT_EQ(ReadUntil("group=loud").find('\n'), std::string::npos);
  });
}

TEST_F(StderrLogTest, Stderr_Blocked_StallsNeitherClientsNorAChild) {
  InChild([&] {
    FillStderr();
    RunWarningConsumer("parent");
    RunWarningConsumer("pending");
    EXPECT_TRUE(Start().Send(NewMessage("x")).ok());
    InChild([&] {
      RunWarningConsumer("child");
      EXPECT_EQ(ReadUntil("group=child").find('\n'), std::string::npos);
    });
  });
}

TEST_F(StderrLogTest, Stderr_BrokenPipe_RaisesNoSignal) {
  InChild([&] {
    close(reader_);
    WriteAndFlush("lost");
  });
}

TEST_F(StderrLogTest, Stderr_ClosedAndItsNumberReused_IsNotWritten) {
  InChild([&] {
    const int writer = dup(STDERR_FILENO);
    close(STDERR_FILENO);
    WriteAndFlush("closed");
    ASSERT_EQ(fcntl(writer, F_DUPFD_CLOEXEC, STDERR_FILENO), STDERR_FILENO);
    WriteAndFlush("reused");
    dup2(writer, STDERR_FILENO);
    WriteAndFlush("redirected");
    EXPECT_EQ(ReadUntil("\n"), "orbitmq: error: redirected\n");
  });
}

TEST_F(StderrLogTest, Lines_RepeatedOrTooMany_AreDropped) {
  InChild([&] {
    for (int i = 0; i < 3; ++i) WriteAndFlush("0");
    for (int i = 0; i < 25; ++i) WriteAndFlush(std::to_string(i));
    EXPECT_EQ(std::ranges::count(ReadUntil("error: 19\n"), '\n'), 20);
    WriteAndFlush("0", MonoTime() + std::chrono::seconds(30));
    EXPECT_EQ(ReadUntil("error: 0\n"), "orbitmq: warning: dropped log lines count=5\norbitmq: error: 0\n");
  });
}

}  // namespace
}  // namespace orbitmq::client
