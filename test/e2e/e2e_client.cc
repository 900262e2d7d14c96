// SPDX-License-Identifier: Apache-2.0
// A small application for the end-to-end tests, driven by run.py:
//
//   e2e_client send    namesrv=H:P topic=T first=0 count=1000 [window=32] [ca=FILE] [singly=yes]
//   e2e_client receive namesrv=H:P topic=T group=G [ca=FILE] [journal=yes] [last=yes]
//   e2e_client journal namesrv=H:P topic=T first=0 file=F [window=32] [rate=0] [avoid=yes] [defaults=yes]
//                      [ca=FILE] [timeout_ms=N] [retries=0]
//   e2e_client queues  namesrv=H:P topic=T [ca=FILE]
//   e2e_client features namesrv=H:P file=F log=F [slowdown=N]
//
// `send` prints "acked N" or "failed N REASON" for every message. With singly=yes, each is a request that
// times out after 3 s.
// `receive` prints "got N" for every message until its standard input is closed. It expects the messages of
// `send`, or those of `journal` if journal=yes. With last=yes, it starts at the end of every queue in which
// its group has no offset.
// `journal` is described in journal_sender.h. avoid=yes avoids brokers that were slow or failed; defaults=yes
// uses the SDK's default send retries and route polling.
// `queues` prints the number of queues in the topic's route, or "none REASON".
// `features` is described in feature_clients.h.
// Every command prints "end" last.
#include <charconv>
#include <condition_variable>
#include <cstdio>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "test/e2e/feature_clients.h"
#include "test/e2e/journal_sender.h"

