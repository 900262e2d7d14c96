// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "test/sim/lite/lite_checker.h"

namespace orbitmq::sim {

inline constexpr char kLiteParent[] = "chats";
inline constexpr char kBlockedLiteTopic[] = "blocked";  // Consumers suspend it for the rest of the run.

// The machine of all producers and consumers of the lite scenario, and the state that they share.
struct LiteClientHost {
  static constexpr char kUser[] = "chat";
  static constexpr char kPassword[] = "chat-password";
  static constexpr Millis kCallTimeout{20'000};  // Exceeds a long poll plus any stall of the network.

  explicit LiteClientHost(GroupCluster& servers);
  // The client must be destroyed after env.MarkKilled().
  std::unique_ptr<net::RpcClient> NewClient();

  GroupCluster& cluster;
  SimHost host{"clients", "10.0.4.1", 41, {}};
  SimEnv env;
  std::unique_ptr<Executor> loop;
  MonoTime healthy_since = kNever;        // kNever during faults.
  std::map<std::string, int64_t> counts;  // For the summary of the run.
};

proto::Command LiteSubscriptionRequest(const proto::LiteSubscriptionChange& change);
void PutLiteGroup(GroupCluster& cluster, ElectedGroup& replicas, const std::string& name,
                  std::map<std::string, std::string> attributes);

// Two raw protocol clients of one lite group, each of which always has a pop open at one replica group. They
// acknowledge, suspend, send back or ignore what they receive, and discard some responses.
// Threads: the simulator's.
class LiteConsumers final {
 public:
  enum class Model : uint8_t { kShared, kExclusive, kWildcard };
  static constexpr Millis kInvisibleTimeMax{1200};

  // Creates the group.
  LiteConsumers(LiteClientHost& host, ElectedGroup& replicas, LiteMessages& messages, Model model);

  // These do nothing while an earlier change is in progress. Each is repeated until it succeeds.
  void ChangeRandomSubscription();
  void SubscribeToTheRest();
  bool changing() const { return changing_; }

  // Reads the new dead letters, and checks that they include every skipped message. Advances virtual time.
  void ReadDeadLetters();
  LiteChecker& checker() { return checker_; }

 private:
  using Subscribed = LiteChecker::Subscribed;
  struct Client {
    std::string id;
    std::unique_ptr<net::RpcClient> rpc;
    BrokerNode* broker = nullptr;  // Its pops stay with a deposed master for a while.
    std::set<std::string> names;   // Includes those whose eviction it has missed.
    proto::PopLiteMessageRequestHeader pop;
    std::map<std::string, LiteBatch> discarded;  // The previous response to `pop`.
  };
  struct Effect {
    std::string name;
    std::string client;
    Subscribed state;
  };

  void Change(Client& client, std::string_view action, const std::set<std::string>& names);
  void SendChange(Client& client, const proto::Command& request, const std::vector<Effect>& effects);
  void BeginAttempt(Client& client);
  void Pop(Client& client);
  void OnPopped(Client& client, MonoTime requested_at, const Result<proto::Command>& reply);
  std::map<std::string, LiteBatch> Decode(const proto::Command& reply, LiteBatch common);
  void CheckRepeatedAttempt(const Client& client, const std::map<std::string, LiteBatch>& batches);
  void Consume(Client& client, const LiteBatch& batch, size_t index);
  void Ack(Client& client, const LiteBatch& batch, size_t index);
  void Suspend(Client& client, const LiteBatch& batch, size_t index, Millis time);
  template <class Header>
  Header ReceiptOf(const LiteBatch& batch, size_t index) const;
  void Call(Client& client, proto::Command request, std::function<void(bool ok)> then);
  void After(Duration time, std::function<void()> action);
  void Trace(const Client& client, std::string_view text);
  Random& random() { return cluster_.random(); }

  LiteClientHost& host_;
  GroupCluster& cluster_;
  ElectedGroup& replicas_;
  LiteMessages& messages_;
  const Model model_;
  const std::string group_;
  LiteChecker checker_;
  std::array<Client, 2> clients_;
  bool changing_ = false;
  int64_t attempt_count_ = 0;
  int64_t dead_letter_offset_ = 0;
  Lifetime lifetime_;
};

}  // namespace orbitmq::sim
