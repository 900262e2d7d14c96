// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "broker/metadata/offset_table.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"

// Writes an OffsetTable in the form of Apache's config/consumerOffset.json. Threads: any.
namespace orbitmq::broker {

// Returns "topic@group".
std::string KeyText(std::string_view group, std::string_view topic);
// Adds the queue's pending reset and fence, if it has them.
void ExportReset(const std::string& key_text, const QueuePosition& queue,
                 proto::ConsumerOffsetSerializeWrapper& to);
// kPretty selects the form for the file.
std::string EncodeOffsets(const OffsetTable& table, const proto::DataVersion& version, proto::JsonStyle style,
                          bool with_fences);

}  // namespace orbitmq::broker
