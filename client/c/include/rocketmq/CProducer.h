// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CBatchMessage.h"
#include "CCommon.h"
#include "CErrorMessage.h"
#include "CMQException.h"
#include "CMessage.h"
#include "CMessageExt.h"
#include "CSendResult.h"
#include "CTransactionStatus.h"

// Sends messages. Create it, set its options, start it, and share it among threads.
typedef struct CProducer CProducer;

// Returns the queue for a message, from 0 to `count` - 1. Any other value fails the send. Runs on the thread
// that sends.
typedef int (*QueueSelectorCallback)(int count, CMessage* message, void* argument);

// These callbacks receive the outcome of an asynchronous send, on a thread of the library.
typedef void (*CSendSuccessCallback)(CSendResult result);
typedef void (*CSendExceptionCallback)(CMQException error);
typedef void (*COnSendSuccessCallback)(CSendResult result, CMessage* message, void* argument);
typedef void (*COnSendExceptionCallback)(CMQException error, CMessage* message, void* argument);

// Runs the local transaction after the half message is stored, on the thread that sends.
typedef CTransactionStatus (*CLocalTransactionExecutorCallback)(CProducer* producer, CMessage* message,
                                                                void* argument);

// Reports the outcome of a transaction that the broker has found open. The message may come from another
// process of the group, so decide from durable state. Runs on the library's thread, one call at a time.
typedef CTransactionStatus (*CLocalTransactionCheckerCallback)(CProducer* producer, CMessageExt* message,
                                                               void* argument);

// Creates a producer. Unless `group` has 1 to 120 characters from `[A-Za-z0-9_%|-]`, the producer uses the
// group DEFAULT_CPP_PRODUCER.
ROCKETMQ_C_LINKAGE CProducer* CreateProducer(const char* group);

// The same as CreateProducer(). Every such producer can send in order.
ROCKETMQ_C_LINKAGE CProducer* CreateOrderlyProducer(const char* group);

// Creates a producer for SendMessageTransaction(), which is the only send that it supports. It starts only
// with a valid `group`. `argument` is passed to `checker`, and may be null.
ROCKETMQ_C_LINKAGE CProducer* CreateTransactionProducer(const char* group,
                                                        CLocalTransactionCheckerCallback checker,
                                                        void* argument);

// Validates the options and starts the producer, unless it is running. Returns PRODUCER_START_FAILED on
// failure.
ROCKETMQ_C_LINKAGE int StartProducer(CProducer* producer);

// Waits for pending sends, open transactions and callbacks, then releases the producer's threads and
// connections. Inside one of its callbacks, returns without waiting. The producer can be started again.
ROCKETMQ_C_LINKAGE int ShutdownProducer(CProducer* producer);

// Shuts the producer down if necessary, and frees it.
ROCKETMQ_C_LINKAGE int DestroyProducer(CProducer* producer);

// Returns the name and version of the library.
ROCKETMQ_C_LINKAGE const char* ShowProducerVersion(CProducer* producer);

// Sets the NameServers, as `host:port;host:port`. The default is the environment variable NAMESRV_ADDR. A
// leading `http://` is ignored. If the host name starts with `MQ_INST_`, its first label is the namespace of
// all topics and groups.
ROCKETMQ_C_LINKAGE int SetProducerNameServerAddress(CProducer* producer, const char* addresses);

// Looking up the NameServers over HTTP is not supported. Unless `url` is empty, the client starts only if its
// NameServers are also set by address.
ROCKETMQ_C_LINKAGE int SetProducerNameServerDomain(CProducer* producer, const char* url);

// Signs requests with these keys. If both are empty, the client uses ORBITMQ_ACCESS_KEY and
// ORBITMQ_SECRET_KEY; if only one is, it fails to start. `channel` is ignored, and may be null.
ROCKETMQ_C_LINKAGE int SetProducerSessionCredentials(CProducer* producer, const char* access_key,
                                                     const char* secret_key, const char* channel);

// Enables TLS if `enabled` is not 0.
ROCKETMQ_C_LINKAGE int SetProducerSsl(CProducer* producer, int enabled);

// Sets the properties file with the TLS settings. The default is `/etc/rocketmq/tls.properties`, if it
// exists. The keys are `tls.client.` followed by `certPath`, `keyPath`, `keyPassword`, `trustCertPath` and
// `authServer`. If that is omitted, the server's certificate is verified if the file has `trustCertPath` or
// `tls.server.mode=enforcing`.
ROCKETMQ_C_LINKAGE int SetProducerSslPropertyFile(CProducer* producer, const char* path);

// Sets the directory for the log file, `client-<pid>-<number>.log`. The default is the environment variable
// ROCKETMQ_CLIENT_LOG_DIR, or else `~/logs/rocketmq-client`. Unless that variable or one of the three log
// options is set, the client has no log file, and writes warnings and errors to stderr.
ROCKETMQ_C_LINKAGE int SetProducerLogPath(CProducer* producer, const char* directory);

// Sets how many log files to keep (limited to 1 to 1000, default 3), and the size of each in MiB (at least 1,
// default 100). A size of 1048576 or more is taken as bytes.
ROCKETMQ_C_LINKAGE int SetProducerLogFileNumAndSize(CProducer* producer, int count, long mebibytes);

// Sets the minimum severity of log lines. The default is E_LOG_LEVEL_INFO.
ROCKETMQ_C_LINKAGE int SetProducerLogLevel(CProducer* producer, CLogLevel level);

