// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/limits/shared_limit.h"
#include "common/message/message_codec.h"

namespace orbitmq::broker {

// The body of an op message: the transactions that ended and need no more checks, and those for which a check
// was counted. Format: docs/internals/store-format/transactions.md.
struct OpMessageBody {
  std::vector<int64_t> ended;    // Queue offsets in the half topic.
  std::vector<int64_t> checked;  // One element per check.
};
std::string EncodeOpBody(const OpMessageBody& op_body);
// Ignores non-numeric elements, as Apache's broker does.
OpMessageBody DecodeOpBody(std::string_view body);

// What an op message says about an end beyond the offset, in a key that the key index finds. Format: the same
// page.
enum class EndMark : uint8_t {
  kNone,
  kRevocable,  // A transaction check rolled it back, so a commit still wins.
  kFinal,      // It has ended again since, and is no longer revocable.
};
// `mark` must not be kNone.
std::string EncodeEndMark(EndMark mark, int64_t offset);

// The queue offsets from which recovery must scan the half topic and the op topic to find open transactions.
struct TransactionScanStart {
  int64_t half = 0;  // The first half message that is not marked as ended.
  int64_t op = 0;    // The first op message that refers to that half message or a later one.
  friend bool operator==(const TransactionScanStart&, const TransactionScanStart&) = default;
};
std::string EncodeScanStart(const TransactionScanStart& scan_start);
std::optional<TransactionScanStart> DecodeScanStart(std::string_view text);

// What a half message that was copied forward keeps of its predecessor. Format: the same page.
struct MovedHalf {
  int64_t from = 0;  // The predecessor's queue offset.
  WallTime stored;   // Of the first half message.
  int32_t check_count = 0;
};
std::string EncodeMovedHalf(const MovedHalf& moved);
std::optional<MovedHalf> DecodeMovedHalf(std::string_view text);

// State shared by all open transactions with the same producer group, topic and user.
struct TransactionContext {
  std::string group;         // The producer group.
  std::string topic;         // The destination of the message once it is committed.
  std::string user;          // Empty without access control.
  MonoTime next_check_at{};  // The earliest time for the next check to this group.
};

// Apache's default for transactionCheckMax.
inline constexpr int32_t kUsualCheckCount = 15;

// The outcome of the last transaction check.
enum class CheckOutcome : uint8_t {
  kNone,        // No check was sent, or no response has arrived.
  kUnknown,     // The producer does not know the outcome yet.
  kNoProducer,  // No producer of the group is connected.
};
std::string_view NameOf(CheckOutcome outcome);

// Returns a hash that is equal for a half message, its send retries and its copies. UNIQ_KEY alone is not
// enough, because the Java producer keeps it when an application modifies and resends a message. `topic` is
// used if there is no REAL_TOPIC property.
uint64_t TransactionKeyOf(std::string_view topic, std::string_view properties, uint32_t body_crc);

// A half message that its producer has neither committed nor rolled back.
struct OpenTransaction {
  int64_t offset = 0;  // The queue offset in the half topic.
  LogOffset log_offset;
  WallTime stored;
  uint64_t key = 0;  // See TransactionKeyOf.
  int32_t immunity_seconds =
      0;  // Seconds before the first check, as requested by the producer; 0 for the default.
  std::shared_ptr<TransactionContext> context{};
  HostAddress producer{};                  // The connection that sent the half message.
  SharedLimit::Reservation reservation{};  // Against Limit::kOpenTransactions, in the producer's name.
  int32_t check_count = 0;                 // The checks that were counted, plus a pending one.
  // How often this master has asked producers that may have no checker. These checks do not count.
  int32_t probe_count = 0;
  // A check counts only if the replicas have the log up to this offset at the end of its interval.
  LogOffset check_counts_from{};
  CheckOutcome last_check = CheckOutcome::kNone;
  // Replaces an earlier half message that was resumed, copied forward, or checked by an Apache broker.
  bool reappended = false;
  int64_t moved_from = -1;  // See MovedHalf.
  // Recovered from the log, or an append failed: the log may already hold its copy.
  bool maybe_committed = false;
  // Open again in memory after a revocable end. The log still shows it as ended, so no successor checks it.
  bool revived = false;
  bool committed = false;         // The producer has committed it, but its copy is not stored yet.
  bool segment_expiring = false;  // Its segment is about to be deleted.
  bool holds_segment = false;     // That deletion waits for its copy or outcome, and does not discard it.
  bool released = false;          // An operator wants it discarded.
  bool check_pending = false;     // A check was sent, and its interval has not ended.
  bool check_scheduled = false;   // It has reserved a time slot for a check to its group.
  MonoTime due{};                 // When it next needs processing; kNever while it waits for the log.
};

// A broker's open transactions, and the ends and checks that no op message has recorded yet. Memory use and
// the cost of each operation depend on the number of open transactions, not on the number that have ended.
//
// Threads: one executor.
// Invariant: scan_start() never passes a half message that is not marked as ended in the log.
class OpenTransactions final {
 public:
  // Clears all state. The caller then adds half messages and op messages from `scan_start` on.
  void Reset(const TransactionScanStart& scan_start);

