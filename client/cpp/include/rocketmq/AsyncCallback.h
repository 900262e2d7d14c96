// SPDX-License-Identifier: Apache-2.0
// The callbacks of asynchronous calls. Unless the call throws, exactly one of onSuccess() and onException()
// runs, at the latest during the client's shutdown. An exception from a callback is logged.
//
// Threads: each client runs its callbacks one at a time, on a thread of its own. They may call the client.
#pragma once

#include "MQClientException.h"
#include "PullResult.h"
#include "SendResult.h"

namespace rocketmq {

// The base of all callbacks.
struct ROCKETMQ_CLASS AsyncCallback {};

// Whether the library deletes a SendCallback after calling it.
enum sendCallbackType { noAutoDeleteSendCallback, autoDeleteSendCallback };

// Receives the outcome of a send. One object may serve many sends, and must outlive them.
class ROCKETMQ_CLASS SendCallback : public AsyncCallback {
 public:
  virtual ~SendCallback() = default;
  virtual void onSuccess(SendResult& result) = 0;
  virtual void onException(MQException& error) = 0;
  virtual sendCallbackType getSendCallbackType() { return noAutoDeleteSendCallback; }
};

// A callback for one send, allocated with `new`. The library deletes it, unless the send call throws.
class ROCKETMQ_CLASS AutoDeleteSendCallBack : public SendCallback {
 public:
  sendCallbackType getSendCallbackType() override { return autoDeleteSendCallback; }
};

// Receives the outcome of a pull, and must outlive it.
class ROCKETMQ_CLASS PullCallback : public AsyncCallback {
 public:
  virtual ~PullCallback() = default;
  // `may_continue` is always true: a pull that a shutdown interrupts goes to onException().
  virtual void onSuccess(MQMessageQueue& queue, PullResult& result, bool may_continue) = 0;
  virtual void onException(MQException& error) = 0;
};

}  // namespace rocketmq
