// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/pop/pop_journal.h"

namespace orbitmq::broker {

// A client's relation to one lite topic. The values are persisted in the journal.
enum class LiteState : uint8_t {
  kNone = 0,
  kSubscribed = 1,
  kEvicted = 2,  // Remembered while the client still lists the name, so that the notice can be repeated.
};

// A consumer of lite topics. All consumers of a wildcard group share one, which has no subscriptions.
struct LiteClient {
  struct Name {
    std::string group{};
    std::string parent{};
    std::string client_id{};  // Empty for a wildcard group.
    std::string user{};       // Likewise, and without access control. Users may have equal client ids.
    friend auto operator<=>(const Name&, const Name&) = default;
  };
  struct Subscription {
    LiteState state = LiteState::kNone;
    SharedLimit::Reservation reservation{};
    // The version of the last PARTIAL_ADD, and until when an earlier one loses against it. Not journaled.
    int64_t claim_version = 0;
    MonoTime contested_until{};
  };

  uint64_t id = 0;  // Never reused.
  Name name{};
  // By lite queue. Only LiteSubscriptions adds and removes entries and changes their state.
  std::map<std::string, Subscription, std::less<>> subscriptions{};
  int64_t subscribed_count = 0;

  // The remaining members are not journaled.
  MonoTime last_seen{};
  WallTime last_delivery{};
  std::weak_ptr<net::Peer> peer{};  // Receives eviction notices.
  // The lite queues that may be deliverable. Pops visit them in a cycle, starting after `last_searched`.
  std::set<std::string> ready{};
  std::string last_searched{};
  bool needs_scan = true;  // `ready` may be incomplete.
  bool scanning = false;

  bool wildcard() const { return name.client_id.empty(); }
  LiteState StateOf(std::string_view queue) const;
  bool Reads(std::string_view queue) const;
};

// The subscriptions of all lite groups. Every change is an entry of the pop journal, so they are as durable
// as acks.
//
// Threads: the pop service's executor. A LiteClient stays valid until it is passed to Remove or
// RemoveIfUnused. Format: docs/internals/store-format/pop.md "Journal".
class LiteSubscriptions final {
 public:
  LiteSubscriptions(const PopContext& context, PopJournal& journal) : context_(context), journal_(journal) {}

  LiteClient* Find(const LiteClient::Name& name);  // Null if there is none.
  LiteClient& FindOrCreate(const LiteClient::Name& name);
  std::map<LiteClient::Name, LiteClient>& clients() { return clients_; }
  const std::map<LiteClient::Name, LiteClient>& clients() const { return clients_; }
  // The clients of all groups that subscribe to a lite queue or, given a parent, its wildcard clients. Valid
  // until the next change.
  std::span<LiteClient* const> SubscribersOf(std::string_view topic) const;
  size_t size() const { return size_; }  // Includes remembered evictions.

  // The caller must have checked Limit::kLiteSubscriptions. `queue` must not point into `client`.
  void Set(LiteClient& client, const std::string& queue, LiteState state);
  void Remove(LiteClient& client);
  void RemoveIfUnused(LiteClient& client);

  // For PopReplay, and for the snapshots of PopTracker.
  static bool OwnsEntry(uint8_t type);
  // Applies the entry whose type has just been read. Returns false if it cannot be decoded.
  bool ApplyEntry(uint8_t type, ByteReader& in);
  void BeginSnapshot() { snapshot_cursor_ = {}; }
  // Journals up to `count` subscriptions, and returns whether the snapshot is complete.
  bool AdvanceSnapshot(int count);

 private:
  void SetUnlogged(LiteClient& client, const std::string& queue, LiteState state);
  void Unindex(const std::string& topic, const LiteClient& client);
  void Log(const LiteClient& client, std::string_view queue, LiteState state);

  const PopContext context_;
  PopJournal& journal_;
  std::map<LiteClient::Name, LiteClient> clients_;
  NameMap<std::vector<LiteClient*>> subscribers_;
  uint64_t last_id_ = 0;
  size_t size_ = 0;
  // The client that the following entries of a replayed record refer to.
  LiteClient::Name replayed_name_;
  std::pair<LiteClient::Name, std::string> snapshot_cursor_;  // The next client and lite queue.
};

}  // namespace orbitmq::broker
