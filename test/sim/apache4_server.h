// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/protocol/frame_decoder.h"

namespace orbitmq::sim {

// A fake server that, like Apache's 4.x NameServer, never responds to a request code that it does not know.
class Apache4Server final {
 public:
  // `bodies` has the body of the successful response for each known code.
  Apache4Server(Env& env, const Endpoint& at, std::map<int32_t, std::string> bodies)
      : loop_(env.NewExecutor({"apache4", ExecutorKind::kIo})), bodies_(std::move(bodies)) {
    auto on_accept = [this](std::unique_ptr<Connection> accepted) {
      sessions_.push_back(std::make_unique<Session>(*this, std::move(accepted)));
    };
    listener_ = env.network()
                    .Listen({.address = at, .executors = {loop_.get()}},
                            std::make_shared<UniqueFunction<void(std::unique_ptr<Connection>)>>(on_accept))
                    .value();
  }
  ~Apache4Server() { loop_->Stop(); }

  int received(int32_t code) { return received_[code]; }

 private:
  struct Session final : ConnectionEvents {
    Session(Apache4Server& server, std::unique_ptr<Connection> accepted)
        : owner(server), connection(std::move(accepted)) {
      connection->Start(this);
    }
    size_t OnInput(std::string_view input) override {
      size_t consumed = 0;
      while (const auto frame = proto::NextFrame(input.substr(consumed)).value()) {
        consumed += frame->frame_bytes;
        Respond(decoder.Decode(*frame).value());
      }
      return consumed;
    }
    void Respond(const proto::CommandView& request) {
      constexpr int32_t kVersion497 = 407;
      ++owner.received_[request.code];
      const auto known = owner.bodies_.find(request.code);
      if (known == owner.bodies_.end()) return;
      proto::Command response;
      response.flag = proto::kFlagResponse;
      response.language = proto::Language::kJava;
      response.version = kVersion497;
      response.opaque = request.opaque;
      response.body.emplace_back(std::string(known->second));
      connection->Write(proto::EncodeFrame(response, request.serialize).value());
    }
    void OnDrained() override {}
    void OnClosed(const Status&) override { connection.reset(); }

    Apache4Server& owner;
    std::unique_ptr<Connection> connection;
    proto::CommandDecoder decoder;
  };

  std::unique_ptr<Executor> loop_;
  const std::map<int32_t, std::string> bodies_;
  std::map<int32_t, int> received_;
  std::vector<std::unique_ptr<Session>> sessions_;
  std::unique_ptr<Listener> listener_;
};

}  // namespace orbitmq::sim
