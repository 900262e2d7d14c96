// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/async.h"
#include "test/grpc/grpc_client.h"

namespace orbitmq::test {

// gRPC applications for the failover simulation and the real-process campaign: a producer, a transactional
// producer, and a consumer for each. They move to a random broker after a failure and now and then without
// one, as behind a load balancer, so receipt handles and transaction ids are often used at another endpoint.
//
// Threads: the executor given to the constructor. Destroy the load there, or after it has stopped.
class GrpcLoad final {
 public:
  // The topics, which must exist, and the groups that consume them.
  static constexpr std::string_view kPlainTopic = "grpc";
  static constexpr std::string_view kPlainGroup = "grpc-pop";
  static constexpr std::string_view kTransactionTopic = "grpc-tx";
  static constexpr std::string_view kTransactionGroup = "grpc-tx-pop";

  // An entry of the journal that test/e2e/feature_checker.py defines.
  struct Event {
    std::string_view client;
    std::string_view what;
    int64_t number = 0;
    std::string details{};
  };
  struct Options {
    std::vector<Endpoint> brokers;
    std::string broker_name;
    GrpcMetadata credentials;
    std::function<void(const Event&)> record;
  };
  GrpcLoad(Env& env, Executor& io, Options options);

  void Start();
  // The consumers and the responses to transaction checks continue.
  void StopProducing() { producing_ = false; }
  // Whether the producers have stopped and recorded all outcomes.
  bool producers_done() const { return producers_ == 0; }

 private:
  // An application's table of open transactions. A check for one that is not listed leads to a rollback.
  using Outbox = std::map<int64_t, pb::TransactionResolution>;
  GrpcClient& ConnectionOf(std::string_view client);
  Async<Done> AnswerChecks();
  void AnswerCheck(GrpcClient& connection, const pb::RecoverOrphanedTransactionCommand& check);
  Async<GrpcClient::Response> Call(std::string_view client, std::string method, std::string request);
  Async<pb::SendResultEntry> Send(std::string_view topic, int64_t number);
  Async<Done> Produce();
  Async<Done> Transact();
  Async<Done> Consume(std::string_view group, std::string_view topic);
  Async<Done> Pause(int64_t ms_max);

  Env& env_;
  Executor& io_;
  const Options options_;
  Random random_;
  std::map<std::string, std::unique_ptr<GrpcClient>, std::less<>> connections_;  // By client.
  bool producing_ = false;
  int producers_ = 0;
  int64_t last_number_ = 0;
  Outbox outbox_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::test
