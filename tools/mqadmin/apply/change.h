// SPDX-License-Identifier: Apache-2.0
// One change of a topic, group, quota or user: its checks, its cost and its requests. The functions block.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "remoting/access/acl.h"
#include "tools/admin/preview/loss_account.h"
#include "tools/mqadmin/apply/live_settings.h"

namespace orbitmq::tools::apply {

enum class Operation : uint8_t { kCreate, kUpdate, kDelete };

struct Change {
  Kind kind = Kind::kTopic;
  std::string name{};
  Operation operation = Operation::kUpdate;
  Values before{};
  Values after{};
  std::optional<std::string> password{};      // Only if it changes.
  std::vector<std::string> replica_groups{};  // Those with the same change.
  std::vector<Endpoint> brokers{};
  std::vector<ChangePreview> costs{};  // A change that has one needs a confirmation.

  std::string Before(const Path& path) const { return ValueAt(kind, before, path); }
  std::string After(const Path& path) const { return ValueAt(kind, after, path); }
  bool Alters(const Path& path) const { return Before(path) != After(path); }
  // In the form of ParseAttributes.
  std::map<std::string, std::string> AttributeEdits() const;
};

// The ACL in a user's values. Errors: kInvalidArgument.
Result<net::Acl> AclOfValues(const Values& values);

// What is wrong with a change, and the field to blame.
struct Objection {
  Path path;
  std::string text;
};
// Makes the checks that the servers would make, so that a mistake in the file stops before the first change.
std::optional<Objection> CheckChange(Cluster& cluster, const Change& change);

// The messages that the change destroys or hides, and the rights that it removes.
std::vector<ChangePreview> CostsOf(Cluster& cluster, const LiveSettings& live, const Change& change);

Status MakeChange(Cluster& cluster, const LiveSettings& live, const Change& change);

}  // namespace orbitmq::tools::apply
