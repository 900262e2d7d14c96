// SPDX-License-Identifier: Apache-2.0
#pragma once

namespace rocketmq {

// The kinds of consumer: pull and push.
enum ConsumeType { CONSUME_ACTIVELY, CONSUME_PASSIVELY };

// Where a consumer starts in a queue for which it has no saved offset. With CLUSTERING, brokers make a new
// group read a queue from the beginning if its first message is less than a day old.
enum ConsumeFromWhere {
  CONSUME_FROM_LAST_OFFSET,  // At the end. As in the Java client, the next three mean the same.
  CONSUME_FROM_LAST_OFFSET_AND_FROM_MIN_WHEN_BOOT_FIRST,
  CONSUME_FROM_MIN_OFFSET,
  CONSUME_FROM_MAX_OFFSET,
  CONSUME_FROM_FIRST_OFFSET,  // At the oldest message.
  CONSUME_FROM_TIMESTAMP      // 30 minutes before the start, as in the Java client.
};

// How the members of a consumer group divide messages.
enum MessageModel {
  BROADCASTING,  // Every member receives every message, and saves its offsets under ~/.rocketmq_offsets.
  CLUSTERING     // Each message goes to one member, and brokers save the offsets.
};

}  // namespace rocketmq
