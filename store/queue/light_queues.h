// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "common/env/file_system.h"
#include "common/message/message_codec.h"
#include "common/message/names.h"

// Light message queues (LMQ) are additional queues that point to a record, alongside its topic's queue. The
// producer lists them in one property, and the store adds their offsets in another.
// Format: docs/internals/store-format/indexes.md "Light message queues".
// Threads: any.
namespace orbitmq::store {

// Whether `name` is valid for a light queue or for a group that reads light queues. MQTT front ends use
// characters that are illegal in topics, so any valid directory name with the LMQ prefix is accepted.
bool IsValidLmqName(std::string_view name);

// A lite queue takes only the records of its parent, whose rights and tombstones apply to it.
bool MayEnterLightQueue(std::string_view topic, std::string_view queue);

// Whether a message of `topic` is a retry or dead letter, or becomes one after its delay. It enters none of
// the light queues that it lists, because its original has.
bool IsRetryOrDeadLetter(std::string_view topic, std::string_view properties);

// The light queues listed in the properties. kInvalidArgument if a name is invalid or repeated.
Result<std::vector<std::string_view>> LightQueuesOf(std::string_view properties);

// How many more light queues fit on a disk. They run out of inodes long before they fill it, and then stop
// the dispatch of all topics.
int64_t LightQueuesThatFit(const DiskSpace& space);

struct LightQueuePosition {
  std::string_view queue;
  QueueOffset offset;
};
// A stored record's positions in its light queues. The names are views into the record.
std::vector<LightQueuePosition> LightQueuePositionsOf(const MessageView& record);

// The offset of a stored record in this queue, which may be a light one; nullopt if it names no such queue.
std::optional<QueueOffset> FirstOffsetIn(const MessageView& record, std::string_view topic, QueueId id);

}  // namespace orbitmq::store
