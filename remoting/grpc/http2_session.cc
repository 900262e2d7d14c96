// SPDX-License-Identifier: Apache-2.0
#include "remoting/grpc/http2_session.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <utility>

#include <malloc.h>
#include <nghttp2/nghttp2.h>

#include "common/base/strings.h"
#include "remoting/grpc/limits.h"
#include "remoting/rpc/server_connection.h"

namespace orbitmq::net {
namespace {

// The connection's window does not bound memory: pausing the socket and the stream windows do.
constexpr int32_t kConnectionWindowBytes = 32 << 20;
constexpr size_t kHeaderOverheadBytes = 32;  // RFC 9113, section 6.5.2.
constexpr size_t kStatusTextBytesMax = 1024;
constexpr Duration kTimeoutMax = std::chrono::hours(24);

nghttp2_nv Header(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return const_cast<uint8_t*>(reinterpret_cast<const uint8_t*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::string_view TextOf(const uint8_t* data, size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

// Parses grpc-timeout: up to eight digits and a unit.
std::optional<Duration> ParseTimeout(std::string_view text) {
  constexpr std::string_view kUnits = "numSMH";
  constexpr int64_t kNanos[] = {1, 1000, 1'000'000, 1'000'000'000, 60'000'000'000, 3'600'000'000'000};
  const size_t unit = text.empty() ? std::string_view::npos : kUnits.find(text.back());
  if (unit == std::string_view::npos) return std::nullopt;
  const auto count = ParseInt<uint32_t>(text.substr(0, text.size() - 1));
  if (!count) return std::nullopt;
  const std::chrono::nanoseconds step(kNanos[unit]);
  return *count > kTimeoutMax / step ? kTimeoutMax : *count * step;
}

std::string DescribeInputError(ssize_t error) {
  if (error == NGHTTP2_ERR_BAD_CLIENT_MAGIC)
    return "the peer does not speak gRPC; remoting clients must use a NameServer's port";
  if (error == NGHTTP2_ERR_CALLBACK_FAILURE) return "the peer has sent far too much metadata";
  return StrCat("HTTP/2: ", nghttp2_strerror(static_cast<int>(error)));
}

// The encoding of grpc-message.
std::string PercentEncode(std::string_view text) {
  std::string encoded;
  for (const char c : text.substr(0, kStatusTextBytesMax)) {
    if (c >= ' ' && c <= '~' && c != '%') {
      encoded += c;
    } else {
      StrAppend(encoded, '%', ToHex({&c, 1}));
    }
  }
  return encoded;
}

// Keeps `*bytes` equal to the memory that nghttp2 holds.
nghttp2_mem CountingAllocator(size_t* bytes) {
  static constexpr auto kCounted = [](void* block, void* total) {
    *static_cast<size_t*>(total) += malloc_usable_size(block);
    return block;
  };
  return {.mem_user_data = bytes,
          .malloc = [](size_t size, void* total) { return kCounted(std::malloc(size), total); },
          .free =
              [](void* block, void* total) {
                *static_cast<size_t*>(total) -= malloc_usable_size(block);
                std::free(block);
              },
          .calloc = [](size_t count, size_t size,
                       void* total) { return kCounted(std::calloc(count, size), total); },
          .realloc =
              [](void* block, size_t size, void* total) {
                const size_t before = malloc_usable_size(block);
                void* moved = std::realloc(block, size);
                if (moved != nullptr) *static_cast<size_t*>(total) -= before;
                return kCounted(moved, total);
              }};
}

}  // namespace

struct Http2Session::Stream final : PartialFrames::Reader {
  Stream(Http2Session& session, int32_t stream_id) : owner(session), id(stream_id) {}
  bool paused() const override { return waits_for_memory || owner.connection_.paused(); }
  void ResumeAfterMemoryAvailable() override { owner.OpenWindow(*this); }
  void DropForBacklog(const Status& why) override {
    owner.Finish(id, GrpcStatus::kResourceExhausted, owner.connection_.CountBacklogRejection(why).text());
  }
  // The declared size of the current message with its prefix, or only that of the prefix until it is known.
  size_t expected_bytes() const {
    return kPrefixBytes + (input.size() < kPrefixBytes ? 0 : LoadBigEndian<uint32_t>(input.data() + 1));
  }
  size_t overhead_bytes() const { return limits::kGrpcCallOverheadBytes + metadata_bytes; }

  Http2Session& owner;
  const int32_t id;
  GrpcCall::Head head;
  const GrpcMethod* method = nullptr;
  size_t metadata_bytes = 0;
  bool is_grpc = false;  // By its content type.
  std::weak_ptr<GrpcCall> call;
  size_t burst = 0;         // Messages in the current input.
  bool dispatched = false;  // Whether the service has received a message of this call.

  std::string input;            // The current message, as far as it has arrived.
  size_t unfinished_bytes = 0;  // This stream's part of the session's count.
  size_t window_used = 0;       // Received, but not yet returned to the client's window.
  bool waits_for_memory = false;
  PartialFrames* tracker = nullptr;
  PartialFrames::FrameId frame = PartialFrames::kNoFrame;
  size_t tracked_total = 0;

  std::string output;
  size_t output_sent = 0;
  size_t unsent_bytes = 0;  // This stream's part of the session's count.
  bool responding = false;  // Whether the response headers have been submitted.
  std::optional<GrpcStatus> status;
  std::string status_text;
  std::shared_ptr<ResponseBacklog> client_backlog;  // May be null.
  Completion<Done> on_received;
};

struct Http2Session::Callbacks {
  static Http2Session& Of(void* session) { return *static_cast<Http2Session*>(session); }
  static bool StartsRequest(const nghttp2_frame& frame) {
    return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
  }

  static int OnBeginHeaders(nghttp2_session*, const nghttp2_frame* frame, void* session) {
    if (!StartsRequest(*frame)) return 0;
    Http2Session& self = Of(session);
    const int32_t id = frame->hd.stream_id;
    auto stream = std::make_unique<Stream>(self, id);
    stream->head.metadata.resize(self.service_->metadata_keys.size());
    stream->head.began = self.connection_.clock().Monotonic();
    self.streams_.emplace(id, std::move(stream));
    self.multiplexed_ |= self.streams_.size() > 1;
    self.received_on_.push_back(id);
    return 0;
  }

  static int OnHeader(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_bytes,
                      const uint8_t* value, size_t value_bytes, uint8_t, void* session) {
    Http2Session& self = Of(session);
    Stream* stream = StartsRequest(*frame) ? self.Find(frame->hd.stream_id) : nullptr;
    if (stream != nullptr && stream->metadata_bytes <= limits::kGrpcMetadataBytesMax) {
      self.OnHeader(*stream, TextOf(name, name_bytes), TextOf(value, value_bytes));
      return 0;
    }
    // This includes the trailers of a request, which gRPC does not use.
    self.excess_metadata_bytes_ += name_bytes + value_bytes + kHeaderOverheadBytes;
    return self.excess_metadata_bytes_ > limits::kGrpcExcessMetadataBytesMax ? NGHTTP2_ERR_CALLBACK_FAILURE
                                                                             : 0;
  }

  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* session) {
    if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0) {
      int32_t id = 0;
      std::memcpy(&id, frame->ping.opaque_data, sizeof(id));
      if (auto waiting = Of(session).awaiting_ping_.extract(id)) waiting.mapped()(Done{});
    }
    // The cancellation has crossed the response.
    if (frame->hd.type == NGHTTP2_RST_STREAM && frame->rst_stream.error_code == NGHTTP2_CANCEL)
      Of(session).awaiting_ping_.erase(frame->hd.stream_id);
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    Stream* stream = Of(session).Find(frame->hd.stream_id);
    if (stream == nullptr) return 0;
    if (StartsRequest(*frame)) Of(session).OnHeadersEnd(*stream);
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) Of(session).OnRequestEnd(*stream);
    return 0;
  }