  OpenTransaction* Find(int64_t offset);
  // Builds an OpenTransaction from the record of a half message, without adding it.
  OpenTransaction FromRecord(int64_t offset, LogOffset log_offset, WallTime stored,
                             std::string_view properties, uint32_t body_crc);
  // The offset must not be open already, and all lower offsets must have been added or skipped.
  OpenTransaction& Add(OpenTransaction half) {
    Skip(half.offset);
    return AddOutOfOrder(std::move(half));
  }
  // Like Add, but lower offsets may still be unknown. Call Skip for this offset once they are known.
  OpenTransaction& AddOutOfOrder(OpenTransaction half);
  // Advances past a half message that has already ended or was added early.
  void Skip(int64_t offset) { half_next_ = std::max(half_next_, offset + 1); }
  void Schedule(OpenTransaction& half, MonoTime until);
  // The transaction that has been due the longest, or null if none is due.
  OpenTransaction* FirstDue(MonoTime now);
  std::optional<MonoTime> next_due() const;
  void RecordCheck(OpenTransaction& half);
  // Removes the transaction and marks it as ended in the next op message.
  void End(int64_t offset, EndMark mark = EndMark::kNone);
  // Removes the transaction without marking it.
  void RemoveWithoutOp(int64_t offset);

  // Returns the body of the next op message. Empty if there is nothing to record, or if the previous result
  // has not been followed by OnOpStored or OnOpFailed.
  std::string TakeOpBody();
  // The KEYS of that op message, which are usually empty.
  std::string OpKeys() const;
  // Call before OnOpStored. Drops the marks that the key index has, and notes where those in flight end.
  void OnMarksStored(LogOffset op_end, LogOffset dispatched);
  // The transaction's newest mark, or kNone if the key index has all its marks.
  EndMark RecentMark(int64_t offset) const;
  // Records that the result of TakeOpBody was stored in the op message at this queue offset.
  void OnOpStored(int64_t op_offset);
  void OnOpFailed();
  bool op_in_flight() const { return op_in_flight_.has_value(); }
  // Whether the transaction has ended but its op message is not in the log yet.
  bool AwaitsOpMessage(int64_t offset) const;
  // Adds an op message that was read from the log.
  void AddOp(int64_t op_offset, const OpMessageBody& op_body);
  // Treats the in-flight op message as stored, so the result can be written into that message.
  TransactionScanStart scan_start() const;
  // The number of half messages and op messages from scan_start() on.
  int64_t ScanLength() const;

  const std::map<int64_t, OpenTransaction>& all() const { return open_; }
  // The offset after the last half message that was added in order or skipped.
  int64_t next() const { return half_next_; }

  // Duplicates are open half messages with the same key. They result from a send retry or from an application
  // that reuses a message, and the broker cannot distinguish the two cases.

  // The offsets of the duplicates of `half`, ascending. Takes time linear in their number.
  std::vector<int64_t> Duplicates(const OpenTransaction& half) const;
  // The oldest duplicate of `half`, or null if there is none.
  OpenTransaction* OldestDuplicate(const OpenTransaction& half);
  // The offsets of the `reappended` half messages among the newest few with this key.
  std::vector<int64_t> ReappendedWithKey(uint64_t key) const;
  // Records that a copy of `half` is being appended, until it is removed or ClearAppending is called.
  // Requires that no duplicate is being appended.
  void SetAppending(const OpenTransaction& half) { by_key_.at(half.key).appending = half.offset; }
  void ClearAppending(const OpenTransaction& half) { by_key_.at(half.key).appending.reset(); }
  // Returns whichever of `half` and its duplicates is being appended, or null.
  OpenTransaction* FindAppending(const OpenTransaction& half);

 private:
  // Consecutive op messages, tracked as one entry to save memory.
  struct OpRange {
    int64_t first = 0;     // The offset of the first op message.
    int64_t half_max = 0;  // The highest half message offset that they refer to.
  };
  struct SameKey {
    std::set<int64_t> offsets;  // Never empty.
    std::optional<int64_t> appending;
  };
  struct UnindexedMark {
    EndMark mark = EndMark::kNone;
    std::optional<LogOffset> op_end{};  // Set once its op message is in the log.
  };
  void TrimOpRanges();

  // Topic, group and user.
  using ContextKey = std::array<std::string_view, 3>;  // Points into the map's value.
  std::map<ContextKey, std::shared_ptr<TransactionContext>> contexts_;
  std::map<int64_t, OpenTransaction> open_;
  std::set<std::pair<MonoTime, int64_t>> due_;  // Excludes transactions that are waiting for the log.
  std::unordered_map<uint64_t, SameKey> by_key_;
  std::set<int64_t> ended_;  // Not marked yet.
  std::vector<int64_t> checked_;
  std::optional<OpMessageBody> op_in_flight_;
  std::map<int64_t, UnindexedMark> marks_;
  std::deque<OpRange> ops_;
  int64_t trimmed_below_ = 0;  // `ops_` lacks the op messages of the half messages below this offset.
  int64_t half_next_ = 0;      // See next().
  int64_t op_next_ = 0;        // The offset after the last op message.
};

// Recently committed transactions. A send is acknowledged before its message is dispatched, so a commit can
// overtake a duplicate of its half message, which must not be delivered too.
//
// Threads: one executor.
class RecentCommits final {
 public:
  // `log_end` must not decrease between calls.
  void Add(uint64_t key, LogOffset log_end);
  // Whether a duplicate was committed after this half message was already in the log.
  bool Covers(const OpenTransaction& half) const;
  // Drops old entries. Covers must not be called again for a half message below `dispatched`.
  void ForgetBelow(LogOffset dispatched);

 private:
  std::unordered_map<uint64_t, LogOffset> by_key_;    // The log end at the last commit.
  std::deque<std::pair<LogOffset, uint64_t>> order_;  // Log end and key.
};

}  // namespace orbitmq::broker