// Sets a name that is appended to the client id. Client ids are unique with or without it.
ROCKETMQ_C_LINKAGE int SetProducerInstanceName(CProducer* producer, const char* name);

// Turns message tracing on or off. It is off by default.
ROCKETMQ_C_LINKAGE int SetProducerMessageTrace(CProducer* producer, CTraceModel trace);

// Replaces the producer group.
ROCKETMQ_C_LINKAGE int SetProducerGroupName(CProducer* producer, const char* group);

// Sets the timeout of one attempt: at least 1 ms, default 3000 ms. A send gets five times as long unless
// stated otherwise, but at most 1 day. That total applies immediately.
ROCKETMQ_C_LINKAGE int SetProducerSendMsgTimeout(CProducer* producer, int milliseconds);

// Sets the zlib level for bodies of 4096 bytes or more: 1 to 9, 0 for no compression, or -1 for the default,
// 5. StartProducer() checks the range.
ROCKETMQ_C_LINKAGE int SetProducerCompressLevel(CProducer* producer, int level);

// Sets the maximum size of a body: at least 1 byte, default 4 MiB. No body or batch can exceed 15 MiB.
// Applies immediately.
ROCKETMQ_C_LINKAGE int SetProducerMaxMessageSize(CProducer* producer, int bytes);

// Sends a message and waits for the broker. Returns PRODUCER_SEND_SYNC_FAILED on failure; the error text says
// if the message may have been stored anyway.
ROCKETMQ_C_LINKAGE int SendMessageSync(CProducer* producer, CMessage* message, CSendResult* result);

// Like SendMessageSync(), for a batch. Its messages are stored consecutively in one queue.
ROCKETMQ_C_LINKAGE int SendBatchMessage(CProducer* producer, CBatchMessage* batch, CSendResult* result);

// Queues a message for sending without a response. It waits and buffers like SendMessageAsync(). Call
// ShutdownProducer() before exiting, or queued messages are lost. Returns PRODUCER_SEND_ONEWAY_FAILED on
// failure.
ROCKETMQ_C_LINKAGE int SendMessageOneway(CProducer* producer, CMessage* message);

// Like SendMessageOneway(), to the queue that `selector` chooses. `argument` may be null.
ROCKETMQ_C_LINKAGE int SendMessageOnewayOrderly(CProducer* producer, CMessage* message,
                                                QueueSelectorCallback selector, void* argument);

// Sends a message to the queue that `selector` chooses, and waits for the broker. After a temporary failure,
// repeats the send up to `retries` times, each with the timeout of one attempt; this can store duplicates.
// Returns PRODUCER_SEND_ORDERLY_FAILED on failure.
ROCKETMQ_C_LINKAGE int SendMessageOrderly(CProducer* producer, CMessage* message,
                                          QueueSelectorCallback selector, void* argument, int retries,
                                          CSendResult* result);

// Sends messages with equal keys to the same queue, and stores the key in the property __SHARDINGKEY. The
// queue is `std::hash<std::string>` of the key modulo the queue count, as in rocketmq-client-cpp; the Java
// client and the C++ SDK use a different hash. The send gets the time of four attempts. Returns
// PRODUCER_SEND_ORDERLY_FAILED on failure.
ROCKETMQ_C_LINKAGE int SendMessageOrderlyByShardingKey(CProducer* producer, CMessage* message,
                                                       const char* key, CSendResult* result);

// Sends a message without waiting for the broker. Waits only while working brokers catch up with 64 MiB of
// pending sends. In an outage, buffers up to 256 MiB, and then calls `on_failure`.
//
// If it returns OK, exactly one of the callbacks is called. Otherwise it returns PRODUCER_SEND_ASYNC_FAILED
// and calls neither.
ROCKETMQ_C_LINKAGE int SendMessageAsync(CProducer* producer, CMessage* message,
                                        CSendSuccessCallback on_success, CSendExceptionCallback on_failure);

// Like SendMessageAsync(), but also passes `message` and `argument` to the callback, which may destroy the
// message. `argument` may be null.
ROCKETMQ_C_LINKAGE int SendAsync(CProducer* producer, CMessage* message, COnSendSuccessCallback on_success,
                                 COnSendExceptionCallback on_failure, void* argument);

// Like SendMessageAsync(), to the queue that `selector` chooses. Blocks until the topic's route is known.
// `argument` may be null. Returns PRODUCER_SEND_ORDERLYASYNC_FAILED on failure.
ROCKETMQ_C_LINKAGE int SendMessageOrderlyAsync(CProducer* producer, CMessage* message,
                                               QueueSelectorCallback selector, void* argument,
                                               CSendSuccessCallback on_success,
                                               CSendExceptionCallback on_failure);

// Stores a half message, calls `executor` and reports its outcome to the broker. Changes `message`, so that
// GetMessageId() returns its id inside `executor`. `argument` may be null.
//
// Returns OK whatever `executor` decides; if the report is lost, the broker calls the checker. Returns
// PRODUCER_SEND_TRANSACTION_FAILED if the half message could not be stored, in which case `executor` was not
// called, or if `executor` threw a C++ exception.
ROCKETMQ_C_LINKAGE int SendMessageTransaction(CProducer* producer, CMessage* message,
                                              CLocalTransactionExecutorCallback executor, void* argument,
                                              CSendResult* result);