  static int OnData(nghttp2_session* http2, uint8_t, int32_t id, const uint8_t* data, size_t size,
                    void* session) {
    (void)nghttp2_session_consume_connection(http2, size);
    if (Stream* stream = Of(session).Find(id)) Of(session).OnData(*stream, TextOf(data, size));
    return 0;
  }

  static int OnFrameSent(nghttp2_session* http2, const nghttp2_frame* frame, void* session) {
    if (frame->hd.type != NGHTTP2_HEADERS || (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) return 0;
    const int32_t id = frame->hd.stream_id;
    if (Stream* stream = Of(session).Find(id)) Of(session).AwaitReceipt(*stream);
    // Stop a client that is still sending its request.
    if (nghttp2_session_get_stream_remote_close(http2, id) == 0)
      (void)nghttp2_submit_rst_stream(http2, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
    return 0;
  }

  static int OnStreamClosed(nghttp2_session*, int32_t id, uint32_t, void* session) {
    if (const auto stream = Of(session).streams_.extract(id)) Of(session).Close(*stream.mapped());
    return 0;
  }

  static ssize_t ReadOutput(nghttp2_session* http2, int32_t id, uint8_t* buffer, size_t capacity,
                            uint32_t* flags, nghttp2_data_source*, void* session) {
    Stream* stream = Of(session).Find(id);
    if (stream == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    const size_t bytes = stream->output.copy(reinterpret_cast<char*>(buffer), capacity, stream->output_sent);
    stream->output_sent += bytes;
    if (stream->output_sent >= stream->output.size() / 2) {
      stream->output = stream->output.substr(std::exchange(stream->output_sent, 0));
      stream->output.shrink_to_fit();
    }

    Of(session).TrackOutput(*stream);
    if (!stream->output.empty()) return static_cast<ssize_t>(bytes);
    if (!stream->status) return bytes > 0 ? static_cast<ssize_t>(bytes) : ssize_t{NGHTTP2_ERR_DEFERRED};
    *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
    const std::string status = StrCat(static_cast<int>(*stream->status));
    const std::array trailers{Header("grpc-status", status), Header("grpc-message", stream->status_text)};
    (void)nghttp2_submit_trailer(http2, id, trailers.data(), stream->status_text.empty() ? 1 : 2);
    return static_cast<ssize_t>(bytes);
  }
};

Http2Session::Http2Session(ServerConnection& connection, std::shared_ptr<const GrpcService> service)
    : connection_(connection),
      service_(std::move(service)),
      backlog_(std::make_shared<ResponseBacklog>(limits::kGrpcConnectionHeldResponseBytesMax)) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_option* options = nullptr;
  ORBITMQ_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0,
                "nghttp2: out of memory");
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, &Callbacks::OnBeginHeaders);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, &Callbacks::OnHeader);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, &Callbacks::OnFrame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &Callbacks::OnData);
  nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, &Callbacks::OnFrameSent);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &Callbacks::OnStreamClosed);
  nghttp2_option_set_no_auto_window_update(options, 1);
  nghttp2_option_set_no_closed_streams(options, 1);
  // nghttp2's limit on resets reads the real clock, and would disconnect a client whose calls time out
  // together. A reset flood gains nothing here, because a call counts against the connection's in-flight
  // limit until its handler has finished.
  nghttp2_option_set_stream_reset_rate_limit(options, UINT64_MAX / 2, 0);
  nghttp2_mem allocator = CountingAllocator(&library_bytes_);
  ORBITMQ_CHECK(nghttp2_session_server_new3(&session_, callbacks, this, options, &allocator) == 0,
                "nghttp2: out of memory");
  nghttp2_session_callbacks_del(callbacks);
  nghttp2_option_del(options);
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, limits::kGrpcStreamsMax},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, limits::kGrpcMetadataBytesMax},
      // Otherwise nghttp2 maintains a priority tree, which a peer can make expensive.
      {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}};
  (void)nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
  (void)nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes);
}

