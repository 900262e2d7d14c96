// SPDX-License-Identifier: Apache-2.0
// orbitmq/testing.h with the real mqbroker, used as an application's tests would use it.
#include <poll.h>
#include <signal.h>
#include <sys/inotify.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "orbitmq/admin_client.h"
#include "orbitmq/producer.h"
#include "orbitmq/testing.h"
#include "test/common/temp_directory.h"

namespace orbitmq {
namespace {

Producer Connect(const TestBroker& broker, Millis timeout = Millis(3000)) {
  ProducerOptions options;
  options.client.namesrv_addr = broker.namesrv_addr();
  options.group = "p";
  options.send_timeout = timeout;
  return Producer::Start(options).value();
}

Message Text(std::string body) {
  Message message;
  message.topic = "T";
  message.body = std::move(body);
  return message;
}

// Points TMPDIR, where brokers create their directories, at a fresh directory for each test.
class TestBrokerTest : public testing::Test {
 protected:
  TestBrokerTest() { setenv("TMPDIR", directory_.path().c_str(), 1); }
  ~TestBrokerTest() override { unsetenv("TMPDIR"); }
  bool Clean() const { return std::filesystem::is_empty(directory_.path()); }
  // Waits until every broker's directory has been removed.
  bool BecomesClean() const {
    const int watch = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    inotify_add_watch(watch, directory_.path().c_str(), IN_DELETE);
    pollfd changed = {.fd = watch, .events = POLLIN, .revents = 0};
    while (!Clean() && poll(&changed, 1, 30'000) > 0) {
      char events[4096];
      (void)!read(watch, events, sizeof(events));
    }
    close(watch);
    return Clean();
  }
  TempDirectory directory_;
};

TEST_F(TestBrokerTest, Start_AcceptsMessagesAndCleansUp) {
  std::optional<TestBroker> broker = TestBroker::Start({.topics = {{"T", 3}, {"U", 1}}}).value();
  {
    Producer producer = Connect(*broker);
    EXPECT_EQ(producer.PublishQueues("T").value().size(), 3);
    EXPECT_EQ(producer.PublishQueues("U").value().size(), 1);
    EXPECT_TRUE(producer.Send(Text("x")).ok());
  }
  EXPECT_FALSE(Clean());
  broker.reset();
  EXPECT_TRUE(Clean());
}

TEST_F(TestBrokerTest, Start_WithTopics_HasTheNewestFormatLevelUnlessASettingKeepsTheFirst) {
  const auto level_of = [](TestBrokerOptions options) {
    options.topics = {{"T", 1}};
    const TestBroker broker = TestBroker::Start(options).value();
    AdminClientOptions admin;
    admin.client.namesrv_addr = broker.namesrv_addr();
    return AdminClient::Start(admin).value().BrokerVersions().value().begin()->second.format_level;
  };
  EXPECT_EQ(level_of({}), 3);
  EXPECT_EQ(level_of({.settings = {{"initialFormatLevel", "1"}}}), 1);
}

TEST_F(TestBrokerTest, Start_SeveralAtATime_AreIndependent) {
  TestBroker first = TestBroker::Start().value();
  TestBroker second = TestBroker::Start({.settings = {{"autoCreateTopicEnable", "false"}}}).value();
  EXPECT_NE(first.namesrv_addr(), second.namesrv_addr());
  EXPECT_TRUE(Connect(first).Send(Text("x")).ok());
  EXPECT_FALSE(Connect(second, Millis(100)).Send(Text("x")).ok());
  first = std::move(second);
  EXPECT_TRUE(first.Restart().ok());
}

TEST_F(TestBrokerTest, Restart_AfterACrashOrAStop_KeepsAddressAndMessages) {
  TestBroker broker = TestBroker::Start({.topics = {{"T", 1}}}).value();
  const std::string address = broker.namesrv_addr();
  Producer producer = Connect(broker);
  int64_t sent = 0;
  for (const auto end : {&TestBroker::Kill, &TestBroker::Stop}) {
    ASSERT_EQ(producer.Send(Text("x")).value().queue_offset, sent++);
    ASSERT_TRUE((broker.*end)().ok()) << broker.output();
    EXPECT_FALSE(Connect(broker, Millis(50)).Send(Text("lost")).ok());
    ASSERT_TRUE(broker.Restart().ok()) << broker.output();
    EXPECT_EQ(broker.namesrv_addr(), address);
  }
  ASSERT_TRUE(broker.Restart().ok()) << broker.output();
  EXPECT_EQ(producer.Send(Text("x")).value().queue_offset, sent);
}

TEST_F(TestBrokerTest, MovedFrom_ReturnsError) {
  TestBroker from = TestBroker::Start().value();
  const TestBroker broker = std::move(from);
  for (const Status& status :
       {from.Stop(), from.Kill(), from.Restart(), from.Freeze(), from.Thaw(), from.SetUpLiteTopics("T", "g"),
        from.AdvanceClock(Millis(1)), from.FailNextSends(1, StatusCode::kBusy)}) {
    EXPECT_EQ(status.code(), StatusCode::kFailedPrecondition) << status.ToString();
  }
  EXPECT_EQ(from.namesrv_addr() + from.output(), "");
  EXPECT_NE(broker.namesrv_addr(), "");
}

TEST_F(TestBrokerTest, Freeze_MakesSendOutcomeUnknown) {
  TestBroker broker = TestBroker::Start().value();
  Producer producer = Connect(broker, Millis(200));
  ASSERT_TRUE(producer.Send(Text("x")).ok());
  ASSERT_TRUE(broker.Freeze().ok());
  const auto sent = producer.Send(Text("x"));
  EXPECT_EQ(sent.status().persisted(), Persisted::kMaybe) << sent.status().ToString();
  ASSERT_TRUE(broker.Thaw().ok());
  EXPECT_TRUE(Connect(broker).Send(Text("x")).ok());
  ASSERT_TRUE(broker.Freeze().ok());
  EXPECT_TRUE(broker.Stop().ok());
  EXPECT_EQ(broker.Freeze().code(), StatusCode::kFailedPrecondition);
}

TEST_F(TestBrokerTest, Start_InvalidOptions_ErrorNamesCause) {
  const auto start_error = [](TestBrokerOptions options) {
    const auto started = TestBroker::Start(std::move(options));
    return started.ok() ? "started" : started.status().ToString();
  };
  const auto has = [](const std::string& text, const char* part) { return text.find(part) != text.npos; };
  std::string text = start_error({.settings = {{"flushDiskType", "many"}}});
  EXPECT_TRUE(has(text, "kInvalidArgument") && has(text, "flushDiskType")) << text;
  text = start_error({.settings = {{"flushDiskTyp", "SYNC_FLUSH"}}});
  EXPECT_TRUE(has(text, "kInvalidArgument") && has(text, "did you mean flushDiskType?")) << text;
  text = start_error({.settings = {{"listenPort", "10911"}}});
  EXPECT_TRUE(has(text, "kInvalidArgument") && has(text, "listenPort is chosen by TestBroker")) << text;
  text = start_error({.topics = {{"a b"}}});
  EXPECT_TRUE(has(text, "kInvalidArgument") && has(text, "'a b'")) << text;
  text = start_error({.topics = {{"a", 0}}});
  EXPECT_TRUE(has(text, "kInvalidArgument") && has(text, "0 queues")) << text;
  text = start_error({.settings = {{"brokerName", "a\nb"}}});
  EXPECT_TRUE(has(text, "kInvalidArgument") && has(text, "brokerName")) << text;
  text = start_error({.program = "/no/such"});
  EXPECT_TRUE(has(text, "kNotFound") && has(text, "/no/such")) << text;
  text = start_error({.program = "/bin/false"});
  EXPECT_TRUE(has(text, "kUnavailable") && has(text, "/bin/false did not start")) << text;
  text = start_error({.start_timeout = Millis(1)});
  EXPECT_TRUE(has(text, "kTimeout") && has(text, "not ready after 1 ms")) << text;
  text = start_error({.start_timeout = Millis::max()});
  EXPECT_TRUE(has(text, "kInvalidArgument") && has(text, "start_timeout")) << text;
  EXPECT_TRUE(Clean());
}

TEST_F(TestBrokerTest, Log_MatchesOutput) {
  std::mutex mutex;
  std::string logged;
  TestBroker broker = TestBroker::Start({.log = [&](std::string_view line) {
                        const std::lock_guard<std::mutex> lock(mutex);
                        (logged += line) += '\n';
                      }}).value();
  ASSERT_TRUE(broker.Stop().ok());
  EXPECT_NE(logged.find("boot success"), std::string::npos);
  EXPECT_EQ(logged, broker.output());
}

TEST_F(TestBrokerTest, ForkedChild_Killed_CleansUpAndLeavesParentsBroker) {
  TestBroker broker = TestBroker::Start().value();
  const pid_t child = fork();
  if (child == 0) {
    const bool rejected = broker.Kill().code() == StatusCode::kFailedPrecondition;
    { const TestBroker inherited = std::move(broker); }
    const auto own = TestBroker::Start();
    if (rejected && own.ok()) raise(SIGKILL);
    _exit(1);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  ASSERT_TRUE(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) << status;
  EXPECT_TRUE(Connect(broker).Send(Text("x")).ok());
  { const TestBroker destroyed = std::move(broker); }
  EXPECT_TRUE(BecomesClean());
}

TEST_F(TestBrokerTest, Destructor_ForkedChildAlive_DoesNotWaitForIt) {
  std::optional<TestBroker> broker = TestBroker::Start().value();
  const pid_t child = fork();
  if (child == 0) {
    alarm(30);
    pause();
    _exit(0);
  }
  broker.reset();
  EXPECT_TRUE(Clean());
  EXPECT_EQ(waitpid(child, nullptr, WNOHANG), 0);
  kill(child, SIGKILL);
  EXPECT_EQ(waitpid(child, nullptr, 0), child);
}

// A start takes 45 ms on two idle cores. Waiting for any timer or poll interval would far exceed the limit.
TEST(TestBrokerConsoleTest, Console_IsServedOnlyOnRequest_AndKeepsItsPort) {
  EXPECT_EQ(TestBroker::Start().value().console_url(), "");
  std::vector<std::string> announced;
  const auto log = [&announced](std::string_view line) {
    if (line.starts_with("The web console is at ")) announced.emplace_back(line.substr(line.rfind(' ') + 1));
  };
  TestBroker broker = TestBroker::Start({.log = log, .console = true}).value();
  ASSERT_TRUE(broker.Restart().ok());
  ASSERT_TRUE(broker.Stop().ok());
  EXPECT_TRUE(broker.console_url().starts_with("http://127.0.0.1:"));
  EXPECT_EQ(announced, std::vector<std::string>(2, broker.console_url()));
}

TEST(TestBrokerSpeedTest, Start_IsQuick) {
  std::vector<double> milliseconds(5);
  for (double& each : milliseconds) {
    const auto began = std::chrono::steady_clock::now();
    const auto broker = TestBroker::Start();
    each = std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - began).count();
    ASSERT_TRUE(broker.ok()) << broker.status().ToString();
  }
  std::ranges::sort(milliseconds);
  std::printf("TestBroker::Start: median of %zu %.1f ms\n", milliseconds.size(), milliseconds[2]);
  EXPECT_LT(milliseconds[0], 500);
}

}  // namespace
}  // namespace orbitmq
