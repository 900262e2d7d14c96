// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/base/memory_budget.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/transport/deadline_wheel.h"
#include "remoting/transport/liveness.h"
#include "remoting/transport/transport.h"

namespace orbitmq::net {

class ClientLink;

// The protocol has no ping, but every server since 5.0 responds to an unknown request code, so this code is
// deliberately absent from codes.def.
inline constexpr int32_t kPingRequestCode = 900000;
// A connection is closed after this many idle ticks, which together make RpcClientOptions::idle_timeout.
inline constexpr int kLinkIdleTicksMax = 4;

// One call, from Call() until it completes. A one-way request completes when it is written to the connection.
struct ClientCall final : DeadlineWheel::Entry {
  Endpoint to;
  int32_t code = 0;
  Opaque opaque = 0;
  bool oneway = false;
  bool is_signed = false;
  MonoTime deadline;
  Completion<proto::Command> done;                // A two-way call has either `done` or `done_with_view`.
  Completion<proto::CommandView> done_with_view;  // Reads the reply in the receive buffer.
  Completion<Done> sent;                          // Optional, for a one-way request.
  BytesChain frame;
  size_t frame_bytes = 0;
  BytesChain parts;  // The body received so far, for a multi-frame response.
  MemoryBudget::Units reservation;
  ClientLink* link = nullptr;
  bool written = false;              // The frame was written to the connection and may be sent at any moment.
  uint64_t stream_begin = 0;         // The frame's position in the connection's byte stream, once written.
  Duration transfer_time_before{0};  // The link's transfer time when the frame was written.

  void Fail(const Status& why) {
    if (done_with_view) {
      done_with_view(why);
    } else if (done) {
      done(why);
    } else if (sent) {
      sent(why);
    }
  }
  void Complete(const proto::CommandView& reply);
};

// State shared by all links of a client. Threads: the loop; `budget` from any thread.
struct ClientCore final : std::enable_shared_from_this<ClientCore> {
  ClientCore(Env& environment, RpcClientOptions settings, Executor& executor);
  ClientLink& LinkTo(const Endpoint& endpoint);
  void Submit(std::unique_ptr<ClientCall> call);
  // See RpcClient::Flush.
  void Flush(MonoTime deadline, Completion<Done> done);
  void Shutdown();
  // The periodic tick runs while links exist. It closes idle connections and deletes unused links.
  void ScheduleTick();
  void Tick();

  Env& env;
  const RpcClientOptions options;
  Executor& loop;
  Random random;
  MemoryBudget budget;
  DeadlineWheel deadlines;
  std::map<Endpoint, std::unique_ptr<ClientLink>> links;  // Ordered, so that the simulator can replay runs.
  std::unordered_map<int32_t, UniqueFunction<void(RpcClient::Incoming)>> incoming;
  UniqueFunction<void(const Endpoint&)> on_closed;
  Timer tick;
  bool ticking = false;
  bool shut_down = false;
};

// The connection to one endpoint. It is opened on demand and kept while it is in use. A connection that
// Liveness finds dead is aborted; the next call resolves the host name again and reconnects.
//
// Once a response has revealed one of Apache's 4.x servers (apache4_peers.h), the link answers the newer
// requests itself, with REQUEST_CODE_NOT_SUPPORTED.
// Threads: the loop.
class ClientLink final : public ConnectionEvents {
 public:
  ClientLink(ClientCore& core, Endpoint to) : core_(core), to_(std::move(to)) {}
  ~ClientLink() override;

  void Submit(std::unique_ptr<ClientCall> call);
  // Fails a call whose deadline has passed, unless transfers have extended it.
  void Expire(ClientCall& call);
  void Close(const Status& why);
  // One step of the idle check. Returns false when the link is no longer needed.
  bool Tick();
  // Returns whether every request has been sent: none is queued in the link or in the connection's send
  // buffer.
  bool AllSent() const;

