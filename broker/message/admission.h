// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "broker/message/put_message.h"
#include "common/message/consume_failure.h"

// Decides whether properties from a client may enter the log. Threads: any.
//
// Invariants:
//   1. Every copy of a message within limits::kBinaryPropertiesBytesMax has room for all properties that
//      brokers and consumers add, and for a record CRC. A copy of a larger one omits those that do not fit.
//   2. Those additions never raise ProducerPropertiesBytes, so the retry of a message is admitted again.
//   3. Properties with a NUL byte always get a record CRC. Without one, recovery could not tell them from a
//      sector that a power loss has left unwritten.
namespace orbitmq::broker {

// The size of encoded `properties`, in bytes, as it counts towards limits::kProducerPropertiesBytesMax.
size_t ProducerPropertiesBytes(std::string_view properties);

// kInvalidArgument, with a text for the producer, if `properties` must not be stored by a broker that writes
// records with `crc`. Apache's broker checks only that they fit into the first record.
Status AdmitProperties(std::string_view properties, RecordCrc crc);
// The same for each message of a batch.
Status AdmitEntries(std::span<const BatchEntry> entries, RecordCrc crc);
// The same for a message that a client has sent to `sent_to`, after the put hooks. A retry or dead letter may
// exceed the limit, because Apache's broker or 0.1.0 may have admitted its original, and an ordered consumer
// cannot continue until it is stored. Its copies omit the properties that do not fit.
Status AdmitMessage(const PutMessage& message, std::string_view sent_to, RecordCrc crc);

// Replaces the failure that a retry or dead letter records; call it once `copy` has its retry count. A
// failure has no allowance, so it is recorded only if the message stays within
// limits::kBinaryPropertiesBytesMax.
void AdmitFailure(PutMessage& copy, const ConsumeFailure& failure);

}  // namespace orbitmq::broker
