// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CCommon.h"

// A message to send. Its contents are validated when it is sent. A send copies the message, so the caller can
// then change, reuse or destroy it.
//
// Threads: several threads may read or send a message while none changes it.
typedef struct CMessage CMessage;

// Creates a message. `topic` may be null, and can be set later.
ROCKETMQCLIENT_API CMessage* CreateMessage(const char* topic);

// Frees a message.
ROCKETMQCLIENT_API int DestroyMessage(CMessage* message);

// Sets the topic: 1 to 127 characters from `[A-Za-z0-9_%|-]`.
ROCKETMQCLIENT_API int SetMessageTopic(CMessage* message, const char* topic);

// Sets the tag on which consumers can filter. A message has at most one.
ROCKETMQCLIENT_API int SetMessageTags(CMessage* message, const char* tag);

// Sets the keys by which tools can look the message up, separated by spaces.
ROCKETMQCLIENT_API int SetMessageKeys(CMessage* message, const char* keys);

// Sets the body to a string, without its NUL. A message with an empty body cannot be sent.
ROCKETMQCLIENT_API int SetMessageBody(CMessage* message, const char* body);

// Sets the body to `length` bytes, which may include NUL.
ROCKETMQCLIENT_API int SetByteMessageBody(CMessage* message, const char* body, int length);

// Sets a property, or removes it if `value` is empty. Of the names that the protocol reserves, only TAGS,
// KEYS, DELAY, WAIT, TIMER_DELIVER_MS, TIMER_DELAY_MS, TIMER_DELAY_SEC and _SYS_MSG_PRIORITY_ are accepted.
ROCKETMQCLIENT_API int SetMessageProperty(CMessage* message, const char* name, const char* value);

// Delays delivery by entry 1 to 18 of the broker's delay table (`1s 5s 10s 30s 1m ... 2h`). 0 means no delay.
ROCKETMQCLIENT_API int SetDelayTimeLevel(CMessage* message, int level);

// These functions return what was set, or "" if nothing was. The body is followed by a NUL.
ROCKETMQCLIENT_API const char* GetOriginMessageTopic(CMessage* message);
ROCKETMQCLIENT_API const char* GetOriginMessageTags(CMessage* message);
ROCKETMQCLIENT_API const char* GetOriginMessageKeys(CMessage* message);
ROCKETMQCLIENT_API const char* GetOriginMessageBody(CMessage* message);
ROCKETMQCLIENT_API const char* GetOriginMessageProperty(CMessage* message, const char* name);

// Returns the size of the body in bytes, or 0 if `message` is null.
ROCKETMQCLIENT_API int GetOriginMessageBodyLength(CMessage* message);

// Returns the delay level, or NULL_POINTER if `message` is null.
ROCKETMQCLIENT_API int GetOriginDelayTimeLevel(CMessage* message);
