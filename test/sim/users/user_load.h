// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "test/sim/users/grant_checker.h"

namespace orbitmq::sim {

// Administrators who change users, passwords, ACLs and quotas through random brokers, and repeat each change
// until it is acknowledged. They send several changes to one user at the same time.
//
// Threads: the simulator's.
class UserLoad final {
 public:
  // The first change replaces the password of the world's initial user.
  UserLoad(GroupCluster& cluster, GrantChecker& checker);

  // Waits for another acknowledgement. Reports a finding if there is none in 30 s.
  void AwaitChange();
  // Begins no more changes, and waits for the outstanding ones.
  void Finish();
  int64_t acked_count() const { return acked_count_; }

 private:
  struct Change {
    proto::Command request;
    Grant* gives = nullptr;
    std::vector<Grant*> revokes{};  // A change that neither gives nor revokes is sent only once.
  };
  // The changes of a round are concurrent. The next round follows their acknowledgements.
  struct Script {
    std::deque<std::vector<Change>> rounds{};
    size_t outstanding_count = 0;
  };
  void ReplaceInitialPassword();
  void AddUser();
  Change AllowTopic(const std::string& user, const std::string& topic);
  void BeginRound(Script& script);
  void Send(Script& script, const Change& change);
  void EndChange(Script& script, const Change& change);

  GroupCluster& cluster_;
  GrantChecker& checker_;
  std::deque<Script> scripts_;
  // Like mqadmin, each attempt has its own connection.
  std::deque<Probe> probes_;
  std::vector<Probe*> idle_probes_;
  bool finishing_ = false;
  int64_t acked_count_ = 0;
  Status last_error_;
  Lifetime lifetime_;
};

// `code` is AUTH_CREATE_USER or AUTH_UPDATE_USER.
proto::Command PutUserRequest(int32_t code, const proto::UserInfo& user);
// Lets the user publish, subscribe and read.
proto::Command AllowRequest(const std::string& user, const std::string& resource);

}  // namespace orbitmq::sim
