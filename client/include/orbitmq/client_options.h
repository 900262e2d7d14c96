// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/client_state.h"
#include "orbitmq/function.h"
#include "orbitmq/observability.h"
#include "orbitmq/status.h"
#include "orbitmq/time.h"

namespace orbitmq {

// Severity of a log line, from lowest to highest.
enum class ClientLogLevel : uint8_t {
  kDebug,  // Detail for troubleshooting.
  kInfo,   // Normal state changes.
  kWarn,   // Unexpected conditions.
  kError,  // Failures.
};

// Receives one log line, formatted as `message key=value ...` without a trailing newline. Log lines never
// contain message bodies or credentials.
//
// Threads: the SDK calls the callback from any of its threads, possibly concurrently, and from destructors
// that block. The callback must not block or call into the SDK.
using ClientLogCallback = std::function<void(ClientLogLevel level, std::string_view line)>;

// Receives the result of an asynchronous call that returns no value.
using StatusCallback = Function<void(Status status)>;

// An application-supplied executor, such as an event loop. It must arrange for `job` to run once.
using CallbackExecutor = std::function<void(std::function<void()> job)>;

// TLS settings for connections to NameServers and brokers. All files are in PEM format.
//
// The client reloads the named files within a few seconds of a change, and uses them for new connections. If
// they are unusable, it logs a warning and keeps the previous ones.
struct ClientTlsOptions {
  // Whether to connect over TLS. If false, the other fields are ignored.
  bool enabled = false;

  // Path of the trusted CA certificates. If empty, the system's trust store is used.
  std::string trusted_ca_path{};

  // Path of the client certificate, for mutual TLS. If empty, no certificate is presented.
  std::string certificate_path{};

  // Path of the private key for `certificate_path`. May be empty if there is no client certificate.
  std::string private_key_path{};

  // Password of the private key, if the key is encrypted.
  std::string private_key_password{};

  // Whether to verify the server's certificate chain and host name. Disable this only in tests.
  bool verify_peer = true;
};

// Credentials for servers that enforce access control. The client signs every request with them, and never
// sends or logs the secret key. Either both keys are set, or no field is.
struct ClientCredentials {
  std::string access_key{};      // The user's name.
  std::string secret_key{};      // The user's password.
  std::string security_token{};  // Session token, used only with temporary credentials.

  // Compares all fields.
  bool operator==(const ClientCredentials&) const = default;
};

// Supplies credentials that change while a client runs, such as a rotated secret.
class CredentialsProvider {
 public:
  // May run on the SDK's I/O thread if the SDK holds the last reference, and must then not block.
  virtual ~CredentialsProvider() = default;

  // Returns the current credentials. Called once by Start(), and then for every request. If it throws or
  // omits a key, Start() fails with kInvalidArgument, and a later request is sent unsigned.
  //
  // Threads: called from any thread, including the SDK's I/O thread, possibly concurrently. It must not block
  // or call into the SDK: fetch new credentials elsewhere, and return a cached copy.
  virtual ClientCredentials Get() = 0;
};

// Options common to all producers and consumers.
//
// Clients in one process that have the same client id share connections and routes. They must have the same
// NameServers, request timeout, intervals, TLS settings and credentials. Their other options may differ.
//
// Threads: all clients in a process share one I/O thread. Each client adds a callback thread, which starts
// with its first asynchronous call, and each push consumer adds the threads that run its listener. Callback
// and listener threads have the signal mask of the thread that called Start(); the others block all
// asynchronous signals except SIGPROF. All of them have exited by the time the destructor of the last client
// returns.
//
// fork() and daemon(): clients belong to the parent process. In the child, every call on an inherited client
// fails immediately with kFailedPrecondition and its destructor does nothing. The child may start new
// clients. A child that is forked from a callback or listener must finish with exec() or _exit().
struct ClientOptions {
  // Addresses of all NameServers, as `host:port;host:port`. A host is a DNS name, an IPv4 address, or an IPv6
  // address in brackets. If empty, the environment variable `NAMESRV_ADDR` is used.
  std::string namesrv_addr{};

  // IP address to use in the client id. If empty, the machine's first non-loopback address is used.
  std::string client_ip{};

  // Instance name. The client id is `client_ip@instance_name`.
  //
  // The SDK replaces "DEFAULT" with `pid#number`. Clients with identical options get the same number, except
  // that a second member of the same group gets a new one, so there is no need to name group members.
  //
  // Clients that share an explicit name must have the same options. Start() rejects a client whose options
  // differ from those of the first client with that name, and the error names the option.
  std::string instance_name = "DEFAULT";

  // If not empty, appended to the client id as `@unit_name`.
  std::string unit_name{};

