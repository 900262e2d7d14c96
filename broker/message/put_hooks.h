// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "broker/config/broker_options.h"
#include "broker/message/put_message.h"
#include "common/base/clock.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::broker {

// Why a message was rejected. The code and remark are returned to the producer.
struct PutRejection {
  int32_t code = 0;
  std::string remark;
};

// What hooks need besides the message.
struct PutContext {
  const SnapshotCell<BrokerOptions>& options;
  const Clock& clock;
  int32_t delay_level_max = 18;
};
PutContext PutContextOf(const SnapshotCell<BrokerOptions>& options, const Clock& clock);

// Inspects a message before it is stored, and may modify or reject it. The hooks of a list run in order for
// every message until one rejects it, even if an earlier hook has moved the message to another topic. To add
// a hook, add it to the lists below. Most messages are unaffected by any hook, so check the precomputed
// message.system first.
using PutHook = std::optional<PutRejection> (*)(PutMessage& message, const PutContext& context);

// If TRAN_MSG=true, moves the message to the half topic until its producer commits it, and saves its
// destination in REAL_TOPIC and REAL_QID. Any delay starts at the commit.
std::optional<PutRejection> RouteTransaction(PutMessage& message, const PutContext& context);
std::optional<PutRejection> RejectTransaction(PutMessage& message, const PutContext& context);
std::optional<PutRejection> RejectInnerBatch(PutMessage& message, const PutContext& context);
// Rejects invalid names in INNER_MULTI_DISPATCH, and sends directly to a light message queue.
std::optional<PutRejection> RejectBadLightQueues(PutMessage& message, const PutContext& context);
// Rejects a delivery time that is malformed or too far in the future. A delay level takes precedence over a
// delivery time, which is then removed.
std::optional<PutRejection> RejectBadTimer(PutMessage& message, const PutContext& context);
// Moves a message with a future delivery time to the timer queue.
std::optional<PutRejection> RouteTimer(PutMessage& message, const PutContext& context);
std::optional<PutRejection> RejectTimer(PutMessage& message, const PutContext& context);
// Rejects a non-numeric DELAY rather than delivering the message immediately.
std::optional<PutRejection> RejectBadDelayLevel(PutMessage& message, const PutContext& context);
// If DELAY=n, moves the message to queue n-1 of the schedule topic and saves its destination in REAL_TOPIC
// and REAL_QID.
std::optional<PutRejection> RouteDelayed(PutMessage& message, const PutContext& context);
// The properties of a batch itself are not stored, so its messages would enter no lite topic.
std::optional<PutRejection> RejectLiteBatch(PutMessage& message, const PutContext& context);
// The first is for a batch as a whole, the second for each message in it.
std::optional<PutRejection> RejectDelayedBatch(PutMessage& message, const PutContext& context);
std::optional<PutRejection> RejectDelayedEntry(PutMessage& message, const PutContext& context);

// A priority overrides the producer's choice of queue, on a topic of any type. Transactional, delayed and
// FIFO messages lose their priority instead. Both rules are Apache's (test/interop/suite_priority.py).
void ApplyPriority(PutMessage& message, const proto::TopicConfig& topic);
// Makes the lite queue that __LITE_TOPIC names the message's only light queue. It needs the topic, and
// runs before the hooks.
std::optional<PutRejection> RouteLiteTopic(PutMessage& message, const proto::TopicConfig& topic,
                                           const PutContext& context);

// For a message that a client sends.
inline constexpr PutHook kSendHooks[] = {RejectBadLightQueues, RouteTransaction,    RejectInnerBatch,
                                         RejectBadTimer,       RejectBadDelayLevel, RouteTimer,
                                         RouteDelayed};
// For a batch, and then for each of its messages. The entire batch goes to one queue, so these hooks reject
// any property that would route a single message elsewhere. They must not modify the message.
inline constexpr PutHook kBatchHooks[] = {RejectTransaction,   RejectInnerBatch,   RejectTimer,
                                          RejectBadDelayLevel, RejectDelayedBatch, RejectLiteBatch};
inline constexpr PutHook kBatchEntryHooks[] = {RejectDelayedEntry, RejectTransaction,   RejectInnerBatch,
                                               RejectTimer,        RejectBadDelayLevel, RejectBadLightQueues};
// Whether a message has a property that kBatchEntryHooks read. All other messages of a batch would get the
// same result, so the hooks see only the first of them.
constexpr bool NeedsOwnCheck(const SystemProperties& system) {
  return system.delay_level != 0 || system.timer || system.prepared || system.inner_batch ||
         system.light_queues || system.lite_topic;
}
// For a message that a consumer sends back. The broker has already accepted it once, so no hook rejects it.
inline constexpr PutHook kSendBackHooks[] = {RouteDelayed};
// For the copy of a half message that its producer has committed.
inline constexpr PutHook kCommitHooks[] = {RouteTimer, RouteDelayed};

std::optional<PutRejection> RunPutHooks(std::span<const PutHook> hooks, PutMessage& message,
                                        const PutContext& context);

}  // namespace orbitmq::broker
