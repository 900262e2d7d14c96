// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CCommon.h"

// Durability of a successful send. The master has the message. OrbitMQ's brokers return only E_SEND_OK.
typedef enum E_CSendStatus_ ROCKETMQ_INT_ENUM {
  E_SEND_OK = 0,                   // The message is stored with the configured durability.
  E_SEND_FLUSH_DISK_TIMEOUT = 1,   // The synchronous flush timed out.
  E_SEND_FLUSH_SLAVE_TIMEOUT = 2,  // The slave did not acknowledge the message in time.
  E_SEND_SLAVE_NOT_AVAILABLE = 3   // Synchronous replication is configured, but no slave is in sync.
} CSendStatus;

// The result of a successful send.
typedef struct _SendResult_ {
  CSendStatus sendStatus;
  // The id that consumers see. For a batch, the comma-separated ids of as many leading messages as fit.
  char msgId[MAX_MESSAGE_ID_LENGTH];
  // The offset of the message in its queue. For a batch, the offset of the first message.
  long long offset;
} CSendResult;
