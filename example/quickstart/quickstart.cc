// SPDX-License-Identifier: Apache-2.0
// An end-to-end demo: sends a text file to a topic line by line, consumes it with a group of two members, and
// verifies that every line arrived. The file is first sent at full speed to measure throughput, and then part
// of it is resent at a fixed rate to measure latency.
//
//   orbitmq_quickstart --namesrv 127.0.0.1:9876 --file README.md
//
// Exit codes: 0 if all lines arrived, 1 on an error or a missing or altered line, 2 on invalid usage.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdio>
#include <fstream>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <openssl/sha.h>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

namespace {

namespace sha256 {

using Digest = std::array<unsigned char, SHA256_DIGEST_LENGTH>;

Digest Of(std::string_view text) {
  Digest digest;
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return digest;
}

// The sum of the digests (mod 2^256) is independent of order, so two multisets of lines are the same if their
// counts and sums are equal.
void AddTo(Digest& sum, const Digest& digest) {
  unsigned carry = 0;
  for (size_t i = sum.size(); i-- > 0; carry >>= 8) {
    carry += sum[i] + unsigned{digest[i]};
    sum[i] = static_cast<unsigned char>(carry);
  }
}

std::string Hex(const Digest& digest) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  for (const unsigned char byte : digest) (out += kDigits[byte >> 4]) += kDigits[byte & 0xF];
  return out;
}

}  // namespace sha256

using SteadyTime = std::chrono::steady_clock::time_point;

// Maximum number of sends in flight. Once the broker is saturated, more do not increase throughput.
constexpr size_t kInFlightMax = 2000;
// The number of lines that are resent to measure latency, and the interval between them.
constexpr size_t kLatencyLinesMax = 1000;
constexpr auto kSendInterval = std::chrono::milliseconds(1);
constexpr std::string_view kProbeKey = "probe";  // The key of readiness probe messages.
constexpr auto kStallLimit = std::chrono::seconds(30);
constexpr auto kServerStartLimit = std::chrono::seconds(5);

struct Arguments {
  std::string namesrv;
  std::string file;
  std::string topic;
  int32_t queues = 8;
};

// Records what was sent and received, and when. Messages are numbered in send order.
class Journal {
 public:
  explicit Journal(size_t message_count) : entries_(message_count) {}

  void Sending(size_t number, std::string_view text) {
    const sha256::Digest digest = sha256::Of(text);
    const std::lock_guard<std::mutex> lock(mutex_);
    sha256::AddTo(sent_sum_, digest);
    entries_[number].sent_at = std::chrono::steady_clock::now();
    ++in_flight_;
  }

  void Sent(size_t number, const orbitmq::Status& status) {
    const SteadyTime now = std::chrono::steady_clock::now();
    const std::lock_guard<std::mutex> lock(mutex_);
    --in_flight_;
    if (status.ok()) {
      ++acknowledged_;
      entries_[number].send_micros = Micros(now - entries_[number].sent_at);
    } else if (failure_.empty()) {
      failure_ = "message " + std::to_string(number + 1) + ": " + status.ToString();
    }
    changed_.notify_all();
  }

  // Delivery is at least once, so only the first copy of each message is counted.
  void Received(size_t number, std::string_view text) {
    const sha256::Digest digest = sha256::Of(text);
    const SteadyTime now = std::chrono::steady_clock::now();
    const std::lock_guard<std::mutex> lock(mutex_);
    if (number >= entries_.size()) {
      failure_ = "received a message with an unknown number";
    } else if (entries_[number].received) {
      ++duplicates_;
    } else {
      entries_[number].received = true;
      entries_[number].end_to_end_micros = Micros(now - entries_[number].sent_at);
      ++received_;
      sha256::AddTo(received_sum_, digest);
      last_received_ = now;
    }
    changed_.notify_all();
  }

