// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "AsyncCallback.h"
#include "ConsumeType.h"
#include "MQClient.h"
#include "MQueueListener.h"

namespace rocketmq {

namespace orbitmq_internal {
struct PullHandle;
}  // namespace orbitmq_internal

// Reads queues at offsets that the application chooses. It does not share queues with other members of its
// group.
//
// Methods that contact a server throw if the consumer is not running or an argument is invalid. They log
// other failures, and report them only as described below.
class ROCKETMQ_CLASS DefaultMQPullConsumer : public OrbitMQClientBase {
 public:
  ROCKETMQ_ABI DefaultMQPullConsumer(const std::string& group);
  ROCKETMQ_ABI ~DefaultMQPullConsumer() override;

  // Starts the consumer unless it is running. Throws if a setting is invalid.
  ROCKETMQ_ABI virtual void start();

  // Fails the pulls in progress, and waits for their callbacks unless it is called from one. Commits nothing.
  ROCKETMQ_ABI virtual void shutdown();

  // Replaces `queues` with the readable queues of a topic, or with none after a failure.
  ROCKETMQ_ABI virtual void fetchSubscribeMessageQueues(const std::string& topic,
                                                        std::vector<MQMessageQueue>& queues);

  // Reads up to `count` messages (at least 1) from `offset` (at least 0). `tags` is a list such as
  // `paid || shipped`; `*` and an empty string match all messages. A failure results in BROKER_TIMEOUT, or in
  // PullCallback::onException(). The form with a callback does not block.
  ROCKETMQ_ABI virtual PullResult pull(const MQMessageQueue& queue, const std::string& tags, int64 offset,
                                       int count);
  ROCKETMQ_ABI virtual void pull(const MQMessageQueue& queue, const std::string& tags, int64 offset,
                                 int count, PullCallback* callback);

  // Like pull(), but at the end of the queue the broker waits up to 20 s for a message.
  ROCKETMQ_ABI virtual PullResult pullBlockIfNotFound(const MQMessageQueue& queue, const std::string& tags,
                                                      int64 offset, int count);
  ROCKETMQ_ABI virtual void pullBlockIfNotFound(const MQMessageQueue& queue, const std::string& tags,
                                                int64 offset, int count, PullCallback* callback);

  // Remember or forget the offset of a queue's first unprocessed message, in memory only.
  ROCKETMQ_ABI void updateConsumeOffset(const MQMessageQueue& queue, int64 offset);
  ROCKETMQ_ABI void removeConsumeOffset(const MQMessageQueue& queue);

  // Commits the remembered offset and waits for the broker. Does nothing if there is none, or if the consumer
  // is not running.
  ROCKETMQ_ABI void persistConsumerOffset4PullConsumer(const MQMessageQueue& queue);

  // Returns the remembered offset. If there is none, or with `from_broker`, fetches and remembers the group's
  // committed offset. Returns -1 if the broker has none, and -2 after a failure. For a new group, brokers
  // report 0 if the queue's first message is less than a day old.
  ROCKETMQ_ABI int64 fetchConsumeOffset(const MQMessageQueue& queue, bool from_broker);

  // These methods have no effect, here or in rocketmq-client-cpp.
  ROCKETMQ_ABI void persistConsumerOffset() {}
  ROCKETMQ_ABI void persistConsumerOffsetByResetOffset() {}
  ROCKETMQ_ABI void registerMessageQueueListener(const std::string&, MQueueListener*) {}
  ROCKETMQ_ABI void fetchMessageQueuesInBalance(const std::string&, const std::vector<MQMessageQueue>&) {}
  ROCKETMQ_ABI void updateTopicSubscribeInfo(const std::string&, std::vector<MQMessageQueue>&) {}
  ROCKETMQ_ABI ConsumeFromWhere getConsumeFromWhere() const { return CONSUME_FROM_LAST_OFFSET; }

 private:
  ROCKETMQ_ABI bool HasSdkClient() const final;

  std::shared_ptr<orbitmq_internal::PullHandle> handle_;
};

}  // namespace rocketmq
