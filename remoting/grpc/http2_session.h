// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/grpc/grpc_call.h"
#include "remoting/rpc/protocol_session.h"

struct nghttp2_session;

namespace orbitmq::net {

// gRPC over HTTP/2 on one connection: message framing, trailers and flow control, on top of nghttp2.
//
// Threads: the connection's I/O executor.
// Invariants:
// 1. The service's handler never runs inside nghttp2, so it may write to any call.
// 2. A stream's window opens only while PartialFrames admits its message, so a large request that must wait
//    does not block the other calls of the connection.
// 3. A bad call ends with a gRPC status. A violation of HTTP/2 ends the stream or the connection, as nghttp2
//    decides.
// 4. A stream can get its status at any point of its request, even between two headers. The rest of the
//    request is then discarded.
class Http2Session final : public ProtocolSession, public std::enable_shared_from_this<Http2Session> {
 public:
  // Each message is preceded by a compression flag and its length.
  static constexpr size_t kPrefixBytes = 5;

  Http2Session(ServerConnection& connection, std::shared_ptr<const GrpcService> service);
  ~Http2Session() override;

  void OnInput(std::string_view input) override;
  size_t unfinished_bytes() const override { return unfinished_bytes_; }
  size_t unsent_bytes() const override { return backlog_->blocked.load(std::memory_order_relaxed); }
  size_t held_bytes() const override { return backlog_->held.bytes_in_use(); }
  size_t memory_bytes() const override;
  void GoAway() override;
  void Flush() override;
  void OnDrained() override;
  void OnIdle() override;
  void OnClosed() override;

  // For GrpcCall. They ignore a stream that has ended.
  void AssignToClient(int32_t stream_id, std::shared_ptr<ResponseBacklog> backlog);
  void WhenReceived(int32_t stream_id, Completion<Done> done);
  void Write(int32_t stream_id, std::string_view message);
  void Finish(int32_t stream_id, GrpcStatus status, std::string_view text);

  const std::shared_ptr<ResponseBacklog>& backlog() const { return backlog_; }

 private:
  struct Stream;
  struct Callbacks;
  Stream* Find(int32_t stream_id);
  void OnHeader(Stream& stream, std::string_view name, std::string_view value);
  void OnHeadersEnd(Stream& stream);
  void OnData(Stream& stream, std::string_view data);
  void OnRequestEnd(Stream& stream);
  void Dispatch(Stream& stream);
  void TrackInput(Stream& stream);
  void ReleaseInput(Stream& stream);
  void TrackOutput(Stream& stream);
  void SetUnsentBytes(Stream& stream, size_t bytes);
  void AwaitReceipt(Stream& stream);
  void OpenWindow(Stream& stream);
  void StartOutput(Stream& stream);
  void Close(Stream& stream);
  void ScheduleFlush();

  ServerConnection& connection_;
  const std::shared_ptr<const GrpcService> service_;
  size_t library_bytes_ = 0;  // Allocated by `session_`.
  nghttp2_session* session_ = nullptr;
  std::map<int32_t, std::unique_ptr<Stream>> streams_;
  std::vector<int32_t> received_on_;   // The streams on which the current input has delivered something.
  std::vector<GrpcRequest> requests_;  // Completed by the current input.
  const std::shared_ptr<ResponseBacklog> backlog_;
  // WhenReceived of the streams whose trailers have been sent, by stream id.
  std::map<int32_t, Completion<Done>> awaiting_ping_;
  std::map<int32_t, Completion<Done>> awaiting_drain_;
  bool multiplexed_ = false;  // Whether the peer has ever had two streams open.
  size_t excess_metadata_bytes_ = 0;
  size_t unfinished_bytes_ = 0;
  bool probed_ = false;  // Whether OnIdle has sent a PING since the last input.
  bool flush_scheduled_ = false;
  bool closed_ = false;
};

}  // namespace orbitmq::net
