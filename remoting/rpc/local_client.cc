// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/local_client.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/protocol/limits.h"

namespace orbitmq::net {

// Requests and responses are encoded as on a socket, so that the server needs no second code path and applies
// its frame limits. Threads: `io`.
class LocalClient::Pipe final : public std::enable_shared_from_this<Pipe> {
 public:
  class ServerEnd;
  Pipe(const Clock& clock, Executor& executor, size_t queued_bytes_max, LocalClientOptions options)
      : io(executor), clock_(clock), queued_bytes_max_(queued_bytes_max), options_(std::move(options)) {}

  void Call(proto::Command request, Duration timeout, Completion<proto::Command> done) {
    const Opaque opaque = request.opaque = last_opaque_ = last_opaque_ == INT32_MAX ? 1 : last_opaque_ + 1;
    request.flag = 0;
    if (const Status queued = Submit(request); !queued.ok()) return done(queued);
    const MonoTime deadline = clock_.Monotonic() + timeout;
    calls_.insert_or_assign(opaque, PendingCall{std::move(done), deadline});
    ExpireAt(deadline);
  }

  // Responses are delivered in a later task, so the caller can register its pending call after submitting.
  Status Submit(const proto::Command& command) {
    CHECK_ON(io);
    if (server_ == nullptr) return {StatusCode::kUnavailable, "the in-process connection is closed"};
    if (input_.size() > queued_bytes_max_) return {StatusCode::kBusy, "too many requests are queued"};
    const auto frame = proto::EncodeFrame(command, proto::SerializeType::kBinary);
    if (!frame.ok()) return frame.status();
    for (const Bytes& piece : *frame) input_.append(piece.view());
    DeliverToServer();
    return {};
  }

  void Close() {
    if (server_ != nullptr) std::exchange(server_, nullptr)->OnClosed(Status::Ok());
  }

  Executor& io;

 private:
  struct PendingCall {
    Completion<proto::Command> done;
    MonoTime deadline;
  };

  // All calls share one timer, because a cancelled timer keeps its memory until it is due.
  void ExpireAt(MonoTime deadline) {
    if (deadline >= timer_due_) return;
    // The slack bounds how often Expire scans the calls.
    timer_due_ = deadline;
    timer_ = io.PostAt(deadline + std::chrono::milliseconds(10), [self = weak_from_this()] {
      if (const auto pipe = self.lock()) pipe->Expire();
    });
  }

  void Expire() {
    const MonoTime now = clock_.Monotonic();
    MonoTime next = timer_due_ = kNever;
    for (auto call = calls_.begin(); call != calls_.end();) {
      const auto& [opaque, pending] = *call++;
      if (pending.deadline > now) {
        next = std::min(next, pending.deadline);
      } else {
        Complete(opaque, Status(StatusCode::kUnknown, "the server did not respond in time"));
      }
    }
    ExpireAt(next);
  }

  void DeliverToServer() {
    if (server_ != nullptr && !paused_ && !input_.empty()) input_.erase(0, server_->OnInput(input_));
  }

  // The server writes only complete frames.
  void Receive(std::string_view frames) {
    while (!frames.empty()) {
      const auto frame = proto::NextFrame(frames, limits::kFrameBytesMax);
      ORBITMQ_CHECK(frame.ok() && frame->has_value(), "the server must write complete frames");
      const auto view = decoder_.Decode(**frame);
      if (!view.ok()) return Close();
      frames.remove_prefix((*frame)->frame_bytes);
      if (view->response()) {
        Complete(view->opaque, proto::ToOwned(*view));
      } else if (options_.on_request) {
        options_.on_request(proto::ToOwned(*view));
      }
    }
  }

  void Complete(Opaque opaque, Result<proto::Command> result) {
    if (auto call = calls_.extract(opaque)) call.mapped().done(std::move(result));
  }

  void NotifyClosed() {
    for (auto& [opaque, call] : std::exchange(calls_, {})) {
      call.done(Status(StatusCode::kUnknown, "the in-process connection closed before the response"));
    }
    if (options_.on_closed) options_.on_closed();
  }

  const Clock& clock_;
  const size_t queued_bytes_max_;
  LocalClientOptions options_;
  ConnectionEvents* server_ = nullptr;  // Null once the connection is closed.
  bool paused_ = false;
  std::string input_;  // Frames that the server has not consumed yet.
  Opaque last_opaque_ = 0;
  std::map<Opaque, PendingCall> calls_;
  Timer timer_;
  MonoTime timer_due_ = kNever;
  proto::CommandDecoder decoder_;
};

class LocalClient::Pipe::ServerEnd final : public Connection {
 public:
  explicit ServerEnd(std::shared_ptr<Pipe> pipe) : pipe_(std::move(pipe)) {}
  ~ServerEnd() override {
    pipe_->server_ = nullptr;
    PostToPipe(&Pipe::NotifyClosed);
  }

  void Start(ConnectionEvents* events) override { pipe_->server_ = events; }
  void Write(BytesChain pieces) override {
    std::string frames;
    frames.reserve(ChainBytes(pieces));
    for (const Bytes& piece : pieces) frames.append(piece.view());
    pipe_->io.Post([pipe = pipe_, frames = std::move(frames)] { pipe->Receive(frames); });
  }
  size_t PendingBytes() const override { return 0; }
  void PauseReading() override { pipe_->paused_ = true; }
  void ResumeReading() override {
    pipe_->paused_ = false;
    PostToPipe(&Pipe::DeliverToServer);
  }
  void CloseAfterFlush() override { PostToPipe(&Pipe::Close); }
  const Endpoint& local() const override { return local_; }
  const Endpoint& remote() const override { return pipe_->options_.remote; }
  Executor& executor() const override { return pipe_->io; }

 private:
  void PostToPipe(void (Pipe::*step)()) {
    pipe_->io.Post([pipe = pipe_, step] { (*pipe.*step)(); });
  }

  const std::shared_ptr<Pipe> pipe_;
  const Endpoint local_{"127.0.0.1", 0};
};

LocalClient::LocalClient(const Clock& clock, Executor& io, size_t queued_bytes_max,
                         LocalClientOptions options, UniqueFunction<void(std::unique_ptr<Connection>)> accept)
    : pipe_(std::make_shared<Pipe>(clock, io, queued_bytes_max, std::move(options))) {
  io.Post([pipe = pipe_, accept = std::move(accept)]() mutable {
    accept(std::make_unique<Pipe::ServerEnd>(pipe));
  });
}

LocalClient::~LocalClient() {
  pipe_->io.Post([pipe = pipe_] { pipe->Close(); });
}

void LocalClient::Call(proto::Command request, Duration timeout, Completion<proto::Command> done) {
  pipe_->io.Post([pipe = pipe_, request = std::move(request), timeout, done = std::move(done)]() mutable {
    pipe->Call(std::move(request), timeout, std::move(done));
  });
}

void LocalClient::Oneway(proto::Command request) {
  request.flag = proto::kFlagOneway;
  pipe_->io.Post([pipe = pipe_, request = std::move(request)] { (void)pipe->Submit(request); });
}

void LocalClient::Respond(Opaque opaque, proto::Command response) {
  response.flag = proto::kFlagResponse;
  response.opaque = opaque;
  pipe_->io.Post([pipe = pipe_, response = std::move(response)] { (void)pipe->Submit(response); });
}

}  // namespace orbitmq::net
