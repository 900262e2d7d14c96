// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "namesrv/controller/consensus.h"
#include "namesrv/controller/table_records.h"
#include "namesrv/controller/table_variants.h"
#include "remoting/access/cluster_key.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::controller {

// Serves the cluster tables on the controllers' leader (decision 0159). Its peer is net::TableFollower.
//
// Threads: the controller's executor.
// Invariants:
//   1. A table is replaced only by a revision that includes it.
//   2. A change commits only on the revision from which it was derived, and not while a connected server has
//   a
//      copy that the result could not replace.
//   3. A server without a copy gets one only after this leader has committed a command since the server first
//      polled. A deposed leader could otherwise revive an old password.
class TableAuthority final {
 public:
  struct Dependencies {
    Env& env;
    const std::optional<net::ClusterKey>& key;
    const TableRecords& records;
    const GroupRecords& groups;
    Consensus& consensus;
    // Whether the replica group's master cannot follow the table.
    std::function<bool(const std::string& broker_name, std::string_view table)> master_lacks_table;
  };
  explicit TableAuthority(Dependencies deps);

  // Must be called whenever the consensus has made progress.
  void Work();

  void Poll(net::ServerRequest request);
  void Change(net::ServerRequest request);
  void Reconcile(net::ServerRequest request);

 private:
  using Id = proto::ClusterTableId;
  // A server that polls one table.
  struct Follower {
    proto::PollTableRequestHeader poll;
    std::shared_ptr<net::Peer> peer;
    MonoTime polled_at;
    std::optional<net::ServerRequest> request;  // Until it is answered.
    std::optional<proto::ClusterTable> offer;  // Its copy in plaintext, while the record does not include it.
    bool offer_compared = false;               // Its entries differ from the record's.
    uint64_t proposals_before = 0;             // When it first polled.
  };
  using Followers = std::map<uint64_t, Follower>;  // By connection.
  struct PendingChange {
    net::ServerRequest request;
    Id id;
    // Returns nullopt after answering the request itself. The command's entries are plaintext.
    UniqueFunction<std::optional<TableCommand>(net::ServerRequest& request)> decide;
  };
  // A committed change whose response waits for the followers, so that it is in effect when the command
  // returns.
  struct CommittedChange {
    net::ServerRequest request;
    Id id;
    std::vector<proto::Revision> replaced;
    proto::Revision revision;
    MonoTime until;
  };

  // If the request is invalid or this controller is not the leader, rejects it and returns false.
  bool Admit(net::ServerRequest& request, const Id& id);
  bool HasKeyFor(const net::ServerRequest& request, const Id& id) const;
  const net::ClusterKey* KeyOf(const Id& id) const;
  std::string KeyIdOf(const Id& id) const;
  void StepDown();

  bool IsSettled(const Id& id) const;
  std::string_view StateOf(const Follower& follower, const Followers& all) const;
  std::string_view StateOfNewSlave(const Follower& slave, const Followers& all) const;
  void AnswerPolls(const Id& id, Followers& followers);
  void AnswerCommittedChanges();

  // After a reset, the replica groups that may have newer users than any offer, but whose master has not
  // polled.
  std::vector<std::string> AwaitedGroups(const Id& id);
  std::vector<std::string> ReplicaGroupsOf(const Id& id);  // May repeat a name.

  void ProposeNext();
  void AdoptOffer(const Id& id, Followers& followers);
  void SupersedeOffer(const Id& id, Followers& followers);
  void RecordNewGroups(const Id& id, const Followers& followers);
  void EncryptWithCurrentKey();
  void Enqueue(PendingChange change);
  void ProposeChange(PendingChange change);
  std::optional<TableCommand> DecideChange(net::ServerRequest& request,
                                           const proto::ChangeTableRequestHeader& header);
  Result<std::vector<HeldTable>> VariantsOf(const Id& id);
  // Encrypts the entries. `done` may be empty.
  void Propose(TableCommand command, Completion<Done> done = {});
  void ProposeEncoded(std::string_view command, Completion<Done> done);

  Dependencies deps_;
  Random random_;
  std::optional<MonoTime> leading_since_;
  std::string branch_;  // New for each term, so that no two leaders create the same revision.
  std::map<Id, Followers> followers_;
  std::deque<PendingChange> pending_;
  std::vector<CommittedChange> committed_;
  uint64_t proposals_ = 0;
  uint64_t last_committed_proposal_ = 0;
  MonoTime next_key_check_;
};

}  // namespace orbitmq::controller