Http2Session::~Http2Session() {
  // Streams remain only if the executor has stopped. Their trackers may then refer to destroyed connections.
  for (const auto& [id, stream] : streams_) stream->tracker = nullptr;
  OnClosed();
  nghttp2_session_del(session_);
}

void Http2Session::OnClosed() {
  if (std::exchange(closed_, true)) return;
  for (const auto& [id, stream] : std::exchange(streams_, {})) Close(*stream);
  awaiting_ping_.clear();
  awaiting_drain_.clear();
}

// The counts of input and output omit a stream that has neither, and the spare capacity of its buffer.
size_t Http2Session::memory_bytes() const {
  return library_bytes_ + streams_.size() * limits::kGrpcCallOverheadBytes + 2 * unfinished_bytes_ +
         unsent_bytes() + held_bytes();
}

Http2Session::Stream* Http2Session::Find(int32_t stream_id) {
  const auto found = streams_.find(stream_id);
  return found == streams_.end() ? nullptr : found->second.get();
}

void Http2Session::OnInput(std::string_view input) {
  if (closed_) return;
  probed_ = false;
  const ssize_t result =
      nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(input.data()), input.size());
  if (result < 0) {
    requests_.clear();
    return connection_.Drop({StatusCode::kCorrupt, DescribeInputError(result)});
  }
  for (const int32_t id : received_on_) {
    if (Stream* stream = Find(id)) TrackInput(*stream);
  }
  received_on_.clear();
  for (GrpcRequest& request : std::exchange(requests_, {})) {
    if (!request.call->closed() && !request.call->finished_.load()) service_->handle(std::move(request));
  }
  // nghttp2 treats a long queue of acknowledgements as a flood, and its queue counts against no budget.
  constexpr size_t kQueuedFramesMax = 256;
  if (nghttp2_session_get_outbound_queue_size(session_) > kQueuedFramesMax) {
    Flush();
  } else {
    ScheduleFlush();
  }
}

