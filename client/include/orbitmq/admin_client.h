// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "orbitmq/client_options.h"
#include "orbitmq/export.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/pull_consumer.h"
#include "orbitmq/result.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class AdminCore;
class ProcessContext;
}  // namespace client

// Options for AdminClient::Start(), which validates them.
struct AdminClientOptions {
  // Options common to all clients. An admin client uses `namesrv_addr`, `name_space`, `request_timeout`,
  // `tls`, `credentials`, `credentials_provider`, `log`, `log_level` and `log_to_stderr`.
  ClientOptions client{};

  // The cluster to administer, which is the `brokerClusterName` of its brokers. May be empty if the
  // NameServers know only one cluster.
  std::string cluster{};

  // Replica groups that every method leaves out, by `brokerName`. Use this to keep working while one is down.
  std::vector<std::string> excluded_brokers{};

  // How long to wait for the NameServers to reflect the creation or deletion of a topic. Range: 1 ms to 1
  // day.
  Millis route_timeout{10000};
};

// Settings for AdminClient::CreateTopic().
struct TopicOptions {
  // Number of queues on each replica group. Range: 1 to 4096.
  int32_t queues = 8;

  // Topic attributes, such as `{"message.type", "FIFO"}`. Brokers reject attributes that they do not know.
  // Names and values must not be empty, or contain `,` or `=`.
  std::map<std::string, std::string> attributes{};
};

// Settings for AdminClient::CreateGroup().
struct GroupOptions {
  // Group attributes, such as `{"lite.bind.topic", "Chats"}`, which makes it a lite group of that parent
  // topic. With ClientOptions::name_space, the parent is a name within that namespace. Brokers reject
  // attributes that they do not know. Names and values must not be empty, or contain `,` or `=`.
  std::map<std::string, std::string> attributes{};
};

// The progress of a consumer group in one queue.
struct QueueProgress {
  // The offsets currently stored in the queue.
  OffsetRange stored{};

  // The offset at which the group would resume, or std::nullopt if it has not committed one.
  std::optional<int64_t> committed{};

  // Number of stored messages that the group has not consumed, including those that its filter will skip.
  // Without a committed offset, all stored messages count.
  int64_t lag = 0;

  // Compares all fields.
  friend bool operator==(const QueueProgress&, const QueueProgress&) = default;
};

// The progress of a consumer group, as far as its members have reported it to the brokers.
struct GroupProgress {
  std::map<MessageQueue, QueueProgress> queues{};  // The progress in each queue.
  int64_t lag = 0;                                 // The sum of the lag in all queues.
};

// The version of a broker. A feature that needs a format level is available once `format_level` has reached
// it. All three levels are 1 for Apache's brokers.
struct BrokerVersion {
  std::string release{};         // The version of OrbitMQ, such as "0.3.0". Empty for Apache's brokers.
  int32_t format_level = 1;      // The active format level, which never decreases.
  int32_t format_level_min = 1;  // The lowest level that the release supports.
  int32_t format_level_max = 1;  // The highest level that the release supports.
};

// Manages the topics, consumer groups and offsets of one cluster. Movable, not copyable.
//
//     AdminClient admin = AdminClient::Start(options).value();
//     const Status created = admin.CreateTopic("Orders", {.queues = 4});
//     const int64_t lag = admin.Progress("billing", "Orders").value().lag;
//
// Each method fetches the cluster's replica groups from the NameServers and then contacts the master of each.
// If a master fails or a replica group has none, the method still runs on the others, and returns an error
// that names every replica group that failed and why. The error has the code of the first failure. Changes
// are not rolled back; repeat the call to complete them. Queries never return partial results.
//
// Brokers add messages to their queues in the background, so offsets and resets can miss a message that was
// sent in the last few milliseconds.
//
// With ClientOptions::name_space, arguments and results are names within that namespace.
//
// In addition to server and connection errors, methods can fail with:
//
// - kInvalidArgument: a name is invalid, or AdminClientOptions::cluster is empty and there are several
//   clusters.
// - kNotFound: the NameServers do not know AdminClientOptions::cluster. The text lists the clusters.
// - kUnavailable: no broker is registered, or a replica group has no master.
// - kFailedPrecondition: the client was moved from, or inherited through fork().
//
// Threads: all methods are thread-safe. They block for up to ClientOptions::request_timeout for each of a few
// rounds of requests; a reset takes one round for each replica group. The client starts no thread of its own.
class ORBITMQ_EXPORT AdminClient final {
 public:
  // Validates `options` and creates a client, without contacting a server. Returns kInvalidArgument naming
  // the invalid option, or kResourceExhausted if the I/O thread cannot be created.
  static Result<AdminClient> Start(AdminClientOptions options);

