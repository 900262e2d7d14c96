// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CCommon.h"

// A received message. It belongs to the library, and is valid until the callback that received it returns, or
// until ReleasePullResult(). A CMessage may be cast to this type; the fields that brokers assign are then
// empty.
//
// For a null message, functions that return a number return NULL_POINTER, except GetMessageBodyLength().
//
// Threads: thread-safe.
typedef struct CMessageExt CMessageExt;

// Returns the topic to which the message was sent, even for a retry.
ROCKETMQ_C_LINKAGE const char* GetMessageTopic(CMessageExt* message);

// Returns the tag, or "".
ROCKETMQ_C_LINKAGE const char* GetMessageTags(CMessageExt* message);

// Returns the keys, separated by spaces, or "".
ROCKETMQ_C_LINKAGE const char* GetMessageKeys(CMessageExt* message);

// Returns the decompressed body, followed by a NUL. Use GetMessageBodyLength() for binary data.
ROCKETMQ_C_LINKAGE const char* GetMessageBody(CMessageExt* message);

// Returns the size of the body in bytes, or 0 if `message` is null.
ROCKETMQ_C_LINKAGE int GetMessageBodyLength(CMessageExt* message);

// Returns a user or system property, or "" if it is not set.
ROCKETMQ_C_LINKAGE const char* GetMessageProperty(CMessageExt* message, const char* name);

// Returns the id that the producer assigned, which is the same for every retry, or else the broker's id.
ROCKETMQ_C_LINKAGE const char* GetMessageId(CMessageExt* message);

// Returns the address of the broker that stored the message, such as "10.0.0.1:10911".
ROCKETMQ_C_LINKAGE const char* GetMessageStoreHost(CMessageExt* message);

// Returns the address of the producer.
ROCKETMQ_C_LINKAGE const char* GetMessageBornHost(CMessageExt* message);

// Returns the delay level, or 0.
ROCKETMQ_C_LINKAGE int GetMessageDelayTimeLevel(CMessageExt* message);

// Returns the id of the queue that stores the message.
ROCKETMQ_C_LINKAGE int GetMessageQueueId(CMessageExt* message);

// Returns the number of retries so far: 0 on the first delivery.
ROCKETMQ_C_LINKAGE int GetMessageReconsumeTimes(CMessageExt* message);

// Returns the size in bytes of the message's record in the commit log.
ROCKETMQ_C_LINKAGE int GetMessageStoreSize(CMessageExt* message);

// Returns the time of sending by the producer's clock, in milliseconds since 1970.
ROCKETMQ_C_LINKAGE long long GetMessageBornTimestamp(CMessageExt* message);

// Returns the time of storing by the broker's clock, in milliseconds since 1970.
ROCKETMQ_C_LINKAGE long long GetMessageStoreTimestamp(CMessageExt* message);

// Returns the offset of the message in its queue.
ROCKETMQ_C_LINKAGE long long GetMessageQueueOffset(CMessageExt* message);

// Returns the byte position of the message in the commit log.
ROCKETMQ_C_LINKAGE long long GetMessageCommitLogOffset(CMessageExt* message);

// For a committed transaction, returns the position of its half message in the commit log. Otherwise 0.
ROCKETMQ_C_LINKAGE long long GetMessagePreparedTransactionOffset(CMessageExt* message);
