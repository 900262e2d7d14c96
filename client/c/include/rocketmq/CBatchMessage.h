// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CCommon.h"
#include "CMessage.h"

// Messages that SendBatchMessage() sends in one request. They must have the same topic and no delay.
//
// Threads: several threads may send a batch while none changes it.
typedef struct CBatchMessage CBatchMessage;

// Creates an empty batch.
ROCKETMQ_C_LINKAGE CBatchMessage* CreateBatchMessage(void);

// rocketmq-client-cpp declares this function without a prototype, and C programs pass it a topic, which is
// ignored. Unlike such a declaration, the macro also works in C23 and with -Wstrict-prototypes.
#ifndef __cplusplus
#define CreateBatchMessage(...) CreateBatchMessage()
#endif

// Appends a copy of `message`.
ROCKETMQ_C_LINKAGE int AddMessage(CBatchMessage* batch, CMessage* message);

// Frees a batch and its copies of the messages.
ROCKETMQ_C_LINKAGE int DestroyBatchMessage(CBatchMessage* batch);