  // Move constructor. Calls on the moved-from object fail with kFailedPrecondition.
  AdminClient(AdminClient&&) noexcept;

  // Closes this client as the destructor does, then takes over the other one.
  AdminClient& operator=(AdminClient&&) noexcept;

  AdminClient(const AdminClient&) = delete;
  AdminClient& operator=(const AdminClient&) = delete;

  // Closes the connections. No other call may be in progress.
  ~AdminClient();

  // Creates `topic` on every replica group that lacks it, and waits until every reachable NameServer has its
  // route, so that producers can send to it. The name has 1 to 127 characters from `[A-Za-z0-9_%|-]`, and
  // must not be that of a system topic or a light message queue.
  //
  // Succeeds if the topic already exists with these settings. Returns kAlreadyExists, and changes nothing, if
  // it exists with other settings. Returns kUnavailable if the route does not appear within
  // AdminClientOptions::route_timeout.
  Status CreateTopic(const std::string& topic, const TopicOptions& options = {});

  // Deletes `topic` with its messages and offsets, and removes the cluster from its route on every
  // NameServer. Returns kNotFound if the topic does not exist.
  //
  // Stop the topic's producers first: with `autoCreateTopicEnable`, their next send creates it again.
  Status DeleteTopic(const std::string& topic);

  // Returns the topics that exist on any replica group, sorted. Omits system, retry and dead-letter topics.
  Result<std::vector<std::string>> ListTopics();

  // Creates the consumer group `group` with the default settings on every replica group that lacks it. An
  // existing group keeps its settings. The name has 1 to 120 characters from `[A-Za-z0-9_%|-]`, and must not
  // be that of a system group.
  Status CreateGroup(const std::string& group);

  // Like CreateGroup() above, but gives the group attributes. Succeeds if the group already exists and has
  // all of them. Returns kAlreadyExists, and changes nothing, if it lacks one or has another value for it.
  Status CreateGroup(const std::string& group, const GroupOptions& options);

  // Deletes `group` with its offsets, its retry topic and its dead-letter topic. Returns kNotFound if the
  // group does not exist. Returns kFailedPrecondition, and changes nothing, if a member is connected.
  Status DeleteGroup(const std::string& group);

  // Returns the consumer groups that exist on any replica group, sorted. Omits system groups.
  Result<std::vector<std::string>> ListGroups();

  // Returns the range of offsets stored in each queue of `topic`. Returns kNotFound if the topic does not
  // exist.
  Result<std::map<MessageQueue, OffsetRange>> Offsets(const std::string& topic);

  // Returns the committed offsets and the lag of `group` in `topic`. If `topic` is empty, covers every topic
  // in which the group has committed an offset, including its retry topic. Returns kNotFound if the group or
  // the topic does not exist.
  //
  // A running consumer's progress can be up to ClientOptions::offset_persist_interval old. Broadcasting
  // consumers do not commit to brokers.
  Result<GroupProgress> Progress(const std::string& group, const std::string& topic = {});

  // Moves `group` to the oldest stored message in each queue of `topic`, and returns the new offsets. Returns
  // kNotFound if the group or the topic does not exist.
  //
  // The group may be running or stopped. Running members move with their next pull, and may first deliver
  // messages that they have already fetched.
  Result<std::map<MessageQueue, int64_t>> ResetToBegin(const std::string& group, const std::string& topic);

  // Like ResetToBegin(), but moves to the end of each queue, so that the group skips all stored messages.
  Result<std::map<MessageQueue, int64_t>> ResetToEnd(const std::string& group, const std::string& topic);

  // Like ResetToBegin(), but moves to the first message stored at or after `time` by the broker's clock, or
  // to the end if there is none. The offsets can move in either direction.
  Result<std::map<MessageQueue, int64_t>> ResetToTime(const std::string& group, const std::string& topic,
                                                      Timestamp time);

  // Returns the version of each replica group's master, by `brokerName`. Any authenticated user may call it.
  Result<std::map<std::string, BrokerVersion>> BrokerVersions();

 private:
  AdminClient(std::shared_ptr<client::ProcessContext> context, std::shared_ptr<client::AdminCore> core);
  std::shared_ptr<client::ProcessContext> context_;
  std::shared_ptr<client::AdminCore> core_;
};

}  // namespace orbitmq
