// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "common/env/network.h"
#include "remoting/transport/event_loop.h"
#include "remoting/transport/transport.h"

struct event;

namespace orbitmq::net {

// Numeric host and port. An IPv4 address that is mapped into IPv6 is written as IPv4.
Endpoint EndpointOf(const sockaddr* address);

// A Connection on a non-blocking TCP socket.
//
// Reading: one recv of at most 256 KiB per loop iteration, into a buffer shared by all connections of the
// loop. A connection keeps only unconsumed input, so an idle one owns no buffer. Writing: data is batched and
// sent with one sendmsg at the end of the iteration.
class TcpConnection final : public Connection, public Transport, private IterationHook {
 public:
  // The socket must be connected and non-blocking. Call this on the executor.
  TcpConnection(Socket socket, ThreadExecutor& executor);
  ~TcpConnection() override;

  void Start(ConnectionEvents* events) override;
  void Write(BytesChain pieces) override;
  size_t PendingBytes() const override { return pending_bytes_; }
  void PauseReading() override;
  void ResumeReading() override;
  void CloseAfterFlush() override;
  const Endpoint& local() const override { return local_; }
  const Endpoint& remote() const override { return remote_; }
  Executor& executor() const override { return executor_; }

  Duration StalledFor() const override;
  void EnableFastKeepalive() override;
  void Abort() override;

 private:
  // Unsent data. Small pieces are coalesced by copying; large ones are held by reference.
  struct Outgoing {
    std::string copied;
    Bytes shared;
    std::string_view view() const { return shared.empty() ? std::string_view(copied) : shared.view(); }
  };
  // Input that OnInput has not consumed.
  struct Leftover {
    std::unique_ptr<char[]> memory;
    size_t size = 0;
    size_t capacity = 0;
  };

  static void OnReadable(SocketHandle fd, short what, void* self);
  static void OnWritable(SocketHandle fd, short what, void* self);
  void OnIterationEnd() override;
  void ReadOnce();
  void Deliver(char* from, size_t size);
  void KeepLeftover(const char* from, size_t size);
  void ReserveLeftover(size_t capacity);
  void OnEof();
  bool SendOnce();
  void ConsumeSent(size_t sent);
  void SendFailed(const Status& why);
  void Fail(const Status& why);
  void StopWatching();

  ThreadExecutor& executor_;
  Socket socket_;
  Endpoint local_;
  Endpoint remote_;
  ConnectionEvents* events_ = nullptr;
  event* read_event_ = nullptr;
  event* write_event_ = nullptr;
  Leftover leftover_;
  std::deque<Outgoing> outgoing_;
  size_t front_sent_bytes_ = 0;  // Bytes of outgoing_.front() that have already been sent.
  size_t pending_bytes_ = 0;
  bool reading_ = false;
  bool write_blocked_ = false;
  bool above_high_watermark_ = false;  // PendingBytes was above the high-water mark.
  bool closing_ = false;               // CloseAfterFlush was called.
  bool redeliver_ = false;  // Pass the leftover to OnInput again even though no new input has arrived.
  bool eof_ = false;
  Status send_failure_;  // Set once writing has failed permanently.
  Timer close_timer_;
  // Points to a stack flag while the consumer is being called. The destructor sets the flag.
  bool* destroyed_ = nullptr;
};

}  // namespace orbitmq::net
