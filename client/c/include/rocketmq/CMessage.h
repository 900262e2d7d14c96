// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CCommon.h"

// A message to send. Its contents are validated when it is sent. A send copies the message, so the caller can
// then change, reuse or destroy it.
//
// Threads: several threads may read or send a message while none changes it.
typedef struct CMessage CMessage;

// Creates a message. `topic` may be null, and can be set later.
ROCKETMQ_C_LINKAGE CMessage* CreateMessage(const char* topic);

// Frees a message.
ROCKETMQ_C_LINKAGE int DestroyMessage(CMessage* message);

// Sets the topic: 1 to 127 characters from `[A-Za-z0-9_%|-]`.
ROCKETMQ_C_LINKAGE int SetMessageTopic(CMessage* message, const char* topic);

// Sets the tag on which consumers can filter. A message has at most one.
ROCKETMQ_C_LINKAGE int SetMessageTags(CMessage* message, const char* tag);

// Sets the keys by which tools can look the message up, separated by spaces.
ROCKETMQ_C_LINKAGE int SetMessageKeys(CMessage* message, const char* keys);

// Sets the body to a string, without its NUL. A message with an empty body cannot be sent.
ROCKETMQ_C_LINKAGE int SetMessageBody(CMessage* message, const char* body);

// Sets the body to `length` bytes, which may include NUL.
ROCKETMQ_C_LINKAGE int SetByteMessageBody(CMessage* message, const char* body, int length);

// Sets a property, or removes it if `value` is empty. A send omits the properties that record an earlier
// delivery, such as RETRY_TOPIC and UNIQ_KEY, and fails with TIMER_DEL_UNIQKEY.
ROCKETMQ_C_LINKAGE int SetMessageProperty(CMessage* message, const char* name, const char* value);

// Delays delivery by an entry of the broker's delay table, by default 1 to 18 (`1s 5s 10s 30s 1m ... 2h`). A
// higher level selects the last entry, and 0 or less means no delay.
ROCKETMQ_C_LINKAGE int SetDelayTimeLevel(CMessage* message, int level);

// These functions return what was set, or "" if nothing was. The body is followed by a NUL.
ROCKETMQ_C_LINKAGE const char* GetOriginMessageTopic(CMessage* message);
ROCKETMQ_C_LINKAGE const char* GetOriginMessageTags(CMessage* message);
ROCKETMQ_C_LINKAGE const char* GetOriginMessageKeys(CMessage* message);
ROCKETMQ_C_LINKAGE const char* GetOriginMessageBody(CMessage* message);
ROCKETMQ_C_LINKAGE const char* GetOriginMessageProperty(CMessage* message, const char* name);

// Returns the size of the body in bytes, or 0 if `message` is null.
ROCKETMQ_C_LINKAGE int GetOriginMessageBodyLength(CMessage* message);

// Returns the delay level, or NULL_POINTER if `message` is null.
ROCKETMQ_C_LINKAGE int GetOriginDelayTimeLevel(CMessage* message);
