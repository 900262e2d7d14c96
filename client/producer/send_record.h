// SPDX-License-Identifier: Apache-2.0
// The form in which sends wait in a producer (decision 0183). Threads: one at a time.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/message/outgoing_message.h"
#include "client/producer/async_budget.h"
#include "client/producer/ordered_keys.h"
#include "client/runtime/client_observer.h"

namespace orbitmq::client {

struct SendHistory;

// Runs a task on a thread that may call the application's queue selector.
using SelectorThread = std::function<void(Task)>;

// The call of a send's queue selector. The first three members are immutable.
struct Selection {
  QueueSelector selector;
  std::shared_ptr<const Message> message{};  // If null, it is rebuilt from the entry.
  SelectorThread thread{};                   // If empty, the callback thread.
  uint64_t route_version = 0;                // Of the route for which it was last asked.
  std::optional<Result<size_t>> index{};
};

// What only some sends need.
struct SendDetails {
  // Without an entry, the whole send. Otherwise only the body is set, and only if the entry lacks it.
  OutgoingMessage message;
  std::optional<MessageQueue> queue;  // SendOptions::queue, with the namespace.
  std::string lite_topic;
  std::shared_ptr<const SendHistory> history;  // Shared by the sends of a batch that has failed.
  std::unique_ptr<SendResult> stored;          // A result other than kOk, while another broker is tried.

  // If set, it is called on the loop instead of the callback, and the members for callbacks are unused.
  Completion<SendResult> done;
  Status error;  // An ordered send that was rejected at the call has no message, and fails in its turn.
  bool over_budget = false;  // No memory is reserved for this rejected send, so it must not wait.
  OrderedKeys::When blocks_key = OrderedKeys::When::kAlways;  // If it fails without storing anything.

  // For the callback.
  Bytes uncompressed_body;
  std::string idempotency_key;
  ResendToken resend_token;
  bool has_key_property = false;  // The application, not the producer, has set __SHARDINGKEY.
  ClientObserver::SendStates observed;
  OrderedKeys::Ticket ticket;  // Set when an ordered send has failed.
};

// With which brokers a send may share a request.
enum class Sharing : uint8_t {
  kNone,
  kAnyBroker,
  kMixedBatches,  // See proto::SendMessageRequestHeader::orbitmq_mixed.
  kOurBrokers,  // An ordinary batch, but only where the broker takes mixed ones and so stores it as singles.
};

// One send. It is moved several times and read on three cores, so its size is much of the cost of a send.
struct SendRecord {
  std::unique_ptr<SendDetails> details{};  // May be null.
  std::shared_ptr<Selection> selection{};  // May be null.
  OrderedKey* key = nullptr;               // Null unless the send is ordered.
  std::chrono::duration<int32_t, std::milli> timeout{0};
  std::optional<int32_t> key_hash{};  // Of the sharding key or the lite topic.
  uint32_t charged_bytes = 0;
  AsyncBudget::Share* share = nullptr;
  SendCallback callback{};
  Sharing sharing = Sharing::kNone;
  bool blocking = false;  // Its caller waits, so it is not paced.
  bool wait_store_ok = true;

  // Set by the accumulator.
  uint8_t id_bytes = 0;
  uint32_t bytes = 0;        // On the wire.
  std::string_view entry{};  // The message as a batch entry. Empty with Sharing::kNone.
  MonoTime admitted{};
  uint64_t serial = 0;  // From PendingSends, so it increases in call order.
  uint64_t turn = 0;    // The number of the send within `key`.

  SendDetails& Details() { return *(details ? details : details = std::make_unique<SendDetails>()); }
  const SendHistory* history() const { return details ? details->history.get() : nullptr; }
  bool has_callback() const { return !details || !details->done; }
  bool has_idempotency_key() const {
    return details && (details->message.has_idempotency_key || !details->idempotency_key.empty());
  }
  // Whether the send must not fail over to another queue.
  bool has_fixed_queue() const {
    return key_hash || selection || (details && details->queue) || has_idempotency_key();
  }
  BatchEntry Parts() const;
  std::string_view Id() const;
};

inline bool CanShareRequest(const SendRecord& a, const SendRecord& b) {
  return a.sharing != Sharing::kNone && b.sharing != Sharing::kNone && a.timeout == b.timeout &&
         a.wait_store_ok == b.wait_store_ok && a.blocking == b.blocking &&
         (a.key == nullptr) == (b.key == nullptr) && a.history() == b.history();
}

// The memory of some entries. An entry never moves within it.
using EntryBlock = std::shared_ptr<char[]>;

// Sends that have left their queue, and the memory of their entries.
struct RecordList {
  std::vector<SendRecord> records;
  std::vector<EntryBlock> blocks;
  size_t bytes = 0;
};

// Returns the body of a batch request. Its pieces refer to `sends`, and keep it alive.
BytesChain BatchBodyOf(const std::shared_ptr<const RecordList>& sends);

// A queue of sends that frees its memory as it drains.
class RecordQueue final {
 public:
  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  size_t bytes() const { return bytes_; }

  // The queue must not be empty. Move from front() before calling Pop, which invalidates the entry.
  SendRecord& front() { return chunks_.front().front(); }
  const SendRecord& front() const { return chunks_.front().records[chunks_.front().popped]; }
  const EntryBlock& front_block() const { return chunks_.front().block; }
  const SendRecord& back() const { return chunks_.back().records.back(); }
  void Pop();
  // Pops the first send without copying its entry.
  void PopInto(RecordList& list);
  template <class Visit>
  void ForEach(Visit visit) {
    for (Chunk& chunk : chunks_) {
      for (size_t i = chunk.popped; i < chunk.records.size(); ++i) visit(chunk.records[i]);
    }
  }

  // Looks only at the first sends, which together have at most `bytes_max`.
  template <class Predicate>
  bool AnyWithin(size_t bytes_max, Predicate matches) const {
    size_t bytes = 0;
    for (const Chunk& chunk : chunks_) {
      for (size_t i = chunk.popped; i < chunk.records.size(); ++i) {
        if ((bytes += chunk.records[i].bytes) > bytes_max) return false;
        if (matches(chunk.records[i])) return true;
      }
    }
    return false;
  }

  // Encodes `entry` as that of `send`. It leaves out a body that the details have.
  void Push(SendRecord&& send, const BatchEntry& entry);
  // These two copy the entries.
  void Push(SendRecord&& send) { Insert(chunks_.end(), std::move(send)); }
  // Puts back sends that were popped together, each ahead of all later ones.
  void Restore(std::vector<SendRecord>& sends);
  // Takes over all sends of `later`, with their memory.
  void Splice(RecordQueue& later);

 private:
  struct Chunk {
    EntryBlock block;
    size_t capacity = 0;
    size_t used = 0;
    std::vector<SendRecord> records{};
    size_t popped = 0;
    uint64_t serial_max = 0;
    SendRecord& front() { return records[popped]; }
  };
  using Position = std::list<Chunk>::iterator;

  // Returns the space for the send's entry.
  char* Allocate(Position before, SendRecord&& send, size_t entry_bytes);
  void Insert(Position before, SendRecord&& send);
  void AdaptTo(const Chunk& finished);

  std::list<Chunk> chunks_;
  size_t size_ = 0;
  size_t bytes_ = 0;
  size_t block_bytes_ = 0;  // Follows the load, so that a quiet queue holds little memory.
};

}  // namespace orbitmq::client