void Http2Session::OnHeader(Stream& stream, std::string_view name, std::string_view value) {
  stream.metadata_bytes += name.size() + value.size() + kHeaderOverheadBytes;
  if (stream.status) return;
  if (name == ":path") {
    const auto found = std::ranges::find(service_->methods, value, &GrpcMethod::path);
    if (found == service_->methods.end()) return;
    stream.method = &*found;
    stream.head.method = static_cast<size_t>(found - service_->methods.begin());
  } else if (name == "content-type") {
    stream.is_grpc = value.starts_with("application/grpc");
  } else if (name == "grpc-timeout") {
    if (const auto timeout = ParseTimeout(value))
      stream.head.deadline = connection_.clock().Monotonic() + *timeout;
  } else if (const auto key = std::ranges::find(service_->metadata_keys, name);
             key != service_->metadata_keys.end()) {
    stream.head.metadata[static_cast<size_t>(key - service_->metadata_keys.begin())] = value;
  }
}

void Http2Session::OnHeadersEnd(Stream& stream) {
  if (stream.status) return;
  received_on_.push_back(stream.id);
  if (stream.metadata_bytes > limits::kGrpcMetadataBytesMax) {
    Finish(stream.id, GrpcStatus::kResourceExhausted,
           StrCat("the call's metadata exceeds ", limits::kGrpcMetadataBytesMax, " bytes"));
  } else if (!stream.is_grpc) {
    Finish(stream.id, GrpcStatus::kInternal, "this port serves only gRPC (content-type application/grpc)");
  } else if (stream.method == nullptr) {
    Finish(stream.id, GrpcStatus::kUnimplemented, "this server does not implement the method");
  } else if (stream.method->client_streams) {
    stream.input.assign(kPrefixBytes, '\0');
    Dispatch(stream);
  }
}

void Http2Session::OnData(Stream& stream, std::string_view data) {
  received_on_.push_back(stream.id);
  stream.window_used += data.size();
  while (!data.empty() && !stream.status && stream.method != nullptr) {
    if (stream.input.size() == stream.expected_bytes())
      return Finish(stream.id, GrpcStatus::kInternal, "this method takes a single request message");
    const size_t bytes = std::min(data.size(), stream.expected_bytes() - stream.input.size());
    stream.input.append(data.substr(0, bytes));
    data.remove_prefix(bytes);
    if (stream.input[0] != 0)
      return Finish(stream.id, GrpcStatus::kUnimplemented, "gRPC message compression is not supported");
    if (const size_t declared = stream.expected_bytes() - kPrefixBytes;
        declared > limits::kGrpcMessageBytesMax) {
      return Finish(
          stream.id, GrpcStatus::kResourceExhausted,
          StrCat("the request has ", declared, " bytes, but the limit is ", limits::kGrpcMessageBytesMax));
    }
    if (stream.method->client_streams && stream.input.size() == stream.expected_bytes()) Dispatch(stream);
  }
}

void Http2Session::OnRequestEnd(Stream& stream) {
  if (stream.status || stream.method == nullptr) return;
  if (stream.method->client_streams && stream.input.empty()) return Finish(stream.id, GrpcStatus::kOk, {});
  if (stream.input.size() == stream.expected_bytes()) return Dispatch(stream);
  Finish(stream.id, GrpcStatus::kInternal, "the request ended before its message was complete");
}

