// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <set>
#include <string>

#include "common/env/file_system.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::proto {

// Whether the topic has the attribute queue.type=BatchCQ.
bool IsBatchTopic(const TopicConfig& topic);

// Returns the batch topics listed in the topics.json at `path`, for callers that build the store's
// consume queues from its log. Read-only, so no lock is needed. Returns an empty set if neither the file nor
// its .bak is readable; that error is reported when the topic table is loaded.
std::set<std::string, std::less<>> ReadBatchTopics(FileSystem& files, const std::string& path);

}  // namespace orbitmq::proto
