// SPDX-License-Identifier: Apache-2.0
#include "broker/elected_durability/durable_state.h"

#include "common/message/names.h"

namespace orbitmq::broker {

DurableState::DurableState(const Dependencies& deps)
    : journal({deps.env, deps.loop, deps.options, deps.identity, deps.offsets, deps.store}),
      metadata({deps.env, deps.loop, deps.worker, deps.options, deps.identity, deps.store, deps.tables,
                deps.format_level}),
      topic_commands({deps.env, deps.loop, deps.options, deps.identity, deps.store}),
      ack_gate(deps.store, metadata, journal) {}

void DurableState::Arrived(const store::Arrival& arrival) {
  if (arrival.queue.topic != names::kMetadataTopic) return;
  if (arrival.queue.queue_id == store::kTopicCommandQueue) return topic_commands.Arrived();
  metadata.Arrived();
}

void DurableState::EndWriting() {
  topic_commands.End();
  metadata.End();
  journal.End();
}

}  // namespace orbitmq::broker
