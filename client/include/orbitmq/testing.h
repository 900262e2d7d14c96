// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/export.h"
#include "orbitmq/result.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ServerProcess;
}  // namespace client

// A topic that a TestBroker creates at startup.
struct TestTopic {
  std::string name{};  // Topic name: 1 to 127 characters from `[A-Za-z0-9_%|-]`.
  int32_t queues = 4;  // Number of queues. Range: 1 to 4096.
};

// Options for TestBroker::Start().
struct TestBrokerOptions {
  // Topics to create at startup. Any other topic is created by its first send, and consumers that subscribed
  // earlier discover it within seconds.
  std::vector<TestTopic> topics = {};

  // Broker options by name; `mqbroker -p` lists them. Unknown names are rejected, as are `listenPort` and
  // `storePathRootDir`, which TestBroker chooses. Examples:
  //
  //     {"flushDiskType", "ASYNC_FLUSH"}         // Do not wait for the disk. The default is SYNC_FLUSH.
  //     {"messageDelayLevel", "1s 1s 1s 1s 1s"}  // Retry failed messages after 1 s instead of 10 s.
  //     {"autoCreateTopicEnable", "false"}       // Do not create topics on the first send.
  //     {"grpcServerPort", "18081"}              // Serve gRPC clients on this port. The default is off.
  std::map<std::string, std::string> settings = {};

  // Path of the `mqbroker` binary. If empty, the binary in the directory `$ORBITMQ_BIN` is used. If that
  // variable is not set, TestBroker searches the installation that contains `liborbitmq_testing`, and then
  // `PATH`.
  std::string program = {};

  // Receives each line of the broker's output, without the newline. Runs on a TestBroker thread and must not
  // call into the TestBroker.
  std::function<void(std::string_view line)> log = {};

  // How long to wait for the broker to become ready. Range: 1 ms to 1 day.
  Millis start_timeout{10'000};

  // Whether the broker also serves the web console, on a free port. See TestBroker::console_url(). This
  // needs mqadmin in the same directory as mqbroker; without it, Start fails with kUnavailable.
  bool console = false;
};

// Runs a real standalone server (broker and NameServer) for application tests, as a child process on free
// ports of 127.0.0.1. Any number of instances can run concurrently, in one process or in several. Movable,
// not copyable.
//
// TestBroker is in a separate library, `liborbitmq_testing`. Link `OrbitMQ::testing` (CMake) or
// `orbitmq-testing` (pkg-config) into test binaries only.
//
// Data is stored in a temporary directory under `$TMPDIR` if it is set, otherwise under `/dev/shm` if 1 GiB
// is free there, otherwise under `/tmp`. The destructor kills the process and deletes the directory. If the
// test crashes or is killed, the same cleanup happens as soon as all children that the test forked have
// exited.
//
// Threads: all methods are thread-safe. Methods that change the broker's state are serialized.
//
// fork(): the broker belongs to the process that started it. In a child process, such as a GoogleTest death
// test, clients can connect to the broker, but methods that change its state fail with kFailedPrecondition
// and the destructor does nothing.
class ORBITMQ_EXPORT TestBroker final {
 public:
  // Starts the broker and blocks until it accepts messages.
  //
  // Errors:
  //
  // - kInvalidArgument: an option is invalid, or the broker rejected its settings.
  // - kNotFound: `mqbroker` was not found. The error text lists the locations searched.
  // - kTimeout, kUnavailable: the broker did not start. The error text ends with its output.
  // - kIoError: the directory or the process could not be created.
  // - kResourceExhausted: a thread could not be created.
  static Result<TestBroker> Start(TestBrokerOptions options = {});

  // Move constructor. Methods of the moved-from object return kFailedPrecondition or an empty string,
  // and Now() returns the system's time.
  TestBroker(TestBroker&&) noexcept;

  // Destroys this object's broker as the destructor does, then takes over the other one.
  TestBroker& operator=(TestBroker&&) noexcept;

  TestBroker(const TestBroker&) = delete;
  TestBroker& operator=(const TestBroker&) = delete;