  // Timeout for each request other than a send or a pull. Range: 1 ms to 1 day.
  //
  // The timeouts of a consumer's requests exclude up to 90 seconds that the connection spends receiving
  // responses, so large messages on a slow link need no higher value.
  Millis request_timeout{3000};

  // Interval between route refreshes from the NameServers. Range: 1 s to 1 day.
  Millis route_poll_interval{30000};

  // Interval between heartbeats to brokers. Range: 1 s to 1 day.
  Millis heartbeat_interval{30000};

  // Interval between periodic commits of consumer offsets. Range: 1 s to 1 day.
  Millis offset_persist_interval{5000};

  // TLS settings. TLS is disabled by default.
  ClientTlsOptions tls{};

  // Credentials for access control. If neither they nor `credentials_provider` are set, Start() reads the
  // environment variables `ORBITMQ_ACCESS_KEY`, `ORBITMQ_SECRET_KEY` and `ORBITMQ_SECURITY_TOKEN`. If those
  // are empty too, requests are not signed. Start() fails with kInvalidArgument if only one key is set.
  ClientCredentials credentials{};

  // If set, supplies the credentials for each request, and `credentials` must be empty. Clients share
  // connections only if they use the same provider object.
  std::shared_ptr<CredentialsProvider> credentials_provider{};

  // Whether route queries are signed, as Apache's clients do. Only a proxy or a hosted service needs that.
  // Without TLS, anyone who sees the signature can use it for another request of the same user, so turn it
  // off there for a user who may delete.
  bool sign_route_queries = true;

  // Whether signed requests may go to another machine without TLS. If false, they fail with
  // kFailedPrecondition. If true, the client logs a warning for each such server.
  bool allow_plaintext_credentials = false;

  // Receives this client's log lines. If unset, see `log_to_stderr`. Lines about a shared connection go to
  // every client that shares it. A recurring warning is logged once per minute, with a count. The callback is
  // never called after the client's destructor has returned.
  ClientLogCallback log{};

  // Minimum severity of the lines that are logged.
  ClientLogLevel log_level = ClientLogLevel::kInfo;

  // Whether warnings and errors go to the standard error stream if `log` is unset. A process writes at most
  // 20 lines in 30 s, on a temporary thread. A blocked, broken or closed stream only loses the lines: it
  // raises no SIGPIPE, and the destructor of the last client waits for that thread for at most 100 ms.
  bool log_to_stderr = true;

  // Hooks that a producer calls for each message that it sends. No entry may be empty. Objects that a hook
  // uses must stay alive as long as those that the producer's callbacks use.
  std::vector<SendHook> send_hooks{};

  // Hooks that a consumer calls for each message that it delivers. No entry may be empty. Objects that a hook
  // uses must stay alive as long as those that the listener uses.
  std::vector<ConsumeHook> consume_hooks{};

  // Message tracing and W3C trace context propagation. Both are disabled by default.
  TraceOptions trace{};

  // Receives this client's metrics every `metrics_interval`. If unset, no metrics are collected. Objects that
  // the callback uses must stay alive as long as those that the client's callbacks or listener use.
  MetricsCallback metrics{};

  // Interval between calls to `metrics`. Range: 100 ms to 1 day.
  Millis metrics_interval{10000};

  // If not empty, the client works in this namespace: on the servers, its topics and groups have the prefix
  // `name_space%`, which the application never sees. Equivalent to the Java client's `namespace`. System
  // topics, the trace topic and light message queues get no prefix. At most 64 characters from
  // `[A-Za-z0-9_|-]`. The prefix counts towards the length limit of a name.
  std::string name_space{};

  // Memory budget for the messages that this client holds, in bytes. Range: 64 KiB to 1 TiB.
  //
  // A producer counts its asynchronous and one-way sends; see ProducerOptions::when_full. A consumer counts
  // the messages that it has fetched and the application has not finished, and stops fetching at the limit.
  // With TraceOptions::enabled, a sixteenth of the budget is set aside for trace records. A client can exceed
  // its budget by one message or one response, so that no message is too large to pass.
  size_t memory_bytes_max = size_t{64} << 20;

  // If set, the callbacks of asynchronous calls and `on_event` run on this executor instead of the client's
  // callback thread. They keep their order if the executor runs its jobs in order. The SDK calls the executor
  // from the callback thread, and never after the client's destructor has returned.
  //
  // Flush(), Shutdown() and the destructor do not wait for the executor's jobs, so they are safe to call on
  // its thread. A job may run after the client has been destroyed. If the executor throws or drops a job, the
  // callbacks in that job are destroyed without being called. An exception from a callback is logged, and
  // does not reach the executor.
  CallbackExecutor callback_executor{};

  // Receives changes of the queue assignment and of the connections. May be empty.
  EventCallback on_event{};
};

}  // namespace orbitmq
