// SPDX-License-Identifier: Apache-2.0
#pragma once

// Events and statistics through which an application follows the state of a client.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "orbitmq/function.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/received_message.h"
#include "orbitmq/status.h"

namespace orbitmq {

// The kind of a ClientEvent.
enum class EventType : uint8_t {
  kQueuesAssigned,       // The consumer has been given ClientEvent::queues.
  kQueuesRevoked,        // The consumer has stopped fetching ClientEvent::queues. Calls may still be running.
  kBrokerConnected,      // The broker at ClientEvent::address has accepted a heartbeat.
  kBrokerDisconnected,   // The connection to that broker closed, or all heartbeats on it failed.
  kNameServerReachable,  // A route query has succeeded, for the first time or after kNameServerUnreachable.
  kNameServerUnreachable,  // No NameServer responded to a route query. The client uses its cached routes.
  kAccessDenied,  // A broker rejected a consumer's credentials or rights. Repeats every minute while it
                  // lasts.
  // Another member of an exclusive group has subscribed to ClientEvent::lite_topic, which has ended this
  // consumer's subscription.
  kLiteTopicRevoked,
  // A broadcasting consumer has dropped ClientEvent::message, for which its listener failed every time.
  kMessageDropped,
  // The consumer has skipped ClientEvent::lost_count messages that it will never receive: retention or a
  // purge has deleted them, possibly while the consumer was stopped, or they are corrupt.
  kMessagesLost,
};

// A change of a client's queue assignment or connections. See ClientOptions::on_event.
struct ClientEvent {
  // What has changed.
  EventType type = EventType::kQueuesAssigned;
  // For the queue events, the queues of one topic that were added or removed. Retry topics are omitted, and a
  // consumer that pops has no assignment.
  std::vector<MessageQueue> queues{};
  // For the broker events, the broker's `host:port`. For the NameServer events, the configured address list.
  std::string address{};
  // For kBrokerDisconnected, kNameServerUnreachable and kAccessDenied, the cause.
  Status error{};
  // For kLiteTopicRevoked, and for kMessagesLost in a lite topic, the name of the lite topic.
  std::string lite_topic{};
  // For kMessageDropped, the message. `queues` has its queue.
  std::optional<ReceivedMessage> message{};
  // For kMessagesLost, the offset of the first lost message. `queues` has its queue, which may belong to a
  // retry topic.
  int64_t lost_offset = 0;
  // For kMessagesLost, the number of consecutive messages, including any that the filter would have skipped.
  int64_t lost_count = 0;
};

// Receives a client's events in the order in which they occurred. Events are notifications: the client does
// not wait for the callback, so a listener may receive a message before its queue is reported as assigned.
// Connection events are reported only when the state changes. At shutdown, all remaining queues are revoked.
//
// Threads: runs where the client's other callbacks run (see ClientOptions::callback_executor), possibly
// before Start() has returned. It may block and may call the SDK.
using EventCallback = Function<void(const ClientEvent& event)>;

// A consumer's progress in one queue.
struct QueueStatistics {
  // The queue. For a topic that the consumer pops, a queue id of -1 stands for all queues of the broker.
  MessageQueue queue{};
  // Offset of the first message that the application has not finished. Unset if the consumer pops, or has not
  // determined its start offset yet.
  std::optional<int64_t> offset{};
  // Number of messages from `offset` to the end of the queue, including those that the filter will skip. If
  // the consumer pops, the number of waiting messages that the broker reported at the last pop. Unset if it
  // is unknown, for example because the broker did not respond.
  std::optional<int64_t> lag{};
  // Number of messages that have been pulled but are not finished.
  size_t buffered_messages = 0;
};

// A snapshot of one consumer. Other members of the group are not included; see AdminClient for the group.
struct ConsumerStatistics {
  // The queues that the consumer reads, sorted. Includes the queues of the group's retry topic.
  std::vector<QueueStatistics> queues{};
  // Sum of QueueStatistics::lag. Unset if the lag of any queue is unknown.
  std::optional<int64_t> lag{};
  // Bytes that currently count against ClientOptions::memory_bytes_max.
  size_t memory_bytes = 0;
};

// A snapshot of one producer. For totals and latencies, see ClientOptions::metrics.
struct ProducerStatistics {
  // Number of asynchronous and one-way sends in flight. See ProducerOptions::async_count_max.
  size_t sends_in_flight = 0;
  // Bytes that currently count against ClientOptions::memory_bytes_max.
  size_t memory_bytes = 0;
  // Number of sharding keys that wait for Producer::ResumeKey(). See ProducerOptions::ordered.
  size_t blocked_keys = 0;
};

}  // namespace orbitmq
