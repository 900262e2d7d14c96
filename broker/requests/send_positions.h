// SPDX-License-Identifier: Apache-2.0
// Tells a producer where the messages of its send are. A duplicate is where its original is. Threads: any.
#pragma once

#include <string>

#include "broker/message/deduplicator.h"

namespace orbitmq::broker {

// The comma-separated offset ids of a send's records.
std::string OffsetIdsOf(const HostAddress& store_host, const store::LogOffsets& stored,
                        const Deduplicator::Originals& originals);

// The value of proto::SendMessageResponseHeader::orbitmq_positions, for a send whose new messages are in
// `queue_id` from `first` onwards. Empty unless the send has several records, including a duplicate.
std::string QueuePositionsOf(QueueId queue_id, QueueOffset first, const Deduplicator::Originals& originals);

}  // namespace orbitmq::broker
