// SPDX-License-Identifier: Apache-2.0
#include "orbitmq/test_message.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/message/received_rep.h"
#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "common/message/priority.h"

namespace orbitmq {
namespace {

// A representation together with the memory that its views point into.
struct TestMessageStorage {
  TestMessageOptions options;
  std::string properties;
  client::ReceivedRep rep{MessageView()};
};

std::string TestMessageField(std::string_view field) { return StrCat("TestMessageOptions::", field); }

// It has the length and the alphabet of a producer's id.
std::string NextTestMessageId() {
  constexpr size_t kDigits = 32;
  static std::atomic<uint64_t> count{0};
  const std::string number = StrCat(++count);
  return std::string(kDigits - number.size(), '0') + number;
}

Status CheckTestMessageNumbers(const TestMessageOptions& options) {
  const std::pair<std::string_view, int64_t> numbers[] = {{"priority", options.priority.value_or(0)},
                                                          {"queue.queue_id", options.queue.queue_id},
                                                          {"queue_offset", options.queue_offset},
                                                          {"log_offset", options.log_offset},
                                                          {"reconsume_times", options.reconsume_times}};
  for (const auto& [field, value] : numbers) {
    if (value >= 0) continue;
    return {StatusCode::kInvalidArgument,
            StrCat(TestMessageField(field), " is ", value, "; it must be 0 or more")};
  }
  return {};
}

Result<std::string> EncodeTestProperties(const TestMessageOptions& options) {
  for (const auto& [name, value] : options.properties) {
    if (Status s = CheckProperty(name, value); !s.ok()) return s.Annotate(TestMessageField("properties"));
  }
  for (const std::string& key : options.keys) {
    if (!key.empty() && key.find(property::kKeySeparator) == std::string::npos) continue;
    return Status(StatusCode::kInvalidArgument,
                  StrCat(TestMessageField("keys"), " has the key '", Printable(key),
                         "'; a key must not be empty or contain spaces"));
  }
  struct Field {
    std::string_view name;
    std::string_view stored_as;
    std::string value;
  };
  const Field fields[] = {{"tag", property::kTags, options.tag},
                          {"keys", property::kKeys, Join(options.keys, " ")},
                          {"sharding_key", property::kShardingKey, options.sharding_key},
                          {"priority", kPriorityProperty, options.priority ? StrCat(*options.priority) : ""},
                          {"lite_topic", kLiteTopicProperty, options.lite_topic},
                          {"message_id", property::kUniqueKey, options.message_id}};
  std::string encoded = PropertiesFromMap(options.properties);
  for (const Field& field : fields) {
    if (field.value.empty()) continue;
    if (Status s = CheckProperty(field.stored_as, field.value); !s.ok())
      return s.Annotate(TestMessageField(field.name));
    SetProperty(encoded, field.stored_as, field.value);
  }
  if (!FindProperty(encoded, property::kUniqueKey))
    AppendProperty(encoded, property::kUniqueKey, NextTestMessageId());
  return encoded;
}

Result<HostAddress> ParseTestHost(const std::string& text) {
  if (text.empty()) return HostAddress{};
  const auto endpoint = ParseListenAddress(text);
  if (!endpoint.ok()) return endpoint.status();
  return ParseHostAddress(endpoint->host, endpoint->port);
}

}  // namespace

Result<ReceivedMessage> MakeTestMessage(TestMessageOptions options) {
  if (Status s = CheckTestMessageNumbers(options); !s.ok()) return s;
  auto properties = EncodeTestProperties(options);
  if (!properties.ok()) return properties.status();
  const auto born_host = ParseTestHost(options.born_host);
  if (!born_host.ok()) return born_host.status().Annotate(TestMessageField("born_host"));
  const auto store_host = ParseTestHost(options.store_host);
  if (!store_host.ok()) return store_host.status().Annotate(TestMessageField("store_host"));
  if (options.queue.topic.empty()) options.queue.topic = options.topic;

  const auto storage = std::make_shared<TestMessageStorage>();
  const TestMessageOptions& content = storage->options = std::move(options);
  storage->properties = *std::move(properties);
  client::ReceivedRep& rep = storage->rep;
  // Marks the body as plain, whatever `sys_flag` says.
  rep.decompressed_body = std::make_shared<const std::string>(std::move(storage->options.body));
  rep.view = {.total_bytes = 1,  // Only a stored record has an offset message id.
              .queue_id = content.queue.queue_id,
              .flag = content.flag,
              .queue_offset = QueueOffset{content.queue_offset},
              .log_offset = LogOffset{content.log_offset},
              .sys_flag = content.sys_flag,
              .born_time = content.born_time,
              .born_host = *born_host,
              .store_time = content.store_time,
              .store_host = *store_host,
              .reconsume_times = content.reconsume_times,
              .body = *rep.decompressed_body,
              .topic = content.queue.topic,
              .properties = storage->properties};
  rep.queue = &content.queue;
  rep.queue_offset = content.queue_offset;
  rep.reconsume_times = content.reconsume_times;
  rep.topic = content.topic;
  rep.message_id = FindProperty(storage->properties, property::kUniqueKey).value_or("");
  rep.body = rep.view.body;
  if (!content.failure_reason.empty() || !content.failure_consumer.empty()) {
    rep.failure = std::make_shared<const ConsumeFailure>(
        ConsumeFailure{content.failure_reason, content.failure_consumer});
  }
  return client::ReceivedRep::Wrap({storage, &rep});
}

}  // namespace orbitmq