void Http2Session::Dispatch(Stream& stream) {
  if (++stream.burst > limits::kGrpcMessageBurstMax)
    return Finish(stream.id, GrpcStatus::kResourceExhausted,
                  "the stream has sent too many messages too fast");
  std::shared_ptr<GrpcCall> call = stream.call.lock();
  const bool begins_call = !std::exchange(stream.dispatched, true);
  if (begins_call) {
    stream.call = call = std::make_shared<GrpcCall>(connection_.shared_from_this(), shared_from_this(),
                                                    stream.id, std::move(stream.head));
  }
  const Bytes framed(std::exchange(stream.input, {}));
  if (stream.tracker != nullptr) stream.tracker->Remove(stream.frame, PartialFrames::Outcome::kCompleted);
  ReleaseInput(stream);
  if (call == nullptr) return;  // Its destructor is ending the stream.
  requests_.push_back({std::move(call), framed.Slice(kPrefixBytes, framed.size()),
                       RequestCharge(connection_.shared_from_this(), framed.size() + stream.overhead_bytes()),
                       begins_call});
}

// A stream is unfinished from its headers until its request is complete. As for remoting, a connection's
// first few kilobytes are not tracked.
void Http2Session::TrackInput(Stream& stream) {
  stream.burst = 0;
  if (stream.status) return;
  if (stream.dispatched && stream.input.empty()) {
    if (stream.method->client_streams) OpenWindow(stream);
    return;
  }
  const size_t received = stream.overhead_bytes() + stream.input.size();
  unfinished_bytes_ += received - std::exchange(stream.unfinished_bytes, received);
  if (stream.tracker == nullptr && unfinished_bytes_ <= PartialFrames::kUntrackedBytes)
    return OpenWindow(stream);
  const size_t total = stream.overhead_bytes() + stream.expected_bytes();
  if (std::exchange(stream.tracked_total, total) != total && stream.tracker != nullptr)
    stream.tracker->Remove(stream.frame, PartialFrames::Outcome::kAbandoned);
  if (stream.frame == PartialFrames::kNoFrame) stream.tracker = &connection_.partial_frames();
  PartialFrames& tracker = *stream.tracker;
  if (tracker.Update(stream, stream.frame, {.received_bytes = received, .total_bytes = total})) {
    OpenWindow(stream);
  } else if (tracker.overcommitted()) {
    // A closed window does not stop a client from filling the initial windows of further streams.
    stream.DropForBacklog({StatusCode::kResourceExhausted, "too many requests are unfinished"});
  } else {
    stream.waits_for_memory = true;
  }
  if (tracker.contended()) connection_.ScheduleBacklogCheck();
}

void Http2Session::OpenWindow(Stream& stream) {
  stream.waits_for_memory = false;
  if (closed_) return;
  (void)nghttp2_session_consume_stream(session_, stream.id, std::exchange(stream.window_used, 0));
  // A message with a reservation may arrive at full speed, instead of one window per round trip.
  if (stream.tracker != nullptr && stream.tracker->IsReserved(stream.frame)) {
    const auto wanted = static_cast<int32_t>(stream.expected_bytes());
    if (wanted > nghttp2_session_get_stream_effective_local_window_size(session_, stream.id))
      (void)nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, stream.id, wanted);
  }
  ScheduleFlush();
}

void Http2Session::ReleaseInput(Stream& stream) {
  unfinished_bytes_ -= std::exchange(stream.unfinished_bytes, 0);
  std::string().swap(stream.input);
  stream.waits_for_memory = false;
  if (PartialFrames* tracker = std::exchange(stream.tracker, nullptr))
    tracker->Remove(stream.frame, PartialFrames::Outcome::kAbandoned);
}

void Http2Session::TrackOutput(Stream& stream) {
  const size_t unsent = stream.output.size() - stream.output_sent;
  SetUnsentBytes(stream, unsent > 0 || stream.status ? unsent + limits::kGrpcCallOverheadBytes : 0);
}

void Http2Session::SetUnsentBytes(Stream& stream, size_t bytes) {
  const size_t change = bytes - std::exchange(stream.unsent_bytes, bytes);
  backlog_->blocked.fetch_add(change, std::memory_order_relaxed);
  if (stream.client_backlog != nullptr)
    stream.client_backlog->blocked.fetch_add(change, std::memory_order_relaxed);
}

void Http2Session::AssignToClient(int32_t stream_id, std::shared_ptr<ResponseBacklog> backlog) {
  Stream* stream = Find(stream_id);
  if (stream == nullptr) return;
  backlog->blocked.fetch_add(stream->unsent_bytes, std::memory_order_relaxed);
  stream->client_backlog = std::move(backlog);
}

void Http2Session::WhenReceived(int32_t stream_id, Completion<Done> done) {
  if (Stream* stream = Find(stream_id)) stream->on_received = std::move(done);
}

