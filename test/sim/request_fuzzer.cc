// SPDX-License-Identifier: Apache-2.0
#include "test/sim/request_fuzzer.h"

#include <algorithm>
#include <cstdint>
#include <iterator>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq::sim {
namespace {

using proto::RequestCode;

// The topic that rogue clients write to. It has no consumers.
constexpr char kOwnTopic[] = "strange";

// Omitted because their purpose is to change state that other clients observe. Access control decides who may
// send them, and has separate tests.
constexpr int32_t kOmitted[] = {
    // Create, change or delete topics and groups.
    RequestCode::kUpdateAndCreateTopic,
    RequestCode::kUpdateAndCreateTopicList,
    RequestCode::kDeleteTopicInBroker,
    RequestCode::kPurgeTopic,
    RequestCode::kCleanUnusedTopic,
    RequestCode::kUpdateAndCreateSubscriptiongroup,
    RequestCode::kUpdateAndCreateSubscriptiongroupList,
    RequestCode::kDeleteSubscriptiongroup,
    RequestCode::kUpdateAndGetGroupForbidden,
    RequestCode::kSetMessageRequestMode,
    // Move consumer offsets.
    RequestCode::kInvokeBrokerToResetOffset,
    RequestCode::kCloneGroupOffset,
    // Delete messages early.
    RequestCode::kDeleteExpiredCommitlog,
    RequestCode::kCleanExpiredConsumequeue,
    // Change a server's configuration or role.
    RequestCode::kUpdateBrokerConfig,
    RequestCode::kUpdateNamesrvConfig,
    RequestCode::kPutKvConfig,
    RequestCode::kDeleteKvConfig,
    // Change the routes.
    RequestCode::kRegisterBroker,
    RequestCode::kUnregisterBroker,
    RequestCode::kBrokerHeartbeat,
    RequestCode::kWipeWritePermOfBroker,
    RequestCode::kAddWritePermOfBroker,
    RequestCode::kDeleteTopicInNamesrv,
    RequestCode::kRegisterTopicInNamesrv,
};

// These store a message. They must not target other clients' topics, or consumers would receive messages that
// the workload never sent.
constexpr int32_t kWriting[] = {
    RequestCode::kSendMessage,
    RequestCode::kSendMessageV2,
    RequestCode::kSendBatchMessage,
    RequestCode::kConsumerSendMsgBack,
};

constexpr int32_t kCodes[] = {
#define ORBITMQ_REQUEST_CODE(name, value) value,
#include "remoting/protocol/codes.def"
};

template <size_t kCount>
bool IsOneOf(const int32_t (&codes)[kCount], int32_t code) {
  return std::find(std::begin(codes), std::end(codes), code) != std::end(codes);
}

// Header fields of all request types, grouped by meaning. Single letters are fields of SEND_MESSAGE_V2.
constexpr const char* kTopicFields[] = {"topic", "b", "originTopic"};
constexpr const char* kGroupFields[] = {"group", "consumerGroup", "producerGroup", "a"};
constexpr const char* kNumberFields[] = {"queueId",
                                         "queueOffset",
                                         "commitOffset",
                                         "maxMsgNums",
                                         "sysFlag",
                                         "suspendTimeoutMillis",
                                         "offset",
                                         "timestamp",
                                         "maxNum",
                                         "beginTimestamp",
                                         "flag",
                                         "endTimestamp",
                                         "bornTimestamp",
                                         "reconsumeTimes",
                                         "delayLevel",
                                         "index",
                                         "count",
                                         "defaultTopicQueueNums",
                                         "d",
                                         "e",
                                         "f",
                                         "g",
                                         "h",
                                         "j"};
constexpr const char* kTextFields[] = {
    "key",      "clientID",   "msgId",       "subscription", "expressionType", "properties", "statsName",
    "statsKey", "brokerName", "clusterName", "brokerAddr",   "namespace",      "cluster",    "i",
    "k",        "m",          "boundaryType"};

}  // namespace

proto::Command RequestFuzzer::Next() {
  const uint64_t draw = random_.Below(10);
  proto::Command command = draw == 0 ? Heartbeat() : draw == 1 ? MasterClaim() : RandomRequest();
  if (random_.Chance(1, 5)) command.flag = proto::kFlagOneway;
  if (random_.Chance(1, 20)) command.flag = static_cast<int32_t>(random_.Below(256));
  command.language = static_cast<proto::Language>(random_.Below(20));
  command.version = static_cast<int32_t>(random_.Next());
  command.opaque = static_cast<int32_t>(random_.Next());
  return command;
}

