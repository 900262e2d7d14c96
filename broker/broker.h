// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "common/base/completion.h"
#include "common/env/env.h"
#include "remoting/rpc/local_client.h"

namespace orbitmq::broker {

class TestControls;

// A broker: stores messages and serves producers, consumers and administrators.
//
// Threads: Start and the destructor must not run on one of the broker's executors. All other methods may be
// called from any thread.
class Broker {
 public:
  // Locks the data directory, recovers the store, starts listening, and begins registering with the
  // NameServers. Blocks until recovery completes. Errors: kAlreadyExists (port or data directory in use),
  // kInvalidArgument (names the option), kIoError, kCorrupt (names the file).
  // `overrides` are the environment variables and --set entries that `options` already reflects. The broker
  // needs them to report which run-time changes a restart would undo. With `test_controls`, which must
  // outlive the broker, `env` must be theirs.
  static Result<std::unique_ptr<Broker>> Start(Env& env, BrokerOptions options,
                                               std::vector<ConfigEntry> overrides = {},
                                               TestControls* test_controls = nullptr);
  // Closes everything immediately, as a crash would. For a clean shutdown, call Shutdown first.
  virtual ~Broker() = default;

  // The address that the broker listens on. If listenPort is 0, this holds the port that was assigned.
  virtual const Endpoint& local() const = 0;
  // The address of the gRPC endpoint, or nullopt if this broker has none.
  virtual std::optional<Endpoint> grpc_address() const = 0;
  virtual const BrokerIdentity& identity() const = 0;
  // The line that Apache's broker prints when it is ready, and that scripts wait for: "The broker[name,
  // ip:port] boot success. serializeType=JSON and name server is ...".
  virtual std::string boot_line() const = 0;

  // Opens an in-process connection, for a front end that translates another protocol into remoting commands.
  // Destroy it before the broker. Threads: any.
  virtual std::unique_ptr<net::LocalClient> NewLocalClient(net::LocalClientOptions options) = 0;

  // Waits up to `timeout` for the first registration to succeed or fail on every NameServer. Blocks the
  // calling thread, so it cannot be used in a simulation.
  virtual void AwaitRegistration(Duration timeout) = 0;

  // Shuts down gracefully, in this order: rejects sends, unregisters from the NameServers, completes parked
  // pulls, drains and flushes the log, writes offsets and the checkpoint, and closes connections. `done` is
  // called once on one of the broker's executors, with kTimeout at about `deadline` if shutdown has not
  // finished by then. Do not destroy the broker before `done` is called.
  virtual void Shutdown(Duration deadline, Completion<Done> done) = 0;
};

}  // namespace orbitmq::broker
