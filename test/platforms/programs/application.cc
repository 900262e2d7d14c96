// SPDX-License-Identifier: Apache-2.0
// Uses the parts of the SDK that depend on the platform. Exits with status 0 if the scenario succeeds.
//   application NAMESRV SCENARIO
#include <unistd.h>

#ifndef _WIN32
#include <fcntl.h>
#include <pthread.h>
#include <sys/wait.h>
#endif

#include <atomic>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <mutex>
#include <set>
#include <span>
#include <string>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

namespace orbitmq {
namespace {

void Require(bool condition, const char* expectation) {
  if (condition) return;
  std::fprintf(stderr, "expected: %s\n", expectation);
  std::_Exit(1);
}

// The topic and the group of this run.
const std::string kName = "platform" + std::to_string(getpid());

Message NewMessage(const std::string& body) {
  Message message;
  message.topic = kName;
  message.body = body;
  return message;
}

Producer StartProducer(const ClientOptions& client, BodyCompression compression = BodyCompression::kNone) {
  ProducerOptions options{.client = client, .group = kName};
  options.send_timeout = Millis(60'000);
  options.compression = compression;
  return Producer::Start(options).value();
}

PushConsumerOptions ConsumerSettings(const ClientOptions& client) {
  PushConsumerOptions options;
  options.client = client;
  options.group = kName;
  options.subscriptions = {{kName}};
  options.consume_from = ConsumeFrom::kFirstOffset;
  return options;
}

// Collects bodies from the SDK's threads.
class Inbox final {
 public:
  void Add(std::string_view body) {
    const std::lock_guard lock(mutex_);
    bodies_.emplace(body);
    changed_.notify_all();
  }
  MessageListener Listener() {
    return [this](std::span<const ReceivedMessage> messages, ConsumeContext&) {
      for (const ReceivedMessage& message : messages) Add(message.body());
      return ConsumeResult::kSuccess;
    };
  }
  void Expect(const std::set<std::string>& expected) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return bodies_.size() >= expected.size(); });
    Require(bodies_ == expected, "exactly the bodies that were sent");
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::set<std::string> bodies_;
};

void RoundTrip(ClientOptions client) {
  std::set<std::string> sent;
  for (const auto compression :
       {BodyCompression::kNone, BodyCompression::kZlib, BodyCompression::kLz4, BodyCompression::kZstd}) {
    auto producer = StartProducer(client, compression);
    // The largest body does not fit in the socket's buffer.
    for (const size_t bytes : {1, 10'000, 2'000'000}) {
      const std::string body(bytes, static_cast<char>('a' + sent.size()));
      producer.Send(NewMessage(body)).value();
      sent.insert(body);
    }
  }
  Inbox inbox;
  const auto consumer = PushConsumer::Start(ConsumerSettings(client), inbox.Listener()).value();
  inbox.Expect(sent);
}

void Tls(ClientOptions client) {
  client.tls.enabled = true;
  client.tls.trusted_ca_path = "tls/ca.pem";
  RoundTrip(client);
}

void OffsetFile(ClientOptions client) {
  auto producer = StartProducer(client);
  auto options = ConsumerSettings(client);
  options.model = MessageModel::kBroadcasting;
  options.offset_file = kName + "/offsets.json";
  for (const char* body : {"before the restart", "after the restart"}) {
    producer.Send(NewMessage(body), {.sharding_key = "one queue"}).value();
    Inbox inbox;
    const auto consumer = PushConsumer::Start(options, inbox.Listener()).value();
    inbox.Expect({body});
  }
}

#ifndef _WIN32

void RequireCloseOnExec() {
  for (int fd = STDERR_FILENO + 1; fd < 256; ++fd)
    Require(fcntl(fd, F_GETFD) != 0, "close-on-exec descriptors");
}

void Fork(ClientOptions client) {
  auto producer = StartProducer(client);
  producer.Send(NewMessage("before")).value();
  const pid_t child = fork();
  if (child == 0) {
    RequireCloseOnExec();
    Require(!producer.Send(NewMessage("inherited")).ok(), "an inherited producer fails");
    StartProducer(client).Send(NewMessage("child")).value();
    std::_Exit(0);
  }
  int status = -1;
  Require(waitpid(child, &status, 0) == child && status == 0, "the child succeeds");
  producer.Send(NewMessage("after")).value();
  RequireCloseOnExec();
  Inbox inbox;
  const auto consumer = PushConsumer::Start(ConsumerSettings(client), inbox.Listener()).value();
  inbox.Expect({"before", "child", "after"});
}

void ThreadExit(ClientOptions client) {
  Inbox acknowledged;
  auto producer = StartProducer(client);
  for (const char* body : {"first", "second"}) {
    producer.SendAsync(NewMessage(body), {}, [&acknowledged, body](SendOutcome outcome) {
      acknowledged.Add(outcome.ok() ? body : "failed");
      pthread_exit(nullptr);
    });
  }
  acknowledged.Expect({"first", "second"});
  Require(producer.Flush(Millis(60'000)).ok(), "no send is left in progress");

  Inbox inbox;
  std::atomic<bool> exited = false;
  auto options = ConsumerSettings(client);
  options.consume_threads = 1;
  const auto listener = [&](std::span<const ReceivedMessage> messages, ConsumeContext& context) {
    if (!exited.exchange(true)) pthread_exit(nullptr);
    return inbox.Listener()(messages, context);
  };
  const auto consumer = PushConsumer::Start(options, listener).value();
  inbox.Expect({"first", "second"});
}

#endif

}  // namespace
}  // namespace orbitmq

int main(int argc, char** argv) {
  const std::map<std::string, void (*)(orbitmq::ClientOptions)> scenarios = {
#ifndef _WIN32
      {"fork", orbitmq::Fork},
      {"thread_exit", orbitmq::ThreadExit},
#endif
      {"round_trip", orbitmq::RoundTrip},
      {"tls", orbitmq::Tls},
      {"offset_file", orbitmq::OffsetFile}};
  orbitmq::Require(argc == 3 && scenarios.contains(argv[2]), "the arguments NAMESRV SCENARIO");
  orbitmq::ClientOptions client;
  client.namesrv_addr = argv[1];
  scenarios.at(argv[2])(client);
  return 0;
}
