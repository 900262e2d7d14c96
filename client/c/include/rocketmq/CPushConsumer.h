// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CCommon.h"
#include "CErrorMessage.h"
#include "CMessageExt.h"

// A member of a consumer group that passes messages to a callback. Delivery is at least once.
typedef struct CPushConsumer CPushConsumer;

// The result of a MessageCallBack.
typedef enum E_CConsumeStatus ROCKETMQ_INT_ENUM {
  E_CONSUME_SUCCESS = 0,  // The message was processed.
  E_RECONSUME_LATER = 1   // The message is delivered again later. Any value other than 0 has this effect.
} CConsumeStatus;

// Processes one message and returns a CConsumeStatus. Runs on the library's threads, concurrently.
typedef int (*MessageCallBack)(CPushConsumer* consumer, CMessageExt* message);

// Creates a consumer. `group` has 1 to 120 characters from `[A-Za-z0-9_%|-]`.
ROCKETMQ_C_LINKAGE CPushConsumer* CreatePushConsumer(const char* group);

// Validates the options and starts the consumer, unless it is running. It needs a subscription and a
// callback. Returns PUSHCONSUMER_START_FAILED on failure.
//
// A new group starts at the end of each queue, except that it reads a queue from the beginning if its first
// message is less than a day old.
ROCKETMQ_C_LINKAGE int StartPushConsumer(CPushConsumer* consumer);

// Waits for running callbacks, commits the offsets, leaves the group, and releases the consumer's threads and
// connections. Inside its callback, returns without waiting. The consumer can be started again.
ROCKETMQ_C_LINKAGE int ShutdownPushConsumer(CPushConsumer* consumer);

// Shuts the consumer down if necessary, and frees it.
ROCKETMQ_C_LINKAGE int DestroyPushConsumer(CPushConsumer* consumer);

// Adds or replaces the subscription to a topic. `tags` is "*" or "" for all messages, or a list such as "paid
// || shipped". May be called at any time.
ROCKETMQ_C_LINKAGE int Subscribe(CPushConsumer* consumer, const char* topic, const char* tags);

// Sets the callback for all topics, replacing the previous one. A failed message is retried up to 16 times
// with increasing delays, and then moves to the dead-letter queue. A running consumer accepts a new callback,
// but cannot change between this function and RegisterMessageCallbackOrderly().
ROCKETMQ_C_LINKAGE int RegisterMessageCallback(CPushConsumer* consumer, MessageCallBack callback);

// Like RegisterMessageCallback(), but delivers each queue in order. A failed message blocks its queue, and is
// retried every second until it succeeds.
ROCKETMQ_C_LINKAGE int RegisterMessageCallbackOrderly(CPushConsumer* consumer, MessageCallBack callback);

// These functions remove the callback of the respective kind, without waiting for running calls. A running
// consumer pauses until it has a callback again.
ROCKETMQ_C_LINKAGE int UnregisterMessageCallback(CPushConsumer* consumer);
ROCKETMQ_C_LINKAGE int UnregisterMessageCallbackOrderly(CPushConsumer* consumer);

// Returns the name and version of the library.
ROCKETMQ_C_LINKAGE const char* ShowPushConsumerVersion(CPushConsumer* consumer);

// Sets the NameServers, as `host:port;host:port`. The default is the environment variable NAMESRV_ADDR. A
// leading `http://` is ignored. If the host name starts with `MQ_INST_`, its first label is the namespace of
// all topics and groups.
ROCKETMQ_C_LINKAGE int SetPushConsumerNameServerAddress(CPushConsumer* consumer, const char* addresses);

// Looking up the NameServers over HTTP is not supported. Unless `url` is empty, the client starts only if its
// NameServers are also set by address.
ROCKETMQ_C_LINKAGE int SetPushConsumerNameServerDomain(CPushConsumer* consumer, const char* url);

