// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "broker/message/put_message.h"
#include "broker/metadata/consumer_offsets.h"
#include "common/base/ids.h"
#include "common/message/message_codec.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

// Validates log offsets supplied by clients (decision 0119). Such an offset cannot be trusted: it may point
// into another user's message, or into a body that is crafted to look like a record, or it may predate a
// failover that truncated the log and reused the offset. A handler reads the record with RecordResolver and
// checks it against the rest of the request with MatchesId or MatchesTopic.
namespace orbitmq::broker {

// Reads records at untrusted positions. An instance caches the record boundaries that the dispatcher has not
// reached yet, so keep one on a hot path; a temporary is fine elsewhere.
//
// Threads: one executor that may block. `store` must outlive the object.
class RecordResolver final {
 public:
  explicit RecordResolver(store::MessageStore& store) : store_(store) {}

  struct Position {
    LogOffset at;
    // The remark of the response to every failure. It must be built from the request alone.
    std::string_view rejection;
    std::string_view group{};  // The consumer group that the request names, if any.
    BodyCheck body_check = BodyCheck::kTrust;
    bool known_boundary = false;  // The broker's own state shows that a record starts at `at`.
  };
  // Returns the record if one starts at the position and the sender of `request` has the right to its topic.
  // Otherwise audits the attempt, replies with SYSTEM_ERROR and returns nullopt. The response is the same
  // whatever the reason, because a forged record head can make any later bytes of the log part of a reason.
  std::optional<StoredMessage> ResolveOrReply(net::ServerRequest& request, const Position& position);

  // The topics in which to look for a message that is only archived. Each of their queues may cost a
  // download.
  struct Hint {
    std::string topic;  // As the request names it; may be empty.
    // Beyond that topic, an ordinary user's search is limited to the topics in which the group has offsets.
    const ConsumerOffsets* offsets = nullptr;
  };
  using Continuation = UniqueFunction<void(net::ServerRequest request, StoredMessage message)>;
  // Like ResolveOrReply, but also finds archived messages, for which `then` runs later on a store executor.
  // It must not block, nor use the request's fields.
  void Resolve(net::ServerRequest request, const Position& position, Hint hint, Continuation then);

 private:
  // Whether decoding at `at` would read only the bytes of one real record.
  bool MayDecode(LogOffset at);
  // Whether `record`, which was decoded from the log at its log_offset, was appended as a record.
  bool IsAtRecordBoundary(const MessageView& record);
  bool IsUndispatchedRecord(LogOffset at, LogOffset dispatched);

  store::MessageStore& store_;
  uint64_t generation_ = 0;              // Of the log that `record_starts_` describes.
  std::deque<LogOffset> record_starts_;  // Consecutive record boundaries.
};

// Whether `id` is the record's UNIQ_KEY or its offset message id.
bool HasId(const MessageView& record, std::string_view id);
// Like HasId, but also accepts a placeholder, which some clients send because Apache's broker ignores the id.
// An id is a placeholder if it is shorter than the ids that client libraries generate and its length differs
// from that of the record's UNIQ_KEY.
bool MatchesId(const MessageView& record, std::string_view id);

// Whether a client could have seen the record as a message of `topic`: it is stored in that topic, is
// awaiting delivery to it, or is a retry or dead letter from it. An empty topic or a light queue matches any
// record.
bool MatchesTopic(const MessageView& record, std::string_view topic);

// Whether the topic's records are delayed or half messages for other topics.
bool HoldsUndelivered(std::string_view topic);
// Why a client's lookup in `topic`, which may be empty, must not return the record; empty if it may. A record
// stays in the log after its topic was deleted or purged, or its reserve.time has passed. The broker's own
// reads, and requests about a message that a consumer already holds, do not ask.
std::string_view WhyHidden(const MessageView& record, std::string_view topic, store::MessageStore& store);

// The end of a Position::rejection.
inline constexpr std::string_view kNoRecordText = "no message starts there, or this user may not access it";

// The error text for a client when MatchesId or MatchesTopic fails.
inline constexpr std::string_view kPositionReusedText =
    "another message is stored at this position, which a failover may have reused";

}  // namespace orbitmq::broker
