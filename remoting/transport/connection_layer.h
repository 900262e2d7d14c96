// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "common/env/network.h"

namespace orbitmq::net {

// A connection that receives the events of another one, and passes its output through unchanged.
//
// Threads: the connection's executor.
class ConnectionLayer : public Connection, public ConnectionEvents {
 public:
  explicit ConnectionLayer(std::unique_ptr<Connection> raw) : raw_(std::move(raw)) {}

  void Write(BytesChain pieces) override { raw_->Write(std::move(pieces)); }
  size_t PendingBytes() const override { return raw_->PendingBytes(); }
  void PauseReading() override { raw_->PauseReading(); }
  void ResumeReading() override { raw_->ResumeReading(); }
  void CloseAfterFlush() override { raw_->CloseAfterFlush(); }
  const Endpoint& local() const override { return raw_->local(); }
  const Endpoint& remote() const override { return raw_->remote(); }
  std::string certificate_name() const override { return raw_->certificate_name(); }
  Executor& executor() const override { return raw_->executor(); }

 protected:
  const std::unique_ptr<Connection> raw_;
};

}  // namespace orbitmq::net