  // Records the arrival of a probe, which shows that its queue is being consumed.
  void ProbeReceived() {
    const std::lock_guard<std::mutex> lock(mutex_);
    ++probes_;
    changed_.notify_all();
  }
  bool WaitForProbes(size_t count, SteadyTime deadline) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_until(lock, deadline, [&] { return probes_ >= count; });
  }

  // Waits up to 100 ms for fewer than `limit` sends to be in flight. Returns false on timeout.
  bool WaitForCapacity(size_t limit) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, std::chrono::milliseconds(100), [&] { return in_flight_ < limit; });
  }
  // Waits up to 100 ms for the first `count` messages to arrive, or for a failure. Returns false on timeout.
  bool WaitForFirst(size_t count) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, std::chrono::milliseconds(100),
                             [&] { return !failure_.empty() || (in_flight_ == 0 && received_ == count); });
  }

  struct Snapshot {
    size_t acknowledged = 0, received = 0, duplicates = 0;
    std::string failure;
    sha256::Digest sent_sum{}, received_sum{};
    SteadyTime last_received;
    size_t progress() const { return acknowledged + received; }
  };
  Snapshot Read() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return {acknowledged_, received_, duplicates_, failure_, sent_sum_, received_sum_, last_received_};
  }

  struct Latencies {
    std::vector<uint32_t> send_micros, end_to_end_micros;
  };
  // Returns the latencies of the messages numbered `first` and above.
  Latencies LatenciesFrom(size_t first) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    Latencies found;
    for (size_t number = first; number < entries_.size(); ++number) {
      found.send_micros.push_back(entries_[number].send_micros);
      found.end_to_end_micros.push_back(entries_[number].end_to_end_micros);
    }
    return found;
  }

 private:
  struct Entry {
    SteadyTime sent_at;
    uint32_t send_micros = 0;
    uint32_t end_to_end_micros = 0;
    bool received = false;
  };
  static uint32_t Micros(std::chrono::steady_clock::duration d) {
    return static_cast<uint32_t>(std::chrono::duration_cast<std::chrono::microseconds>(d).count());
  }

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Entry> entries_;
  size_t probes_ = 0, in_flight_ = 0, acknowledged_ = 0, received_ = 0, duplicates_ = 0;
  std::string failure_;
  sha256::Digest sent_sum_{}, received_sum_{};
  SteadyTime last_received_{};
};

// Draws a progress bar on a terminal, and otherwise prints a line every two seconds.
class ProgressBar {
 public:
  explicit ProgressBar(size_t lines) : lines_(lines) {}

  void Show(const Journal::Snapshot& now) {
    const SteadyTime time = std::chrono::steady_clock::now();
    const auto period = terminal_ ? std::chrono::milliseconds(100) : std::chrono::milliseconds(2000);
    if (time - shown_ < period) return;
    shown_ = time;
    const size_t percent = now.received * 100 / lines_;
    if (!terminal_) {
      std::printf("%3zu %%  sent %zu, received %zu of %zu lines\n", percent, now.acknowledged, now.received,
                  lines_);
    } else {
      std::string bar(40, '.');
      std::fill_n(bar.begin(), percent * bar.size() / 100, '#');
      std::printf("\r[%s] %3zu %%  sent %zu  received %zu  of %zu", bar.c_str(), percent, now.acknowledged,
                  now.received, lines_);
    }
    std::fflush(stdout);
  }
  void End(const Journal::Snapshot& now) {
    if (!terminal_) return;
    shown_ = {};
    Show(now);
    std::printf("\n");
  }

 private:
  const size_t lines_;
  const bool terminal_ = ::isatty(STDOUT_FILENO) == 1;
  SteadyTime shown_{};
};

// Reads a line without its newline. An empty line is returned as "\n", because a body cannot be empty.
bool NextLine(std::ifstream& file, std::string& line) {
  if (!std::getline(file, line)) return false;
  if (line.empty() && !file.eof()) line = '\n';
  return !line.empty();
}

size_t CountLines(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string line;
  size_t count = 0;
  while (NextLine(file, line)) ++count;
  return count;
}