// Signs requests with these keys. If both are empty, the client uses ORBITMQ_ACCESS_KEY and
// ORBITMQ_SECRET_KEY; if only one is, it fails to start. `channel` is ignored, and may be null.
ROCKETMQ_C_LINKAGE int SetPushConsumerSessionCredentials(CPushConsumer* consumer, const char* access_key,
                                                         const char* secret_key, const char* channel);

// Enables TLS if `enabled` is not 0.
ROCKETMQ_C_LINKAGE int SetPushConsumerSsl(CPushConsumer* consumer, int enabled);

// Sets the properties file with the TLS settings. The default is `/etc/rocketmq/tls.properties`, if it
// exists. The keys are `tls.client.` followed by `certPath`, `keyPath`, `keyPassword`, `trustCertPath` and
// `authServer`. If that is omitted, the server's certificate is verified if the file has `trustCertPath` or
// `tls.server.mode=enforcing`.
ROCKETMQ_C_LINKAGE int SetPushConsumerSslPropertyFile(CPushConsumer* consumer, const char* path);

// Sets the directory for the log file, `client-<pid>-<number>.log`. The default is the environment variable
// ROCKETMQ_CLIENT_LOG_DIR, or else `~/logs/rocketmq-client`. Unless that variable or one of the three log
// options is set, the client has no log file, and writes warnings and errors to stderr.
ROCKETMQ_C_LINKAGE int SetPushConsumerLogPath(CPushConsumer* consumer, const char* directory);

// Sets how many log files to keep (limited to 1 to 1000, default 3), and the size of each in MiB (at least 1,
// default 100). A size of 1048576 or more is taken as bytes.
ROCKETMQ_C_LINKAGE int SetPushConsumerLogFileNumAndSize(CPushConsumer* consumer, int count, long mebibytes);

// Sets the minimum severity of log lines. The default is E_LOG_LEVEL_INFO.
ROCKETMQ_C_LINKAGE int SetPushConsumerLogLevel(CPushConsumer* consumer, CLogLevel level);

// Sets a name that is appended to the client id. Client ids are unique with or without it.
ROCKETMQ_C_LINKAGE int SetPushConsumerInstanceName(CPushConsumer* consumer, const char* name);

// Turns message tracing on or off. It is off by default.
ROCKETMQ_C_LINKAGE int SetPushConsumerMessageTrace(CPushConsumer* consumer, CTraceModel trace);

// Replaces the consumer group.
ROCKETMQ_C_LINKAGE int SetPushConsumerGroupID(CPushConsumer* consumer, const char* group);

// Returns the consumer group.
ROCKETMQ_C_LINKAGE const char* GetPushConsumerGroupID(CPushConsumer* consumer);

// Sets the message model. The default is CLUSTERING. With BROADCASTING, the consumer keeps its offsets under
// `~/.rocketmq_offsets`, and first continues from those that rocketmq-client-cpp saved there.
ROCKETMQ_C_LINKAGE int SetPushConsumerMessageModel(CPushConsumer* consumer, CMessageModel model);

// This setter and the next two ignore a count below 1, and reduce one above the range.
//
// Sets the maximum number of concurrent callbacks: 1 to 1000. The default is the number of CPUs.
ROCKETMQ_C_LINKAGE int SetPushConsumerThreadCount(CPushConsumer* consumer, int count);

// Sets how many messages a thread takes at a time: 1 to 1024, default 1. The callback still receives them one
// by one. If it fails for one of them, all are delivered again.
ROCKETMQ_C_LINKAGE int SetPushConsumerMessageBatchMaxSize(CPushConsumer* consumer, int count);

// Sets how many messages of each queue the consumer fetches ahead: 1 to 65535, default 1000.
ROCKETMQ_C_LINKAGE int SetPushConsumerMaxCacheMessageSize(CPushConsumer* consumer, int count);

// Sets the memory budget for fetched messages, over all queues: 1 to 1048576 MiB, default 64.
ROCKETMQ_C_LINKAGE int SetPushConsumerMaxCacheMessageSizeInMb(CPushConsumer* consumer, int mebibytes);