proto::Command RequestFuzzer::RandomRequest() {
  proto::Command command;
  do {
    command.code = random_.Chance(1, 10) ? static_cast<int32_t>(random_.Below(1000))
                                         : kCodes[random_.Below(std::size(kCodes))];
  } while (IsOneOf(kOmitted, command.code));
  const bool writes = IsOneOf(kWriting, command.code);
  const uint64_t share = random_.Below(5);  // In quarters. With all fields set, many requests are valid.
  const auto set = [&](const auto& fields, auto value) {
    for (const char* field : fields) {
      if (random_.Below(4) < share) command.ext.Set(field, value());
    }
  };
  set(kTopicFields, [&] { return Topic(writes); });
  set(kGroupFields, [this] { return Group(); });
  set(kNumberFields, [this] { return Number(); });
  set(kTextFields, [this] { return Text(); });
  // Auto-creation of a topic requires a default topic.
  if (random_.Chance(1, 2)) command.ext.Set(random_.Chance(1, 2) ? "defaultTopic" : "c", "TBW102");
  if (random_.Chance(1, 2)) command.body.emplace_back(Text());
  return command;
}

// A heartbeat such as a buggy or third-party client might send.
proto::Command RequestFuzzer::Heartbeat() {
  proto::HeartbeatData data;
  data.client_id = Text();
  data.heartbeat_fingerprint = static_cast<int32_t>(random_.Below(3));
  data.without_sub = random_.Chance(1, 3);
  for (uint64_t i = random_.Below(4); i > 0; --i) {
    proto::ConsumerData& consumer = data.consumer_data_set.emplace_back();
    consumer.group_name = Group();
    consumer.message_model = static_cast<proto::MessageModel>(random_.Below(2));
    for (uint64_t j = random_.Below(4); j > 0; --j) {
      SubscriptionData& subscription = consumer.subscription_data_set.emplace_back();
      subscription.topic = Topic(false);
      subscription.sub_string = Text();
      if (random_.Chance(1, 2)) subscription.expression_type = Text();
      subscription.tags_set.insert(Text());
    }
  }
  if (random_.Chance(1, 2)) data.producer_data_set.push_back({Group()});
  proto::Command command;
  command.code = RequestCode::kHeartBeat;
  command.body.emplace_back(proto::EncodeBody(data));
  return command;
}

proto::Command RequestFuzzer::MasterClaim() {
  proto::GetBrokerHaStatusRequestHeader header;
  header.requester_address =
      random_.Chance(1, 5) ? Text() : names_.masters[random_.Below(names_.masters.size())];
  header.requester_leads_since = random_.Chance(1, 2) ? 1 : static_cast<int64_t>(random_.Next() >> 1);
  return proto::MakeRequest(RequestCode::kGetBrokerHaStatus, header);
}

std::string RequestFuzzer::Topic(bool writes) {
  switch (random_.Below(10)) {
    case 0:
      return Text();
    case 1:
      return "SCHEDULE_TOPIC_XXXX";  // A system topic.
    default:
      return writes ? std::string(kOwnTopic) : names_.topics[random_.Below(names_.topics.size())];
  }
}

std::string RequestFuzzer::Group() { return random_.Chance(1, 10) ? Text() : std::string(kRogueGroup); }

std::string RequestFuzzer::Number() {
  static constexpr const char* kOdd[] = {"-1",          "2147483647",           "2147483648",
                                         "-2147483648", "9223372036854775807",  "-9223372036854775808",
                                         "1e3",         "18446744073709551616", "0x10"};
  if (random_.Chance(1, 8)) return kOdd[random_.Below(std::size(kOdd))];
  return StrCat(random_.Below(random_.Chance(1, 2) ? 3 : 100'000));
}

std::string RequestFuzzer::Text() {
  switch (random_.Below(9)) {
    case 0:
      return "";
    case 1:
      return "{}";
    case 2:
      return R"({"consumerGroup":"strangers","clientId":"x","mqSet":[{"topic":"strange","queueId":-7}]})";
    case 3:
      return std::string(random_.Below(3000), '[');
    case 4:
      return "DELAY\x01"
             "2\x02"
             "KEYS\x01"
             "a b\x02";
    case 5:
      return std::string(200 + random_.Below(3000), 'l');
    case 6: {
      std::string bytes(1 + random_.Below(60), '\0');
      // Avoid zero bytes, which store_image.cc interprets as a lost sector.
      for (char& byte : bytes) byte = static_cast<char>(1 + random_.Below(255));
      return bytes;
    }
    case 7:
      return "true";
    default:
      return StrCat("stranger-", random_.Below(5));
  }
}

}  // namespace orbitmq::sim
