// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/grpc/broker_links.h"
#include "common/env/async.h"
#include "remoting/grpc/grpc_call.h"
#include "remoting/grpc/service_schema.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/protocol/headers/client.h"

namespace orbitmq::broker::grpc {

class ClientSession;

// What a client says about itself in the metadata of its calls.
struct ClientDescription {
  std::string id{};
  std::string language{};
  std::string version{};
};

// Converts a consumer's filter. Fails with ILLEGAL_FILTER_EXPRESSION.
Result<SubscriptionData> SubscriptionOf(const std::string& topic, const pb::FilterExpression& filter);

// One client's side of the Telemetry stream. It completes the client's settings, registers the client with
// the brokers of its topics by heartbeats, and passes those brokers' requests on to the client.
//
// Threads: the session's executor.
class Telemetry final {
 public:
  Telemetry(ClientSession& session, ClientDescription client);

  // Serves one message of the stream. An error is for the client, and ends the stream.
  Async<Done> OnCommand(std::shared_ptr<net::GrpcCall> stream, pb::TelemetryCommand command);
  void OnBrokerRequest(const proto::Command& request, BrokerLinks::Respond respond);
  // Asks the client to connect again and ends its streams, because this broker is about to stop.
  void RequestReconnect();

  // Sends heartbeats now. Tick repeats them.
  void Register();
  void Unregister();
  // Call every few seconds.
  void Tick();
  const ClientDescription& client() const { return client_; }
  // Whether this endpoint has seen the settings of a lite consumer.
  bool lite_consumer() const { return lite_consumer_; }
  bool lite_simple_consumer() const { return lite_consumer_ && !push_consumer_; }
  bool HasStream() const;
  bool has_had_stream() const { return has_had_stream_; }
  // The client has sent or ended a transaction, so it has a checker, and should get this topic's checks.
  void RecordTransaction(const std::string& topic);
  // The Python client reopens its stream five minutes before it repeats its settings. Until then, a heartbeat
  // shows that it is a producer, and its route queries, every 30 seconds, name its topics.
  void RecordProducerHeartbeat() { producer_ = true; }
  void RecordRouteQuery(const std::string& topic);
  // These two feed mqadmin's consumerConnection, consumerStatus and why.
  void RecordReceive(const std::string& group, const SubscriptionData& subscription,
                     const std::string& broker_name, bool ordered);
  void RecordOutcome(const std::string& topic, bool succeeded);

 private:
  // A broker's request that waits for the client's response.
  struct Query {
    BrokerLinks::Respond respond;
    MonoTime asked_at{};
  };
  // What a consumer did with one topic's messages.
  struct Outcomes {
    int64_t succeeded = 0;  // This and the next field count since rates_updated_at_.
    int64_t failed = 0;
    proto::ConsumeStatus rates{};
  };
  Async<pb::Settings> ApplyProducerSettings(pb::Settings settings);
  Async<pb::Settings> ApplyConsumerSettings(pb::Settings settings);
  Async<Done> SendHeartbeat(TopicMaster to);
  Async<Done> SendHeartbeats();
  Async<Done> SendUnregistration(proto::UnregisterClientRequestHeader header, std::set<std::string> topics);
  void AddProducerTopic(const std::string& topic);
  std::set<std::string> Topics() const;
  std::set<std::string> TopicsToRegister();
  bool IsSubscribedTo(const std::string& topic) const;
  void InferSubscription(const std::string& group, const SubscriptionData& subscription);
  void UpdateRates();
  bool Send(const pb::TelemetryCommand& command);
  Async<Done> SendTransactionCheck(proto::Command request);
  void Ask(pb::TelemetryCommand command, BrokerLinks::Respond respond);
  void OnAnswer(const pb::TelemetryCommand& answer);
  proto::ConsumerRunningInfo RunningInfo() const;

  ClientSession& session_;
  const ClientDescription client_;
  std::vector<std::shared_ptr<net::GrpcCall>> streams_;  // The newest is last.
  std::set<std::string> producer_topics_;
  std::set<std::string> suspended_topics_;  // Producer topics that are unregistered until there is a stream.
  std::optional<proto::ConsumerData> consumer_;
  bool infers_subscriptions_ = true;  // Until the client sends a consumer's settings, or terminates.
  std::set<std::string> new_topics_;  // Those of either kind for which no heartbeats have been sent yet.
  bool has_had_stream_ = false;
  bool registered_with_stream_ = false;
  bool producer_ = false;
  bool uses_transactions_ = false;
  bool push_consumer_ = false;
  bool lite_consumer_ = false;
  bool fifo_ = false;
  std::map<MessageQueue, proto::PopProcessQueueInfo> receives_;
  std::map<std::string, Outcomes> outcomes_;  // By topic.
  MonoTime rates_updated_at_{};
  std::map<std::string, Query> queries_;  // By nonce.
  uint64_t last_nonce_ = 0;
  MonoTime next_heartbeat_{};
  int registrations_since_tick_ = 0;
  bool sending_heartbeats_ = false;
};

}  // namespace orbitmq::broker::grpc
