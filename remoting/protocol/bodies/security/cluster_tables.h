// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

// OrbitMQ extensions for the tables that the controllers hold for a whole cluster (decision 0159).
// Format: docs/internals/wire-format/cluster-tables.md "Requests".
namespace orbitmq::proto {

inline constexpr std::string_view kUsersTable = "users";
inline constexpr std::string_view kQuotasTable = "quotas";

// Identifies the contents of a table.
struct Revision {
  std::string ToString() const;  // "12-4f0c9a31"

  std::string branch{};  // Who made the last change. Empty if there is no table.
  int64_t number = 0;    // Increases with each change; 0 = never changed.
  ORBITMQ_FIELDS(Revision, ORBITMQ_OPTIONAL(branch), ORBITMQ_OPTIONAL(number))
};

// A revision and all that it replaces.
struct RevisionHistory {
  // A copy from before the oldest remembered branch counts as a conflict.
  static constexpr size_t kBranchesMax = 256;

  bool Includes(const Revision& revision) const;
  // Moves `head` to a new revision on `branch`.
  void Advance(const std::string& branch);
  // Makes the next revision replace those of `other` as well.
  void Supersede(const RevisionHistory& other);

  std::map<std::string, int64_t> branches{};  // The last number on each.
  std::set<std::string> groups{};             // The replica groups known to share the table.
  Revision head{};
  ORBITMQ_FIELDS(RevisionHistory, ORBITMQ_OPTIONAL(branches), ORBITMQ_OPTIONAL(groups),
                 ORBITMQ_REQUIRED(head))
};

// How a broker's table relates to the cluster's.
struct TableOrigin {
  bool joined() const { return copied.has_value() && !modified; }

  std::optional<RevisionHistory> copied{};  // The last revision that came from the controllers.
  bool modified = false;                    // The replica group has changed the table by itself since then.
  ORBITMQ_FIELDS(TableOrigin, ORBITMQ_OPTIONAL(copied), ORBITMQ_OPTIONAL(modified))
};

// StoredUser by name, or Quota by "kind:name", as JSON. Outside a process, a user is encrypted.
using TableEntries = std::map<std::string, std::string>;

struct ClusterTable {
  TableEntries entries{};
  RevisionHistory history{};
  ORBITMQ_FIELDS(ClusterTable, ORBITMQ_OPTIONAL(entries), ORBITMQ_REQUIRED(history))
};

struct ClusterTableId {
  friend auto operator<=>(const ClusterTableId&, const ClusterTableId&) = default;

  std::string cluster{};
  std::string table{};  // kUsersTable or kQuotasTable.
  ORBITMQ_FIELDS(ClusterTableId, ORBITMQ_REQUIRED(cluster), ORBITMQ_REQUIRED(table))
};

// What the leader says about a server's copy.
namespace copy_state {
inline constexpr std::string_view kCurrent = "current";
inline constexpr std::string_view kBehind = "behind";    // The response carries the table.
inline constexpr std::string_view kUnknown = "unknown";  // The next poll must carry the copy.
// The leader has no table yet, or the copy is a slave's whose master has not joined.
inline constexpr std::string_view kWaiting = "waiting";
inline constexpr std::string_view kConflict = "conflict";
inline constexpr std::string_view kLocal = "local";  // The replica group keeps a table of its own.
}  // namespace copy_state

// POLL_CLUSTER_TABLE (900240). The body is empty or the server's ClusterTable.
struct PollTableRequestHeader {
  ClusterTableId id{};
  Revision revision{};
  std::string server{};       // Identifies the sender to people.
  std::string broker_name{};  // Empty for a NameServer or controller.
  bool master = false;
  bool joined = false;    // The revision came from the controllers.
  std::string state{};    // The last response. The leader delays one that would be the same.
  bool restored = false;  // The copy comes from a backup that has just been restored.
  ORBITMQ_FIELDS(PollTableRequestHeader, ORBITMQ_INHERITED(id), ORBITMQ_INHERITED(revision),
                 ORBITMQ_REQUIRED(server), ORBITMQ_OPTIONAL(broker_name), ORBITMQ_OPTIONAL(master),
                 ORBITMQ_OPTIONAL(joined), ORBITMQ_OPTIONAL(state), ORBITMQ_OPTIONAL(restored))
};

// The response to POLL_CLUSTER_TABLE, and to CHANGE_CLUSTER_TABLE, where kBehind means that nothing changed.
struct TableStateHeader {
  std::string state{};
  Revision revision{};           // The controllers'.
  std::string replica_groups{};  // For a broker's poll: the names of the cluster's groups, one per line.
  ORBITMQ_FIELDS(TableStateHeader, ORBITMQ_REQUIRED(state), ORBITMQ_OPTIONAL(replica_groups),
                 ORBITMQ_INHERITED(revision))
};

// CHANGE_CLUSTER_TABLE (900241). The body is the entry's new value; an empty one deletes it.
struct ChangeTableRequestHeader {
  ClusterTableId id{};
  Revision revision{};  // From which the new value was derived.
  std::string entry{};  // If empty, the request only checks `revision`.
  ORBITMQ_FIELDS(ChangeTableRequestHeader, ORBITMQ_INHERITED(id), ORBITMQ_INHERITED(revision),
                 ORBITMQ_OPTIONAL(entry))
};

struct TableCopyStatus {
  // Since the leader last confirmed the copy, or else since the server started.
  int64_t age_millis = 0;
  ClusterTableId id{};
  std::string problem{};  // Why the last poll failed.
  Revision revision{};
  std::string state{};  // The leader's last response; empty if there has been none.
  ORBITMQ_FIELDS(TableCopyStatus, ORBITMQ_REQUIRED(age_millis), ORBITMQ_REQUIRED(id),
                 ORBITMQ_OPTIONAL(problem), ORBITMQ_REQUIRED(revision), ORBITMQ_OPTIONAL(state))
};

// The response to GET_TABLE_COPIES (900242), which every server answers.
struct TableCopies {
  std::vector<TableCopyStatus> copies{};
  ORBITMQ_FIELDS(TableCopies, ORBITMQ_OPTIONAL(copies))
};

// RECONCILE_CLUSTER_TABLE (900243). Without `keep`, it changes nothing.
struct ReconcileTableRequestHeader {
  ClusterTableId id{};
  std::string keep{};   // The TableVariant::revision to keep.
  bool merge = false;   // Also keep the entries that only other variants have.
  std::string shown{};  // TableVariants::token of the response on which the choice is based.
  ORBITMQ_FIELDS(ReconcileTableRequestHeader, ORBITMQ_INHERITED(id), ORBITMQ_OPTIONAL(keep),
                 ORBITMQ_OPTIONAL(merge), ORBITMQ_OPTIONAL(shown))
};

struct TableVariant {
  // The entries on which the variants disagree. A number replaces each password: equal passwords of one user
  // get equal numbers.
  TableEntries entries{};
  std::vector<std::string> holders{};  // Replica groups and other servers, sorted.
  std::string revision{};
  ORBITMQ_FIELDS(TableVariant, ORBITMQ_OPTIONAL(entries), ORBITMQ_OPTIONAL(holders),
                 ORBITMQ_REQUIRED(revision))
};

struct TableVariants {
  std::string token{};
  std::vector<TableVariant> variants{};  // The controllers' first. Empty if they have no such table.
  ORBITMQ_FIELDS(TableVariants, ORBITMQ_OPTIONAL(token), ORBITMQ_OPTIONAL(variants))
};

}  // namespace orbitmq::proto
