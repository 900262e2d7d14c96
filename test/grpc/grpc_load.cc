// SPDX-License-Identifier: Apache-2.0
#include "test/grpc/grpc_load.h"

#include <chrono>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::test {
namespace {

using Resolution = pb::TransactionResolution;

// Longer than the broker's slaveTimeout, so that the applications see a deposed master's response.
constexpr Duration kCallTimeout = std::chrono::seconds(5);
constexpr int64_t kInvisibleMs = 4000;

pb::Resource Named(std::string_view name) { return {.name = std::string(name)}; }

int64_t NumberOf(const pb::Message& message) { return ParseInt<int64_t>(message.body.view()).value_or(-1); }

// Every response has its status in the same field.
bool Succeeded(const Result<GrpcClient::Response>& response) {
  return response.ok() && !response->messages.empty() &&
         pb::Decode<pb::StatusResponse>(response->messages.front())->status.code == pb::Code::kOk;
}

}  // namespace

GrpcLoad::GrpcLoad(Env& env, Executor& io, Options options)
    : env_(env), io_(io), options_(std::move(options)), random_(env.NewRandom("grpc-load")) {}

void GrpcLoad::Start() {
  producing_ = true;
  producers_ = 2;
  for (const auto loop : {&GrpcLoad::Produce, &GrpcLoad::Transact})
    Spawn(io_, lifetime_.token(), (this->*loop)(),
          [this](const Result<Done>& ended) { producers_ -= ended.ok(); });
  Spawn(io_, lifetime_.token(), Consume(kPlainGroup, kPlainTopic));
  Spawn(io_, lifetime_.token(), Consume(kTransactionGroup, kTransactionTopic));
  Spawn(io_, lifetime_.token(), AnswerChecks());
}

GrpcClient& GrpcLoad::ConnectionOf(std::string_view client) {
  std::unique_ptr<GrpcClient>& connection = connections_[std::string(client)];
  if (connection == nullptr || connection->closed() || connection->told_to_go_away() ||
      random_.Chance(1, 20)) {
    GrpcMetadata metadata = options_.credentials;
    metadata["x-mq-client-id"] = client;
    const Endpoint& broker = options_.brokers[random_.Below(options_.brokers.size())];
    connection = std::make_unique<GrpcClient>(env_, io_, GrpcClient::Options{broker, std::move(metadata)});
  }
  return *connection;
}

// Each client has one call in flight at most.
Async<GrpcClient::Response> GrpcLoad::Call(std::string_view client, std::string method, std::string request) {
  GrpcClient& connection = ConnectionOf(client);
  Result<GrpcClient::Response> response = co_await Await<GrpcClient::Response>([&](auto done) {
    const int32_t stream =
        connection.Start({.method = method, .timeout = kCallTimeout, .on_end = std::move(done)});
    connection.Send(stream, request);
    connection.EndRequest(stream);
  });
  if (!response.ok() || response->status != 0) connections_.erase(std::string(client));
  co_return response;
}

Async<Done> GrpcLoad::Pause(int64_t ms_max) {
  (void)co_await SleepUntil(io_, env_.clock().Monotonic() + Millis(random_.Between(10, ms_max)));
  co_return Done{};
}

Async<pb::SendResultEntry> GrpcLoad::Send(std::string_view topic, int64_t number) {
  pb::Message message{.topic = Named(topic), .body = Bytes(StrCat(number))};
  message.system_properties.message_id = StrCat("01", std::string(30, 'A'), number);
  if (topic == kTransactionTopic) message.system_properties.message_type = pb::MessageType::kTransaction;
  options_.record({topic, "try", number});
  auto call = Call(topic, "SendMessage", pb::Encode(pb::SendMessageRequest{{std::move(message)}}));
  const Result<GrpcClient::Response> response = co_await call;
  if (!Succeeded(response)) co_return Status(StatusCode::kUnknown, "the send failed");
  co_return pb::Decode<pb::SendMessageResponse>(response->messages.front())->entries.at(0);
}

Async<Done> GrpcLoad::Produce() {
  while (producing_) {
    const int64_t number = ++last_number_;
    const Result<pb::SendResultEntry> sent = co_await Send(kPlainTopic, number);
    if (sent.ok()) options_.record({kPlainTopic, "sent", number});
    (void)co_await Pause(200);
  }
  co_return Done{};
}

