// SPDX-License-Identifier: Apache-2.0
// Fuzzes the protobuf decoder and the parsers behind it. The first byte selects the type of the request.
#include <iterator>
#include <string>
#include <vector>

#include "broker/grpc/deliveries.h"
#include "broker/grpc/message_conversion.h"
#include "broker/grpc/producer_calls.h"
#include "common/base/check.h"
#include "common/message/message_properties.h"
#include "remoting/grpc/protobuf.h"
#include "test/fuzz/fuzz_driver.h"

namespace orbitmq::fuzz {
namespace {

namespace grpc = broker::grpc;

template <class Request>
void Inspect(const Request&) {}

// No field of an accepted message may inject a property.
void Inspect(const pb::SendMessageRequest& request) {
  for (const pb::Message& message : request.messages) {
    pb::Message valid_topic = message;
    valid_topic.topic.name = "T";
    const auto produced =
        grpc::FromClientMessage(valid_topic, {.body_bytes_max = 1 << 16, .delay_ms_max = 1000});
    if (!produced.ok()) continue;
    ORBITMQ_CHECK(!FindProperty(produced->properties, property::kRealTopic),
                  "a reserved property was injected");
    MessageView record;
    record.sys_flag = produced->sys_flag;
    record.body = produced->body.view();
    record.topic = "T";
    record.properties = produced->properties;
    const auto delivered = grpc::ToClientMessage(record);
    ORBITMQ_CHECK(!delivered.ok() || delivered->system_properties.message_id == produced->id,
                  "the id has changed");
  }
}

void Inspect(const pb::AckMessageRequest& request) {
  for (const pb::AckMessageEntry& entry : request.entries) {
    const auto delivery = grpc::ParseReceiptHandle(entry.receipt_handle, {}, 1000);
    ORBITMQ_CHECK(!delivery.ok() || grpc::ParseReceiptHandle(grpc::ReceiptHandleOf(*delivery), {}, 1000).ok(),
                  "a receipt handle does not survive a round trip");
  }
}

void Inspect(const pb::EndTransactionRequest& request) {
  (void)grpc::ParseTransactionId(request.transaction_id);
}

template <class Request>
Outcome DecodeAs(std::string_view input) {
  const auto request = pb::Decode<Request>(Bytes::Copy(input));
  if (!request.ok()) return Outcome::kRejected;
  Inspect(*request);
  const std::string encoded = pb::Encode(*request);
  const auto again = pb::Decode<Request>(Bytes(encoded));
  // Dropping unknown fields shrinks the input, and with it the allowance for repeated fields.
  ORBITMQ_CHECK(
      again.ok() ? pb::Encode(*again) == encoded : again.status().code() == StatusCode::kResourceExhausted,
      "a request does not survive a round trip");
  return Outcome::kAccepted;
}

constexpr Outcome (*kDecoders[])(std::string_view) = {
    DecodeAs<pb::SendMessageRequest>,         DecodeAs<pb::AckMessageRequest>,
    DecodeAs<pb::EndTransactionRequest>,      DecodeAs<pb::TelemetryCommand>,
    DecodeAs<pb::ReceiveMessageRequest>,      DecodeAs<pb::QueryRouteRequest>,
    DecodeAs<pb::QueryAssignmentRequest>,     DecodeAs<pb::ChangeInvisibleDurationRequest>,
    DecodeAs<pb::RecallMessageRequest>,       DecodeAs<pb::ForwardMessageToDeadLetterQueueRequest>,
    DecodeAs<pb::HeartbeatRequest>,           DecodeAs<pb::NotifyClientTerminationRequest>,
    DecodeAs<pb::SyncLiteSubscriptionRequest>};

std::vector<std::string> Seeds() {
  const pb::Resource name{"ns", "T"};
  const pb::Message message{name,
                            {{"REAL_TOPI", "v"}},
                            {.tag = "t",
                             .keys = {"k"},
                             .message_id = "id",
                             .body_encoding = pb::Encoding::kGzip,
                             .message_type = pb::MessageType::kTransaction,
                             .born_timestamp = {{1, 2}},
                             .born_host = "h",
                             .delivery_timestamp = {{0, 5}},
                             .message_group = "g",
                             .orphaned_transaction_recovery_duration = {{3}},
                             .priority = 1},
                            Bytes::Static("body")};
  const pb::Settings settings{.backoff_policy = {{3, {{{1}, {2}, 2}}, {{{{1}}}}}},
                              .subscription = {{name, {{name, {pb::FilterType::kSql, "a > 1"}}}}}};
  std::vector<std::string> seeds = {
      Encode(pb::SendMessageRequest{{message}}),
      Encode(pb::AckMessageRequest{
          name, name, {{"id", "0 900 500 0 1 b0 0 7 42 R"}, {"id", "7 900 500 999 0 b0 0 7 42 L:a"}}}),
      Encode(pb::EndTransactionRequest{name, "id", "1:2:b0"}),
      Encode(pb::TelemetryCommand{.settings = settings}),
      Encode(pb::ReceiveMessageRequest{name, {name, -1, {}, {"b0"}, {pb::MessageType::kFifo}}}),
      Encode(pb::QueryRouteRequest{name, {pb::AddressScheme::kIpv4, {{"127.0.0.1", 8081}}}})};
  seeds.resize(std::size(kDecoders), Encode(pb::HeartbeatRequest{name}));
  seeds.back() = Encode(pb::SyncLiteSubscriptionRequest{{}, name, name, {"a"}, {{.offset = 1}}});
  for (size_t i = 0; i < seeds.size(); ++i) seeds[i].insert(0, 1, static_cast<char>(i));
  return seeds;
}

Outcome Run(std::string_view input) {
  if (input.empty()) return Outcome::kRejected;
  return kDecoders[static_cast<unsigned char>(input[0]) % std::size(kDecoders)](input.substr(1));
}

}  // namespace

FuzzCase GetFuzzCase() { return {Seeds, Run}; }

}  // namespace orbitmq::fuzz
