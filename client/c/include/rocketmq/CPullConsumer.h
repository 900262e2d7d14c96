// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CCommon.h"
#include "CErrorMessage.h"
#include "CMessageExt.h"
#include "CMessageQueue.h"
#include "CPullResult.h"

// Reads queues at offsets that the application chooses. It neither joins its group nor commits offsets.
typedef struct CPullConsumer CPullConsumer;

// Creates a consumer. `group` has 1 to 120 characters from `[A-Za-z0-9_%|-]`.
ROCKETMQ_C_LINKAGE CPullConsumer* CreatePullConsumer(const char* group);

// Validates the options and starts the consumer, unless it is running. Returns PULLCONSUMER_START_FAILED on
// failure.
ROCKETMQ_C_LINKAGE int StartPullConsumer(CPullConsumer* consumer);

// Releases the consumer's threads and connections when no call is using them. Pulled messages stay valid. The
// consumer can be started again.
ROCKETMQ_C_LINKAGE int ShutdownPullConsumer(CPullConsumer* consumer);

// Shuts the consumer down if necessary, and frees it.
ROCKETMQ_C_LINKAGE int DestroyPullConsumer(CPullConsumer* consumer);

// Stores an array of the topic's readable queues in `*queues`, and its length in `*count`. Free the array
// with ReleaseSubscriptionMessageQueue(). On failure, stores null and 0, and returns
// PULLCONSUMER_FETCH_MQ_FAILED.
ROCKETMQ_C_LINKAGE int FetchSubscriptionMessageQueues(CPullConsumer* consumer, const char* topic,
                                                      CMessageQueue** queues, int* count);

// Frees an array from FetchSubscriptionMessageQueues().
ROCKETMQ_C_LINKAGE int ReleaseSubscriptionMessageQueue(CMessageQueue* queues);

// Reads up to `count` messages (at least 1) from `offset`, without waiting for new ones. `tags` is "*" or ""
// for all messages, or a list such as "paid || shipped". Every failure has the status E_BROKER_TIMEOUT.
ROCKETMQ_C_LINKAGE CPullResult Pull(CPullConsumer* consumer, const CMessageQueue* queue, const char* tags,
                                    long long offset, int count);

// Frees the messages of a result. Returns NULL_POINTER if it has none.
ROCKETMQ_C_LINKAGE int ReleasePullResult(CPullResult result);

// Returns the name and version of the library.
ROCKETMQ_C_LINKAGE const char* ShowPullConsumerVersion(CPullConsumer* consumer);

// Sets the NameServers, as `host:port;host:port`. The default is the environment variable NAMESRV_ADDR. A
// leading `http://` is ignored. If the host name starts with `MQ_INST_`, its first label is the namespace of
// all topics and groups.
ROCKETMQ_C_LINKAGE int SetPullConsumerNameServerAddress(CPullConsumer* consumer, const char* addresses);

// Looking up the NameServers over HTTP is not supported. Unless `url` is empty, the client starts only if its
// NameServers are also set by address.
ROCKETMQ_C_LINKAGE int SetPullConsumerNameServerDomain(CPullConsumer* consumer, const char* url);

// Signs requests with these keys. If both are empty, the client uses ORBITMQ_ACCESS_KEY and
// ORBITMQ_SECRET_KEY; if only one is, it fails to start. `channel` is ignored, and may be null.
ROCKETMQ_C_LINKAGE int SetPullConsumerSessionCredentials(CPullConsumer* consumer, const char* access_key,
                                                         const char* secret_key, const char* channel);

// Enables TLS if `enabled` is not 0.
ROCKETMQ_C_LINKAGE int SetPullConsumerSsl(CPullConsumer* consumer, int enabled);

// Sets the properties file with the TLS settings. The default is `/etc/rocketmq/tls.properties`, if it
// exists. The keys are `tls.client.` followed by `certPath`, `keyPath`, `keyPassword`, `trustCertPath` and
// `authServer`. If that is omitted, the server's certificate is verified if the file has `trustCertPath` or
// `tls.server.mode=enforcing`.
ROCKETMQ_C_LINKAGE int SetPullConsumerSslPropertyFile(CPullConsumer* consumer, const char* path);

// Sets the directory for the log file, `client-<pid>-<number>.log`. The default is the environment variable
// ROCKETMQ_CLIENT_LOG_DIR, or else `~/logs/rocketmq-client`. Unless that variable or one of the three log
// options is set, the client has no log file, and writes warnings and errors to stderr.
ROCKETMQ_C_LINKAGE int SetPullConsumerLogPath(CPullConsumer* consumer, const char* directory);

// Sets how many log files to keep (limited to 1 to 1000, default 3), and the size of each in MiB (at least 1,
// default 100). A size of 1048576 or more is taken as bytes.
ROCKETMQ_C_LINKAGE int SetPullConsumerLogFileNumAndSize(CPullConsumer* consumer, int count, long mebibytes);

// Sets the minimum severity of log lines. The default is E_LOG_LEVEL_INFO.
ROCKETMQ_C_LINKAGE int SetPullConsumerLogLevel(CPullConsumer* consumer, CLogLevel level);

// Replaces the consumer group.
ROCKETMQ_C_LINKAGE int SetPullConsumerGroupID(CPullConsumer* consumer, const char* group);

// Returns the consumer group.
ROCKETMQ_C_LINKAGE const char* GetPullConsumerGroupID(CPullConsumer* consumer);