// Three in four transactions commit. One in five is left to the broker's check.
Async<Done> GrpcLoad::Transact() {
  while (producing_) {
    (void)co_await Pause(200);
    const int64_t number = ++last_number_;
    outbox_[number] = Resolution::kUnspecified;
    const Result<pb::SendResultEntry> half = co_await Send(kTransactionTopic, number);
    if (!half.ok()) {
      outbox_.erase(number);
      continue;
    }
    options_.record({kTransactionTopic, "begun", number});
    (void)co_await Pause(300);
    const bool commit = random_.Chance(3, 4);
    outbox_[number] = commit ? Resolution::kCommit : Resolution::kRollback;
    options_.record({kTransactionTopic, commit ? "committing" : "rolling-back", number});
    if (random_.Chance(1, 5)) continue;
    const pb::EndTransactionRequest request{Named(kTransactionTopic), half->message_id, half->transaction_id,
                                            outbox_[number], pb::TransactionSource::kSourceClient};
    auto call = Call(kTransactionTopic, "EndTransaction", pb::Encode(request));
    const Result<GrpcClient::Response> ended = co_await call;
    if (!Succeeded(ended)) continue;
    options_.record({kTransactionTopic, commit ? "committed" : "rolled-back", number});
    outbox_.erase(number);
  }
  co_return Done{};
}

// Keeps a Telemetry stream open at one broker after another.
Async<Done> GrpcLoad::AnswerChecks() {
  const pb::TelemetryCommand settings{.settings = {{.publishing = {{.topics = {Named(kTransactionTopic)}}}}}};
  for (;;) {
    connections_.erase("checks");
    GrpcClient& connection = ConnectionOf("checks");
    const auto on_command = [this, &connection](const Bytes& command) {
      const auto check = pb::Decode<pb::TelemetryCommand>(command)->recover_orphaned_transaction_command;
      if (check) AnswerCheck(connection, *check);
    };
    (void)co_await Await<GrpcClient::Response>([&](auto done) {
      connection.Send(connection.Start({"Telemetry", 2 * kCallTimeout, on_command, std::move(done)}),
                      pb::Encode(settings));
    });
    (void)co_await Pause(200);
  }
}

void GrpcLoad::AnswerCheck(GrpcClient& connection, const pb::RecoverOrphanedTransactionCommand& check) {
  const auto row = outbox_.find(NumberOf(check.message));
  const Resolution resolution = row == outbox_.end() ? Resolution::kRollback : row->second;
  if (resolution == Resolution::kUnspecified) return;
  const int32_t stream = connection.Start({.method = "EndTransaction"});
  connection.Send(stream, pb::Encode(pb::EndTransactionRequest{
                              check.message.topic, check.message.system_properties.message_id,
                              check.transaction_id, resolution, pb::TransactionSource::kSourceServerCheck}));
  connection.EndRequest(stream);
}

Async<Done> GrpcLoad::Consume(std::string_view group, std::string_view topic) {
  const pb::ReceiveMessageRequest receive{
      .group = Named(group),
      .message_queue = {.topic = Named(topic), .broker = {options_.broker_name}},
      .batch_size = 32,
      .invisible_duration = pb::DurationOf(kInvisibleMs),
      .long_polling_timeout = pb::DurationOf(1000)};
  for (;;) {
    (void)co_await Pause(100);
    auto call = Call(group, "ReceiveMessage", pb::Encode(receive));
    const Result<GrpcClient::Response> received = co_await call;
    if (!Succeeded(received)) continue;
    pb::AckMessageRequest ack{Named(group), Named(topic)};
    std::vector<int64_t> numbers;
    for (const Bytes& encoded : received->messages) {
      const auto message = pb::Decode<pb::ReceiveMessageResponse>(encoded)->message;
      if (!message) continue;
      const pb::SystemProperties& system = message->system_properties;
      // One first delivery in seven is dropped, so the broker must repeat it.
      if (system.delivery_attempt == 1 && random_.Chance(1, 7)) continue;
      numbers.push_back(NumberOf(*message));
      // Handles of retries have a source other than 0 in their fifth word.
      const bool retry = Split(*system.receipt_handle, ' ').at(4) != "0";
      options_.record(
          {group, "got", numbers.back(), StrCat(retry ? -1 : system.queue_id, ' ', *system.queue_offset)});
      ack.entries.push_back({system.message_id, *system.receipt_handle});
    }
    if (numbers.empty()) continue;
    auto acknowledge = Call(group, "AckMessage", pb::Encode(ack));
    const Result<GrpcClient::Response> acked = co_await acknowledge;
    if (!Succeeded(acked)) continue;
    for (const int64_t number : numbers) options_.record({group, "acked", number, StrCat(kInvisibleMs)});
  }
}

}  // namespace orbitmq::test