  // Kills the broker and deletes its directory. Destroy clients first, so that they can unregister from the
  // broker.
  ~TestBroker();

  // Returns the address for ClientOptions::namesrv_addr, such as "127.0.0.1:41183". It does not change across
  // restarts.
  const std::string& namesrv_addr() const;

  // Returns the URL of the web console, such as "http://127.0.0.1:41185", or an empty string unless
  // TestBrokerOptions::console is set. It does not change across restarts.
  const std::string& console_url() const;

  // Creates `parent` as a parent topic with 4 queues, and `group` as a lite group that is bound to it.
  // Clients can then send to its lite topics and consume them. Call it again to add another group or parent.
  // For other attributes, a namespace or credentials, use AdminClient instead.
  //
  // Fails like AdminClient::CreateTopic() and AdminClient::CreateGroup(), for example with kAlreadyExists if
  // `parent` is an ordinary topic. The parent remains if the group cannot be created.
  Status SetUpLiteTopics(const std::string& parent, const std::string& group);

  // Stops the broker gracefully, as for an upgrade. If that takes more than 12 s, kills it and returns
  // kTimeout. Returns OK if the broker is not running. Connections are refused while it is stopped.
  Status Stop();

  // Kills the broker immediately, to simulate a crash. Acknowledged messages survive.
  Status Kill();

  // Restarts the broker with the same data, addresses and settings, first stopping it gracefully if it is
  // running. Fails as described for Start().
  Status Restart();

  // Suspends the broker process until Thaw(). Connections stay open but get no responses, so requests time
  // out. Returns kFailedPrecondition if the broker is not running.
  Status Freeze();

  // Resumes the broker after Freeze(). Returns kFailedPrecondition if the broker is not running.
  Status Thaw();

  // Moves the broker's clock forward by `span`. Delayed messages, retries and the invisible times of popped
  // messages that fall due within `span` do so now, and consumers receive them shortly afterwards. Only what
  // the broker already has is affected: a listener's failure reaches it after the listener has returned.
  //
  // The clock keeps running and stays ahead, also across Restart(). It determines store times and the meaning
  // of Message::deliver_at; see Now(). Timeouts, heartbeats, locks, transaction checks and the clients' own
  // timers keep their pace, and stored messages do not expire earlier. The broker need not be running.
  //
  // Errors:
  //
  // - kInvalidArgument: `span` is negative, or the clock would be more than 3,650 days ahead.
  // - kFailedPrecondition: the broker is frozen.
  // - kNotSupported: a wrapper script has replaced the broker's standard input or environment.
  // - kUnavailable, kTimeout: the broker has exited, or did not respond within `start_timeout`.
  Status AdvanceClock(Millis span);

  // Returns the time by the broker's clock: that of the system plus all advances.
  WallTime Now() const;

  // Makes the broker reject the next `count` send requests without storing them. Each attempt of a producer
  // is one request, and so is a batch, explicit or automatic. Replies, traces and the messages that consumers
  // send back are not affected. The call replaces an earlier one, so a `count` of 0 ends the failures, as
  // does Restart().
  //
  // `code` is what the producer gets, and determines whether it tries again:
  //
  // - kBusy, kUnavailable: until its timeout.
  // - kInternal, kNotFound: up to ProducerOptions::retries times. After kInternal, the outcome is unknown.
  // - kPermissionDenied, kInvalidArgument: never.
  //
  // After kNotFound or kInvalidArgument, it splits an automatic batch and sends the parts again.
  //
  // Fails with kInvalidArgument for any other code or a negative count, with kFailedPrecondition if the
  // broker is not running, and otherwise like AdvanceClock().
  Status FailNextSends(int32_t count, StatusCode code);

  // Returns up to the last 200 lines of output since the broker was last started. Print them when a test
  // fails.
  std::string output() const;

 private:
  explicit TestBroker(std::unique_ptr<client::ServerProcess> server);
  std::unique_ptr<client::ServerProcess> server_;
};

}  // namespace orbitmq