namespace {

using Args = std::map<std::string, std::string, std::less<>>;

std::string Text(const Args& args, std::string_view name) {
  const auto found = args.find(name);
  return found == args.end() ? "" : found->second;
}

int Number(const Args& args, std::string_view name, int fallback) {
  const std::string text = Text(args, name);
  int value = fallback;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

void Print(const std::string& line) {
  static std::mutex mutex;
  const std::lock_guard<std::mutex> lock(mutex);
  std::printf("%s\n", line.c_str());
  std::fflush(stdout);
}

orbitmq::ClientOptions CommonOptions(const Args& args) {
  orbitmq::ClientOptions options;
  options.allow_plaintext_credentials = true;  // The tests' machines are network namespaces.
  options.namesrv_addr = Text(args, "namesrv");
  options.route_poll_interval = orbitmq::Millis(1000);
  options.tls.enabled = !Text(args, "ca").empty();
  options.tls.trusted_ca_path = Text(args, "ca");
  return options;
}

// The body is the message number, padded so that truncation is detected.
std::string BodyOf(int64_t number) {
  char body[40];
  std::snprintf(body, sizeof(body), "message %08lld.", static_cast<long long>(number));
  return body;
}

orbitmq::Result<orbitmq::Producer> StartProducer(const Args& args) {
  orbitmq::ProducerOptions options;
  options.client = CommonOptions(args);
  options.group = "e2e_senders";
  if (!Text(args, "singly").empty()) {
    options.batching = false;
    options.async_timeout = options.send_timeout;
  }
  return orbitmq::Producer::Start(std::move(options));
}

int Send(const Args& args) {
  auto producer = StartProducer(args);
  if (!producer.ok()) return Print("error " + producer.status().ToString()), 1;
  std::mutex mutex;
  std::condition_variable changed;
  int in_flight = 0;
  const int first = Number(args, "first", 0);
  const int end = first + Number(args, "count", 1);
  const int window = Number(args, "window", 32);
  for (int number = first; number < end; ++number) {
    {
      std::unique_lock<std::mutex> lock(mutex);
      changed.wait(lock, [&] { return in_flight < window; });
      ++in_flight;
    }
    orbitmq::Message message;
    message.topic = Text(args, "topic");
    message.body = BodyOf(number);
    producer->SendAsync(std::move(message), {},
                        [&, number](const orbitmq::Result<orbitmq::SendResult>& result) {
                          const bool stored = result.ok() && result->status == orbitmq::SendStatus::kOk;
                          Print((stored ? "acked " : "failed ") + std::to_string(number) +
                                (result.ok() ? "" : " " + result.status().ToString()));
                          const std::lock_guard<std::mutex> lock(mutex);
                          --in_flight;
                          changed.notify_all();
                        });
  }
  std::unique_lock<std::mutex> lock(mutex);
  changed.wait(lock, [&] { return in_flight == 0; });
  lock.unlock();
  (void)producer->Shutdown(orbitmq::Millis(3000));
  return 0;
}

int Receive(const Args& args) {
  orbitmq::PushConsumerOptions options;
  options.client = CommonOptions(args);
  options.group = Text(args, "group");
  options.subscriptions = {{Text(args, "topic"), "*"}};
  if (Text(args, "last").empty()) options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  options.untrimmed_queues_from_first = false;
  options.consume_threads = 2;
  options.rebalance_interval = orbitmq::Millis(1000);
  const bool journal = !Text(args, "journal").empty();
  auto consumer = orbitmq::PushConsumer::Start(
      std::move(options),
      [journal](std::span<const orbitmq::ReceivedMessage> messages, orbitmq::ConsumeContext&) {
        for (const orbitmq::ReceivedMessage& message : messages) {
          int64_t number = -1;
          const std::string_view body = message.body();
          if (body.size() > 8) std::from_chars(body.data() + 8, body.data() + body.size(), number);
          const bool journalled = journal && number >= 0;
          const std::string expected = journalled ? orbitmq::e2e::JournalBody(number) : BodyOf(number);
          Print(body == expected ? "got " + std::to_string(number) : "corrupt " + std::string(body));
        }
        return orbitmq::ConsumeResult::kSuccess;
      });
  if (!consumer.ok()) return Print("error " + consumer.status().ToString()), 1;
  Print("started");
  while (std::getchar() != EOF) {
  }
  (void)consumer->Shutdown(orbitmq::Millis(3000));
  return 0;
}

int Journal(const Args& args) {
  orbitmq::ProducerOptions options;
  options.client.namesrv_addr = Text(args, "namesrv");
  if (Text(args, "defaults").empty()) {
    options.client = CommonOptions(args);
    options.retries = Number(args, "retries", 0);
  }
  options.client.tls = CommonOptions(args).tls;
  options.client.allow_plaintext_credentials = true;
  if (const int timeout_ms = Number(args, "timeout_ms", 0))
    options.send_timeout = options.async_timeout = orbitmq::Millis(timeout_ms);
  options.group = "e2e_journals";
  options.latency_fault_avoidance = !Text(args, "avoid").empty();
  auto producer = orbitmq::Producer::Start(std::move(options));
  if (!producer.ok()) return Print("error " + producer.status().ToString()), 1;
  const int code = orbitmq::e2e::RunJournalSender({.topic = Text(args, "topic"),
                                                   .first = Number(args, "first", 0),
                                                   .window = Number(args, "window", 32),
                                                   .rate = Number(args, "rate", 0),
                                                   .path = Text(args, "file")},
                                                  *producer);
  (void)producer->Shutdown(orbitmq::Millis(3000));
  return code;
}

int Features(const Args& args) {
  return orbitmq::e2e::RunFeatureClients({.namesrv_addr = Text(args, "namesrv"),
                                          .journal_path = Text(args, "file"),
                                          .log_path = Text(args, "log"),
                                          .slowdown = Number(args, "slowdown", 1)});
}

int Queues(const Args& args) {
  auto producer = StartProducer(args);
  if (!producer.ok()) return Print("error " + producer.status().ToString()), 1;
  const auto queues = producer->PublishQueues(Text(args, "topic"));
  Print(queues.ok() ? "queues " + std::to_string(queues->size()) : "none " + queues.status().ToString());
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  Args args;
  for (int i = 2; i < argc; ++i) {
    const std::string_view arg = argv[i];
    const size_t at = arg.find('=');
    if (at != std::string_view::npos) args[std::string(arg.substr(0, at))] = arg.substr(at + 1);
  }
  const std::string_view command = argc > 1 ? argv[1] : "";
  int code = 2;
  if (command == "send") code = Send(args);
  if (command == "receive") code = Receive(args);
  if (command == "journal") code = Journal(args);
  if (command == "queues") code = Queues(args);
  if (command == "features") code = Features(args);
  if (code == 2)
    std::fprintf(stderr, "usage: e2e_client send|receive|journal|queues|features namesrv=H:P topic=T ...\n");
  Print("end");
  return code;
}
