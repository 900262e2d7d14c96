// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

#include "broker/elected_durability/metadata_log.h"
#include "broker/elected_durability/offset_journal.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The condition that a request must meet in controller mode before it gets a success response. Each row of
// the handler table specifies one.
enum class AckRule : uint8_t {
  kReadOnly,  // The request changes nothing.
  // The request changes only unreplicated state (heartbeats, queue locks, this broker's configuration and
  // files, role notifications), or its change is documented as best effort.
  kExempt,
  // The handler replies from the completion of its own append. If it replies without appending, AckGate
  // detects that no record has been replicated since the request arrived, and writes a barrier.
  kOwnRecord,
  kBarrier,  // The reply waits for a barrier that follows all of the handler's changes.
  // Like kBarrier, but a barrier also precedes the handler, so that a deposed master changes nothing.
  kFenced,
};
constexpr bool IsGated(AckRule rule) { return rule != AckRule::kReadOnly && rule != AckRule::kExempt; }

// The response for a change that was applied locally but may not have been replicated: SYSTEM_ERROR, which
// Apache's clients retry and the OrbitMQ SDK reports with Persisted::kMaybe.
net::Response NotReplicatedResponse(const Status& why);

// Delays an elected master's success responses until the in-sync replicas have the change (decision 0111). A
// barrier is a record that follows all earlier table changes, offsets and appends. Its replication also
// proves that this broker was still the master.
//
// Threads: any.
class AckGate final : public net::ReplyGate {
 public:
  AckGate(store::MessageStore& store, MetadataLog& metadata, OffsetJournal& offsets)
      : store_(store), metadata_(metadata), offsets_(offsets) {}

  // Applies `rule` to the response and passes the request to `handler`: inline, or later on `worker` for
  // kFenced. If the leading barrier fails, rejects the request instead.
  void Admit(net::ServerRequest request, AckRule rule, Executor& worker, net::RequestHandler handler);
  // Calls `done` on any thread. Errors: too few replicas are in sync, replication timed out, the log rejects
  // records, or this broker is not the master.
  void Barrier(Completion<Done> done);

  bool MayReplyNow(int64_t log_offset) const override {
    return store_.replication().replicated().value > log_offset;
  }
  void HoldReply(Release release) override;

 private:
  store::MessageStore& store_;
  MetadataLog& metadata_;
  OffsetJournal& offsets_;
};

}  // namespace orbitmq::broker
