// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "CCommon.h"

// Returns a description of the last failure on the calling thread, or "" if there was none. A successful call
// does not clear it. The text is valid UTF-8, and is overwritten by the thread's next failure.
ROCKETMQ_C_LINKAGE const char* GetLatestErrorMessage(void);