double PercentileMillis(std::vector<uint32_t>& micros, double fraction) {
  if (micros.empty()) return 0;
  const auto at = static_cast<size_t>(fraction * static_cast<double>(micros.size() - 1));
  std::nth_element(micros.begin(), micros.begin() + static_cast<ptrdiff_t>(at), micros.end());
  return micros[at] / 1000.0;
}

orbitmq::Result<orbitmq::PushConsumer> StartMember(const Arguments& arguments, const std::string& name,
                                                   Journal& journal, std::atomic<size_t>& share) {
  orbitmq::PushConsumerOptions options;
  options.client.namesrv_addr = arguments.namesrv;
  options.client.instance_name = name;
  options.group = "quickstart-" + arguments.topic;
  options.subscriptions = {{arguments.topic, "*"}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  options.consume_threads = 2;
  options.consume_batch_size = 32;
  return orbitmq::PushConsumer::Start(
      options,
      [&journal, &share](std::span<const orbitmq::ReceivedMessage> messages, orbitmq::ConsumeContext&) {
        for (const orbitmq::ReceivedMessage& message : messages) {
          const std::string_view key = message.keys();
          if (key.empty()) continue;  // This message created the topic.
          if (key == kProbeKey) {
            journal.ProbeReceived();
            continue;
          }
          size_t number = SIZE_MAX;
          std::from_chars(key.data(), key.data() + key.size(), number);
          ++share;  // Count before the journal can report completion.
          journal.Received(number, message.body());
        }
        return orbitmq::ConsumeResult::kSuccess;
      });
}

int Fail(const std::string& what) {
  std::fflush(stdout);
  std::fprintf(stderr, "\nerror: %s\n", what.c_str());
  return 1;
}

// Creates the topic by sending a first message, so that the consumers find it at startup.
orbitmq::Status CreateTopic(const Arguments& arguments, orbitmq::Producer& producer) {
  orbitmq::Message hello;
  hello.topic = arguments.topic;
  hello.body = "hello";
  const SteadyTime start = std::chrono::steady_clock::now();
  auto sent = producer.Send(hello);
  // The server may still be starting.
  while (!sent.ok() && sent.status().retriable() && sent.status().persisted() == orbitmq::Persisted::kNo &&
         std::chrono::steady_clock::now() - start < kServerStartLimit) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    sent = producer.Send(hello);
  }
  return sent.status();
}

// Whether each queue is assigned to exactly one member and, unless there is only one queue, both have some.
bool IsBalanced(const std::vector<orbitmq::MessageQueue>& queues, const orbitmq::PushConsumer& first,
                const orbitmq::PushConsumer& second) {
  auto held = first.Assignment();
  const auto of_second = second.Assignment();
  const bool both = !held.empty() && !of_second.empty();
  held.insert(held.end(), of_second.begin(), of_second.end());
  std::sort(held.begin(), held.end());
  return (both || queues.size() == 1) && std::adjacent_find(held.begin(), held.end()) == held.end() &&
         std::includes(held.begin(), held.end(), queues.begin(), queues.end());
}

