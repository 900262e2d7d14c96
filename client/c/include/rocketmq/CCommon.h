// SPDX-License-Identifier: Apache-2.0
// Definitions shared by all headers of librocketmq, the C API of OrbitMQ. The names, values and layouts are
// those of the C API of rocketmq-client-cpp, so programs built for that library run without recompiling.
//
// Rules for all functions:
//
// - An `int` result is a CStatus unless stated otherwise. After a failure, GetLatestErrorMessage() explains
//   it.
// - Pointer arguments must not be null unless stated otherwise. A null argument makes the function return
//   NULL_POINTER, or a null pointer if it returns one.
// - Strings are copied. A returned string belongs to its object, and is valid until that object is changed or
//   destroyed.
// - Functions on a producer or consumer are thread-safe, and may be called from its callbacks. No other call
//   on an object may be in progress when it is destroyed.
// - An option takes effect at the next start unless stated otherwise. Changing the group, the credentials or
//   the message model of a running client returns NOT_SUPPORT_NOW.
// - After fork(), the child cannot use a client that the parent started. It can shut that client down and
//   start it again, which does not affect the parent.
#pragma once

// For applications that mark their own declarations with it.
#ifndef ROCKETMQCLIENT_API
#define ROCKETMQCLIENT_API
#endif

// Marks a function of the library.
#if !defined(_WIN32)
#define ROCKETMQ_C_EXPORT __attribute__((visibility("default")))
#elif defined(ORBITMQ_BUILDING_LIBRARY)
#define ROCKETMQ_C_EXPORT __declspec(dllexport)
#else
#define ROCKETMQ_C_EXPORT
#endif
#ifdef __cplusplus
#define ROCKETMQ_C_LINKAGE extern "C" ROCKETMQ_C_EXPORT
#else
#define ROCKETMQ_C_LINKAGE ROCKETMQ_C_EXPORT
#endif

// Lets an enum hold any int in C++, as it does in C, so that the library can reject invalid values.
#ifdef __cplusplus
#define ROCKETMQ_INT_ENUM : int
#else
#define ROCKETMQ_INT_ENUM
#endif

// Sizes of character arrays, including the terminating NUL.
#define MAX_MESSAGE_ID_LENGTH 256
#define MAX_TOPIC_LENGTH 512
#define MAX_BROKER_NAME_ID_LENGTH 256
#define MAX_SDK_VERSION_LENGTH 256

// The result of a call.
typedef enum _CStatus_ ROCKETMQ_INT_ENUM {
  OK = 0,
  NULL_POINTER = 1,   // An argument is null, or the argument of a setter is invalid.
  MALLOC_FAILED = 2,  // Out of memory.

  PRODUCER_ERROR_CODE_START = 10,
  PRODUCER_START_FAILED = 10,
  PRODUCER_SEND_SYNC_FAILED = 11,
  PRODUCER_SEND_ONEWAY_FAILED = 12,
  PRODUCER_SEND_ORDERLY_FAILED = 13,
  PRODUCER_SEND_ASYNC_FAILED = 14,
  PRODUCER_SEND_ORDERLYASYNC_FAILED = 15,
  PRODUCER_SEND_TRANSACTION_FAILED = 16,

  PUSHCONSUMER_ERROR_CODE_START = 20,
  PUSHCONSUMER_START_FAILED = 20,

  PULLCONSUMER_ERROR_CODE_START = 30,
  PULLCONSUMER_START_FAILED = 30,
  PULLCONSUMER_FETCH_MQ_FAILED = 31,
  PULLCONSUMER_FETCH_MESSAGE_FAILED = 32,

  Not_Support = 500,    // Never returned by this library.
  NOT_SUPPORT_NOW = -1  // The feature is not supported, or the client is in the wrong state for the call.
} CStatus;

// The minimum severity of log lines. FATAL turns the log off. TRACE and LEVEL_NUM mean DEBUG.
typedef enum _CLogLevel_ ROCKETMQ_INT_ENUM {
  E_LOG_LEVEL_FATAL = 1,
  E_LOG_LEVEL_ERROR = 2,
  E_LOG_LEVEL_WARN = 3,
  E_LOG_LEVEL_INFO = 4,
  E_LOG_LEVEL_DEBUG = 5,
  E_LOG_LEVEL_TRACE = 6,
  E_LOG_LEVEL_LEVEL_NUM = 7
} CLogLevel;

// How the members of a consumer group divide messages.
typedef enum _CMessageModel_ ROCKETMQ_INT_ENUM {
  BROADCASTING = 0,  // Every member receives every message. It retries a failed one for about 2 minutes.
  CLUSTERING = 1     // Each message goes to one member.
} CMessageModel;

// Whether a client writes trace records to the topic RMQ_SYS_TRACE_TOPIC.
typedef enum _CTraceModel_ ROCKETMQ_INT_ENUM {
  OPEN = 0,  // Tracing is on.
  CLOSE = 1  // Tracing is off.
} CTraceModel;
