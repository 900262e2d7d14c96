// SPDX-License-Identifier: Apache-2.0
// The form in which sends wait in a producer (decision 0183). Threads: one at a time.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/producer/async_budget.h"
#include "client/producer/ordered_keys.h"
#include "client/producer/sender.h"
#include "client/runtime/client_observer.h"

namespace orbitmq::client {

// A send that needs a request of its own.
struct SoloSend {
  Completion<SendResult> done;
  OutgoingMessage message{};
  SendTarget target{};
  Status
      error{};  // If set, an ordered send was rejected at the call. It has no message, and fails in its turn.
  bool blocking = false;     // Its caller waits, so it is not paced.
  bool over_budget = false;  // No memory is reserved for this rejected send, so it must not wait.
  OrderedKeys::When blocks_key = OrderedKeys::When::kAlways;  // If it fails without storing anything.
};

// What only some of the other sends need.
struct RecordExtras {
  std::optional<MessageQueue> queue;  // SendOptions::queue, with the namespace.
  std::string idempotency_key;
  ResendToken resend_token;
  ClientObserver::SendStates observed;
  OrderedKeys::Ticket ticket;  // Set when an ordered send has failed.
};

// One send. Unless it is `solo`, its message exists only as a batch entry, and is rebuilt if the send fails.
// It is moved three times and read on three cores, so its size is much of the cost of a send.
struct SendRecord {
  std::unique_ptr<SoloSend> solo{};
  OrderedKey* key = nullptr;  // Null unless the send is ordered.
  std::chrono::duration<int32_t, std::milli> timeout{0};
  std::optional<int32_t> key_hash{};

  // Unused if the send is `solo`.
  uint32_t charged_bytes = 0;
  AsyncBudget::Share* share = nullptr;
  SendCallback callback{};
  std::unique_ptr<RecordExtras> extras{};  // May be null.
  bool wait_store_ok = true;

  // Set by the accumulator.
  uint8_t id_bytes = 0;
  uint32_t entry_bytes = 0;
  size_t entry_begin = 0;  // In its RecordList.
  MonoTime admitted{};
  uint64_t serial = 0;  // From PendingSends, so it increases in call order.
  uint64_t turn = 0;    // The number of the send within `key`.

  bool has_idempotency_key() const {
    return solo ? solo->message.has_idempotency_key : extras && !extras->idempotency_key.empty();
  }
  RecordExtras& Extras() { return *(extras ? extras : extras = std::make_unique<RecordExtras>()); }
};

// Sends in call order. Their entries are consecutive, so together they are the body of a batch request.
struct RecordList {
  std::vector<SendRecord> records;
  std::string entries;

  void Append(SendRecord&& record, std::string_view entry);
  std::string_view EntryOf(const SendRecord& record) const {
    return std::string_view(entries).substr(record.entry_begin, record.entry_bytes);
  }
};

// Splits an entry that this process has encoded.
BatchEntry DecodeOwnEntry(std::string_view entry);
// The message id in the entry of a record that is not `solo`.
std::string_view IdOf(const SendRecord& record, std::string_view entry);

// A queue of sends in call order that frees its memory as it drains.
class RecordQueue final {
 public:
  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  size_t bytes() const { return bytes_; }  // Of the entries.

  // The queue must not be empty. Move from front() before calling Pop, which invalidates the entry.
  SendRecord& front() { return chunks_.front().front(); }
  const SendRecord& back() const { return chunks_.back().list.records.back(); }
  std::string_view front_entry() { return chunks_.front().list.EntryOf(front()); }
  void Pop();

  // `send` must be later than all others.
  void Push(SendRecord&& send, std::string_view entry);
  // Puts back sends, each in its place. `list` must not be empty.
  void Restore(RecordList list);

 private:
  struct Chunk {
    RecordList list;
    size_t popped = 0;
    SendRecord& front() { return list.records[popped]; }
  };

  std::list<Chunk> chunks_;
  size_t size_ = 0;
  size_t bytes_ = 0;
};

}  // namespace orbitmq::client
