// SPDX-License-Identifier: Apache-2.0
#include "broker/config/topic_rules.h"

#include <cstdint>
#include <utility>

#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"

namespace orbitmq::broker {

bool IsSystemTopicOf(const TopicHost& host, std::string_view topic) {
  return IsSystemTopic(topic) || topic == host.cluster || topic == host.broker_name ||
         topic == ReplyTopic(host.cluster);
}

Status CheckTopicConfig(const TopicHost& host, const proto::TopicConfig& config) {
  if (Status valid = CheckTopicName(config.topic_name); !valid.ok()) return valid;
  if (IsSystemTopicOf(host, config.topic_name)) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("The topic[", config.topic_name, "] is conflict with system topic."));
  }
  for (const auto& [name, count] :
       {std::pair<std::string_view, int32_t>("readQueueNums", config.read_queue_nums),
        {"writeQueueNums", config.write_queue_nums}}) {
    if (count < 0 || count > limits::kQueuesPerTopicMax) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat(name, " ", count, " is not in 0..", limits::kQueuesPerTopicMax));
    }
  }
  if (!perm::Valid(config.perm)) {
    return Status(StatusCode::kInvalidArgument, StrCat("perm ", config.perm, " is not in 0..7"));
  }
  return {};
}

}  // namespace orbitmq::broker