// HTTP/2 does not confirm a response, but a peer that answers a later PING has read it. nginx, which sends
// one call at a time, stops reading after the trailers, so for such a peer a complete write has to suffice.
void Http2Session::AwaitReceipt(Stream& stream) {
  auto& waiting = multiplexed_ ? awaiting_ping_ : awaiting_drain_;
  if (!stream.on_received || waiting.size() >= limits::kGrpcStreamsMax) return;
  waiting.emplace(stream.id, std::move(stream.on_received));
  if (!multiplexed_) return;
  uint8_t payload[8] = {};
  std::memcpy(payload, &stream.id, sizeof(stream.id));
  (void)nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, payload);
}

// A load balancer may give a Telemetry stream, which is silent for minutes, a connection of its own.
void Http2Session::OnIdle() {
  const auto is_served = [](const auto& entry) { return !entry.second->call.expired(); };
  if (probed_ || std::ranges::none_of(streams_, is_served)) return;
  probed_ = true;
  (void)nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
  ScheduleFlush();
}

void Http2Session::OnDrained() {
  for (auto& [id, done] : std::exchange(awaiting_drain_, {})) done(Done{});
}

void Http2Session::Close(Stream& stream) {
  ReleaseInput(stream);
  SetUnsentBytes(stream, 0);
  if (const auto call = stream.call.lock()) call->closed_.store(true, std::memory_order_release);
}

void Http2Session::Write(int32_t stream_id, std::string_view message) {
  Stream* stream = Find(stream_id);
  if (stream == nullptr || stream->status) return;
  ByteWriter out(stream->output);
  out.Write<uint8_t>(0);
  out.Write(static_cast<uint32_t>(message.size()));
  out.WriteBytes(message);
  StartOutput(*stream);
  if (unsent_bytes() > limits::kGrpcCongestionBytes) connection_.TrackUnsentOutput();
}

void Http2Session::Finish(int32_t stream_id, GrpcStatus status, std::string_view text) {
  Stream* stream = Find(stream_id);
  if (stream == nullptr || stream->status) return;
  stream->status = status;
  stream->status_text = PercentEncode(text);
  stream->head = {};  // A peer that does not read could otherwise pin the metadata of a rejected call.
  ReleaseInput(*stream);
  StartOutput(*stream);
}

void Http2Session::StartOutput(Stream& stream) {
  TrackOutput(stream);
  ScheduleFlush();
  if (std::exchange(stream.responding, true)) {
    (void)nghttp2_session_resume_data(session_, stream.id);
    return;
  }
  // A response without messages carries its status in the headers.
  const bool trailers_only = stream.output.empty();
  const std::string status = StrCat(static_cast<int>(stream.status.value_or(GrpcStatus::kOk)));
  const std::array headers{Header(":status", "200"), Header("content-type", "application/grpc"),
                           Header("grpc-status", status), Header("grpc-message", stream.status_text)};
  const nghttp2_data_provider body{.source = {}, .read_callback = &Callbacks::ReadOutput};
  (void)nghttp2_submit_response(session_, stream.id, headers.data(), trailers_only ? 4 : 2,
                                trailers_only ? nullptr : &body);
}

void Http2Session::GoAway() {
  if (closed_) return;
  // Unlike a final GOAWAY, the notice does not reject calls that are already on their way.
  (void)nghttp2_submit_shutdown_notice(session_);
  ScheduleFlush();
}

// The responses of one loop iteration share one buffer and one TLS record.
void Http2Session::ScheduleFlush() {
  if (std::exchange(flush_scheduled_, true)) return;
  (void)connection_.io().Post([connection = connection_.shared_from_this(), this] {
    flush_scheduled_ = false;
    Flush();
  });
}

void Http2Session::Flush() {
  if (closed_) return;
  std::string output;
  const uint8_t* data = nullptr;
  ssize_t bytes = 0;
  while ((bytes = nghttp2_session_mem_send(session_, &data)) > 0)
    output.append(TextOf(data, static_cast<size_t>(bytes)));
  if (bytes < 0)
    return connection_.Drop(
        {StatusCode::kInternal, StrCat("HTTP/2: ", nghttp2_strerror(static_cast<int>(bytes)))});
  // Even without output, the connection must account for what flow control is holding back.
  connection_.Send(output.empty() ? BytesChain() : BytesChain{Bytes(std::move(output))});
  if (nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0) {
    OnClosed();
    connection_.CloseAfterFlush();
  }
}

}  // namespace orbitmq::net