  size_t OnInput(std::string_view input) override;
  void OnDrained() override;
  void OnClosed(const Status& why) override;

 private:
  enum class State : uint8_t { kDown, kConnecting, kUp };
  // What the first response on this connection has revealed.
  enum class Peer : uint8_t { kUnknown, kProbed, kApache4, kCurrent };
  // Why a link closed. Determines the status of its pending calls.
  enum class CloseCause : uint8_t { kBroken, kShutdown };

  // See RpcClientOptions::timeout_excludes_transfers.
  MonoTime ExtendedDeadline(const ClientCall& call) const;
  void Connect();
  void OnConnected(Result<std::unique_ptr<Connection>> result);
  void BackOff(const Status& why);
  void WriteQueued();
  // Whether others on the network can read this connection.
  bool IsExposed() const;
  bool MayCarryCredentials() const;
  void Write(BytesChain frame);
  // The stream position up to which bytes have left this process.
  uint64_t SentBytes() const;
  void ReleaseSentFrames();
  void ScheduleLivenessCheck();
  void CheckLiveness();
  // Sends a request whose response is ignored.
  void Ping(int32_t code);
  // The pending calls that a 4.x server would not understand, oldest first.
  std::vector<Opaque> CallsUnknownToApache4() const;
  void IdentifyPeer(const proto::CommandView& response);
  void RejectLater(std::unique_ptr<ClientCall> call);
  // Returns whether TCP has been retransmitting for longer than a single lost packet would explain.
  bool Stalled() const;
  void DropDeadConnection(std::string_view symptom);
  void Disconnect(const Status& why, CloseCause cause);
  void FailCalls(const Status& why, CloseCause cause, uint64_t sent_bytes);
  Status OnFrame(const proto::FrameView& frame);
  void OnResponse(const proto::CommandView& view);
  void OnRequest(const proto::CommandView& view);
  void SendReply(uint64_t connection_id, proto::SerializeType serialize, proto::Command reply);
  // Fails a call from a separate task, so that its completion never runs inside Call().
  void FailLater(std::unique_ptr<ClientCall> call, Status why);
  std::unique_ptr<ClientCall> TakeCall(Opaque opaque);

  ClientCore& core_;
  const Endpoint to_;
  State state_ = State::kDown;
  Peer peer_ = Peer::kUnknown;
  std::unique_ptr<Connection> connection_;
  Transport* transport_ = nullptr;  // Points into connection_.
  Liveness liveness_;
  Timer liveness_timer_;
  bool liveness_scheduled_ = false;
  uint64_t connection_id_ = 0;  // Incremented per connection attempt, to detect stale events.
  proto::CommandDecoder decoder_;
  std::unordered_map<Opaque, std::unique_ptr<ClientCall>> calls_;
  std::deque<Opaque>
      unwritten_calls_;         // Calls not yet written. Ids that are no longer in calls_ are skipped.
  uint64_t written_bytes_ = 0;  // The stream position after the last frame written to the connection.
  struct UnsentFrame {
    uint64_t end;
    MemoryBudget::Units reservation;
    std::unique_ptr<ClientCall> oneway;  // Set if the caller waits for a one-way request to be sent.
  };
  std::deque<UnsentFrame> unsent_frames_;
  // The total time spent waiting for the rest of a frame. A wait counts only once more input has ended it, so
  // a stalled transfer extends no deadline.
  Duration transfer_time_{0};
  std::optional<MonoTime> partial_input_at_;  // When the last input arrived, if it ended within a frame.
  MonoTime connected_at_;
  bool received_frame_ = false;       // The peer sent a frame on this connection.
  bool exposed_credentials_ = false;  // See RpcClientOptions::on_plaintext_credentials.
  bool active_ = true;
  int idle_ticks_ = 0;
  Duration backoff_{0};
  MonoTime retry_at_;
  Status last_failure_;
};

}  // namespace orbitmq::net
