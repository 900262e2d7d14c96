// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "remoting/rpc/request_kind.h"

namespace orbitmq::broker {

// Extract the topics and groups from requests that carry them in the body rather than the header. Used by the
// rows of handler_table.cc. Each returns an error if the body cannot be decoded. Pure functions.
Result<net::Subjects> SubjectsOfHeartbeat(std::string_view body);  // HEART_BEAT (consumers only).
Result<net::Subjects> SubjectsOfBatchAck(std::string_view body);
Result<net::Subjects> SubjectsOfLiteSubscriptions(std::string_view body);
Result<net::Subjects> SubjectsOfLock(std::string_view body);         // LOCK_BATCH_MQ, UNLOCK_BATCH_MQ.
Result<net::Subjects> SubjectsOfClientCheck(std::string_view body);  // CHECK_CLIENT_CONFIG.
Result<net::Subjects> SubjectsOfAssignment(std::string_view body);   // QUERY_ASSIGNMENT.
Result<net::Subjects> SubjectsOfRequestMode(std::string_view body);  // SET_MESSAGE_REQUEST_MODE.
Result<net::Subjects> SubjectsOfTopicList(std::string_view body);    // UPDATE_AND_CREATE_TOPIC_LIST.
Result<net::Subjects> SubjectsOfGroupConfig(std::string_view body);  // UPDATE_AND_CREATE_SUBSCRIPTIONGROUP.
// UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST.
Result<net::Subjects> SubjectsOfGroupConfigs(std::string_view body);

}  // namespace orbitmq::broker
