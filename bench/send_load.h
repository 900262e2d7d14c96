// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "bench/perf_plan.h"
#include "common/base/ids.h"
#include "common/base/random.h"
#include "common/env/env.h"
#include "common/env/network.h"
#include "remoting/protocol/command_codec.h"
#include "tools/load/load_generator.h"

namespace orbitmq::bench {

// A prebuilt send request for one queue. Only the opaque, the timestamps and the run id change per message.
class SendFrame final {
 public:
  static Result<SendFrame> Make(const PerfPlan& plan, const PerfQueue& queue);
  struct Variable {
    int32_t opaque = 0;        // At least kFirstOpaque, so always ten digits.
    std::string_view wall_ms;  // Thirteen digits.
    int64_t due_nanos = 0;
    uint64_t run_id = 0;
    int64_t deliver_ms = 0;  // Thirteen digits; used only for timer messages.
  };
  // Appends one complete frame.
  void AppendTo(std::string& out, const Variable& variable) const;
  size_t size() const { return bytes_.size(); }

  static constexpr int32_t kFirstOpaque = 1'000'000'000;

 private:
  std::string bytes_;
  size_t opaque_at_ = 0;
  size_t born_at_ = 0;
  size_t deliver_at_ = 0;  // 0 if this is not a timer message.
  size_t body_at_ = 0;
};

// A prebuilt request that commits a half message. Its numeric fields are zero-padded to a fixed width.
class CommitFrame final {
 public:
  explicit CommitFrame(const PerfPlan& plan);
  struct Variable {
    int32_t opaque = 0;  // SendFrame::kFirstOpaque or above.
    int64_t queue_offset = 0;
    LogOffset log_offset;
  };
  void AppendTo(std::string& out, const Variable& variable) const;

 private:
  std::string bytes_;
  size_t opaque_at_ = 0;
  size_t queue_offset_at_ = 0;
  size_t log_offset_at_ = 0;
};

// Signs the frame that begins at `begin` and ends `frames`. A signature covers the variable fields, so it
// cannot be prebuilt, and the frame is decoded and encoded again.
void SignLastFrame(std::string& frames, size_t begin, const net::RequestSigner& sign);

// The only fields of a reply that the load generator needs.
struct ScannedReply {
  int32_t opaque = 0;
  int32_t code = 0;
};
// Extracts both fields from a JSON header in the layout that Apache and OrbitMQ brokers write, without a full
// decode. Returns nullopt for any other layout; use the regular decoder then.
std::optional<ScannedReply> ScanReplyHeader(std::string_view json_header);

// One producer connection with a bounded number of requests in flight. It uses prebuilt frames and one write
// and one read per loop iteration, so that the broker is the bottleneck. With a fixed rate, latency is
// measured from the scheduled send time, which avoids coordinated omission. If the connection breaks,
// in-flight requests fail and it reconnects.
// Threads: owned by its loop.
class SendLoad final : private ConnectionEvents, private tools::LoadGenerator::Transport {
 public:
  // `index` selects the connection's broker and its first queue.
  SendLoad(Env& env, Executor& loop, const PerfPlan& plan, size_t index);
  // Calls `done` with OK once all sends have completed, including after Stop.
  void Start(Completion<Done> done);
  void Stop() { generator_.Stop(); }
  // Discards the results so far, to exclude the warm-up.
  void Reset() { tally_ = {}; }
  void Close();
  const PerfTally& tally() const { return tally_; }
  // Messages acknowledged since the start, including the warm-up.
  uint64_t acknowledged() const { return acknowledged_; }

 private:
  // An in-flight request. Its opaque encodes the slot index and a round number.
  struct Slot {
    int32_t opaque = 0;  // 0 = free.
    MonoTime due;
    MonoTime expires;
    bool committing = false;  // The half message is stored and the commit is in flight.
  };
  size_t OnInput(std::string_view input) override;
  void OnDrained() override {}
  void OnClosed(const Status& reason) override;
  void Connect();
  void OnReply(const proto::FrameView& frame, MonoTime now);
  Slot* SlotOf(int32_t opaque);  // Null if the request is no longer in flight.
  // Commits the half message that was just stored. Returns false if the reply is for a commit or has no
  // offset.
  bool Commit(int32_t opaque, std::string_view message_id, std::string_view queue_offset);
  void Complete(int32_t opaque, const Status& status, MonoTime now);
  bool CanSend() const override;
  void Send(MonoTime due, MonoTime now) override;
  void Flush() override;
  int64_t NextDeliverMs(int64_t now_ms);
  void CheckTimeouts();

  Env& env_;
  Executor& loop_;
  const PerfPlan& plan_;
  Endpoint address_;
  std::vector<SendFrame> frames_;  // One for each queue of the broker.
  size_t next_frame_;
  CommitFrame commit_;
  Random random_;
  std::vector<Slot> slots_;
  std::vector<size_t> free_slots_;
  int32_t round_ = 0;
  proto::CommandDecoder decoder_;
  std::unique_ptr<Connection> connection_;
  std::string commits_;  // Buffered for the next write.
  bool connecting_ = false;
  uint64_t acknowledged_ = 0;
  bool closed_ = false;
  std::string sends_;   // Buffered for the next write.
  int64_t now_ms_ = 0;  // The wall time for `sends_`; `wall_ms_` holds it as text.
  std::string wall_ms_;
  tools::LoadGenerator generator_;
  Timer retry_;
  Timer timeout_timer_;
  PerfTally tally_;
};

}  // namespace orbitmq::bench