// Waits until the members have rebalanced and are consuming, so that the measurements exclude startup time.
orbitmq::Status WaitForMembers(const Arguments& arguments, orbitmq::Producer& producer,
                               const orbitmq::PushConsumer& first, const orbitmq::PushConsumer& second,
                               Journal& journal) {
  const orbitmq::Status timed_out(orbitmq::StatusCode::kTimeout, "the consumers did not start within 30 s");
  const SteadyTime deadline = std::chrono::steady_clock::now() + kStallLimit;
  const auto queues = producer.PublishQueues(arguments.topic);
  if (!queues.ok()) return queues.status();
  while (!IsBalanced(*queues, first, second)) {
    if (std::chrono::steady_clock::now() > deadline) return timed_out;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  for (const orbitmq::MessageQueue& queue : *queues) {
    orbitmq::Message probe;
    probe.topic = arguments.topic;
    probe.body = "ready?";
    probe.keys = {std::string(kProbeKey)};
    orbitmq::SendOptions send_options;
    send_options.queue = queue;
    const auto sent = producer.Send(probe, send_options);
    if (!sent.ok()) return sent.status();
  }
  return journal.WaitForProbes(queues->size(), deadline) ? orbitmq::Status() : timed_out;
}

void SendLine(const Arguments& arguments, orbitmq::Producer& producer, size_t number, const std::string& text,
              Journal& journal) {
  orbitmq::Message message;
  message.topic = arguments.topic;
  message.body = text;
  message.keys = {std::to_string(number)};
  journal.Sending(number, text);
  producer.SendAsync(std::move(message), {},
                     [&journal, number](const orbitmq::Result<orbitmq::SendResult>& result) {
                       journal.Sent(number, result.status());
                     });
}

void SendFile(const Arguments& arguments, orbitmq::Producer& producer, std::ifstream& file, Journal& journal,
              ProgressBar& bar) {
  std::string text;
  for (size_t line = 0; NextLine(file, text); ++line) {
    while (!journal.WaitForCapacity(kInFlightMax)) bar.Show(journal.Read());
    if (line % 256 == 0) {
      const auto now = journal.Read();
      bar.Show(now);
      if (!now.failure.empty()) return;
    }
    SendLine(arguments, producer, line, text, journal);
  }
}

// Sends the first `count` lines at a fixed rate, numbering them from `first_number`.
void SendAtFixedRate(const Arguments& arguments, orbitmq::Producer& producer, std::ifstream& file,
                     size_t first_number, size_t count, Journal& journal) {
  std::string text;
  SteadyTime due = std::chrono::steady_clock::now();
  for (size_t line = 0; line < count && NextLine(file, text); ++line, due += kSendInterval) {
    std::this_thread::sleep_until(due);
    SendLine(arguments, producer, first_number + line, text, journal);
  }
}

// Waits until the first `count` messages have arrived intact. Returns an error message, or "" on success.
std::string AwaitFirst(size_t count, const Arguments& arguments, Journal& journal, ProgressBar* bar) {
  size_t progress = 0;
  SteadyTime last_progress = std::chrono::steady_clock::now();
  while (!journal.WaitForFirst(count)) {
    const auto now = journal.Read();
    if (bar != nullptr) bar->Show(now);
    if (std::exchange(progress, now.progress()) != now.progress())
      last_progress = std::chrono::steady_clock::now();
    if (std::chrono::steady_clock::now() - last_progress > kStallLimit) {
      return "no progress for 30 s; received " + std::to_string(now.received) + " of " +
             std::to_string(count) + " messages. Is the broker at " + arguments.namesrv + " still running?";
    }
  }
  const auto now = journal.Read();
  if (!now.failure.empty()) return now.failure;
  return now.sent_sum == now.received_sum ? "" : "checksum mismatch between sent and received lines";
}

void PrintRate(const Journal::Snapshot& done, SteadyTime start, size_t share_a, size_t share_b) {
  const double seconds = std::chrono::duration<double>(done.last_received - start).count();
  std::printf("lines      sent %zu, received %zu (member 1: %zu, member 2: %zu), duplicates %zu\n",
              done.acknowledged, done.received, share_a, share_b, done.duplicates);
  std::printf("sha-256    sent     %s\n           received %s\n", sha256::Hex(done.sent_sum).c_str(),
              sha256::Hex(done.received_sum).c_str());
  std::printf("rate       %.0f msgs/s at full speed, from the first send to the last receipt in %.2f s\n",
              seconds > 0 ? static_cast<double>(done.received) / seconds : 0.0, seconds);
  std::fflush(stdout);
}

void PrintLatency(Journal::Latencies measured) {
  std::printf("latency    send p50 %.2f ms, p99 %.2f ms; end to end p50 %.2f ms, p99 %.2f ms\n",
              PercentileMillis(measured.send_micros, 0.5), PercentileMillis(measured.send_micros, 0.99),
              PercentileMillis(measured.end_to_end_micros, 0.5),
              PercentileMillis(measured.end_to_end_micros, 0.99));
  std::printf("           (at 1,000 msgs/s: the first %zu lines resent)\n", measured.send_micros.size());
}

int Run(const Arguments& arguments) {
  const size_t line_count = CountLines(arguments.file);
  std::ifstream file(arguments.file, std::ios::binary);
  if (!file) return Fail("cannot read '" + arguments.file + "'; specify another --file");
  if (line_count == 0) return Fail("'" + arguments.file + "' has no lines; specify another --file");
  const size_t latency_count = std::min(line_count, kLatencyLinesMax);
  Journal journal(line_count + latency_count);
  std::atomic<size_t> share_a{0};
  std::atomic<size_t> share_b{0};
  std::printf("%zu lines of %s into topic %s (%d queues)\n", line_count, arguments.file.c_str(),
              arguments.topic.c_str(), arguments.queues);

  orbitmq::ProducerOptions options;
  options.client.namesrv_addr = arguments.namesrv;
  options.group = "quickstart-producer";
  options.default_topic_queue_count = arguments.queues;
  options.send_timeout = std::chrono::seconds(10);
  auto producer = orbitmq::Producer::Start(options);
  if (!producer.ok()) return Fail(producer.status().ToString());
  const orbitmq::Status created = CreateTopic(arguments, *producer);
  if (!created.ok()) return Fail("cannot send the first message: " + created.ToString());

  const std::string name = "quickstart-" + std::to_string(::getpid());
  auto member_a = StartMember(arguments, name + "-1", journal, share_a);
  auto member_b = StartMember(arguments, name + "-2", journal, share_b);
  if (!member_a.ok()) return Fail(member_a.status().ToString());
  if (!member_b.ok()) return Fail(member_b.status().ToString());
  const orbitmq::Status joined = WaitForMembers(arguments, *producer, *member_a, *member_b, journal);
  if (!joined.ok()) return Fail(joined.ToString());

  ProgressBar bar(line_count);
  const SteadyTime start = std::chrono::steady_clock::now();
  SendFile(arguments, *producer, file, journal, bar);
  std::string problem = AwaitFirst(line_count, arguments, journal, &bar);
  const auto done = journal.Read();
  bar.End(done);
  if (!problem.empty()) return Fail(problem);
  PrintRate(done, start, share_a, share_b);

  file.clear();
  file.seekg(0);
  SendAtFixedRate(arguments, *producer, file, line_count, latency_count, journal);
  problem = AwaitFirst(line_count + latency_count, arguments, journal, nullptr);
  if (!problem.empty()) return Fail(problem);
  PrintLatency(journal.LatenciesFrom(line_count));
  std::printf("OK: every line arrived\n");
  return 0;
}

int Usage(const char* reason) {
  std::fprintf(
      stderr,
      "%s\nusage: orbitmq_quickstart --namesrv HOST:PORT --file FILE [--topic NAME] [--queues 1..128]\n",
      reason);
  return 2;
}

}  // namespace

int main(int argc, char** argv) {
  // Use a new topic for every run, so that each run starts empty.
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  Arguments arguments;
  arguments.topic =
      "quickstart-" + std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  for (int i = 1; i < argc; ++i) {
    const std::string_view name = argv[i];
    if (name == "--help" || name == "-h")
      return Usage("Streams a file through OrbitMQ and verifies that every line arrives.") - 2;
    if (i + 1 == argc) return Usage(("missing value for " + std::string(name)).c_str());
    const std::string_view value = argv[++i];
    if (name == "--namesrv") {
      arguments.namesrv = value;
    } else if (name == "--file") {
      arguments.file = value;
    } else if (name == "--topic") {
      arguments.topic = value;
    } else if (name == "--queues") {
      const auto parsed = std::from_chars(value.data(), value.data() + value.size(), arguments.queues);
      const bool valid = parsed.ec == std::errc() && parsed.ptr == value.data() + value.size();
      if (!valid || arguments.queues < 1 || arguments.queues > 128) return Usage("--queues must be 1..128");
    } else {
      return Usage(("unknown option " + std::string(name)).c_str());
    }
  }
  if (arguments.namesrv.empty() || arguments.file.empty()) return Usage("--namesrv and --file are required");
  return Run(arguments);
}
