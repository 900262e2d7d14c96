// SPDX-License-Identifier: Apache-2.0
#include "test/grpc/grpc_client.h"

#include <chrono>

#include <nghttp2/nghttp2.h>
#include <openssl/hmac.h>

#include "common/base/strings.h"

namespace orbitmq::test {

constexpr uint32_t kStreamWindowBytes = 1 << 20;
namespace {

constexpr size_t kMessagePrefixBytes = 5;

uint8_t* BytesOf(const std::string& text) {
  return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
}

}  // namespace

GrpcMetadata SignedMetadata(const std::string& user, const std::string& password,
                            const std::string& date_time) {
  std::string digest(20, '\0');
  HMAC(EVP_sha1(), password.data(), static_cast<int>(password.size()), BytesOf(date_time), date_time.size(),
       BytesOf(digest), nullptr);
  return {{"x-mq-client-id", user + "-client"},
          {"x-mq-date-time", date_time},
          {"authorization", StrCat("MQv2-HMAC-SHA1 Credential=", user,
                                   ", SignedHeaders=x-mq-date-time, Signature=", ToHex(digest))}};
}

struct GrpcClient::Stream {
  Call call;
  Response response{};
  std::string input{};
  std::string output{};
  size_t output_sent = 0;
  bool request_ended = false;
  Timer timeout{};
};

struct GrpcClient::Callbacks {
  static std::shared_ptr<Stream> Find(void* client, int32_t id) {
    const auto& streams = static_cast<GrpcClient*>(client)->streams_;
    return streams.contains(id) ? streams.at(id) : nullptr;
  }

  static int OnHeader(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_bytes,
                      const uint8_t* value, size_t value_bytes, uint8_t, void* client) {
    const auto stream = Find(client, frame->hd.stream_id);
    const std::string key(name, name + name_bytes);
    const std::string text(value, value + value_bytes);
    if (stream != nullptr && key == "grpc-status") stream->response.status = ParseInt<int>(text).value_or(-1);
    if (stream != nullptr && key == "grpc-message") stream->response.text = text;
    return 0;
  }

  static int OnData(nghttp2_session*, uint8_t, int32_t id, const uint8_t* data, size_t size, void* client) {
    const auto stream = Find(client, id);
    if (stream == nullptr) return 0;
    std::string& input = stream->input.append(reinterpret_cast<const char*>(data), size);
    while (input.size() >= kMessagePrefixBytes &&
           input.size() - kMessagePrefixBytes >= LoadBigEndian<uint32_t>(input.data() + 1)) {
      const Bytes message(input.substr(kMessagePrefixBytes, LoadBigEndian<uint32_t>(input.data() + 1)));
      input.erase(0, kMessagePrefixBytes + message.size());
      stream->response.messages.push_back(message);
      if (!stream->call.on_message) continue;
      GrpcClient& self = *static_cast<GrpcClient*>(client);
      self.io_.Post(self.lifetime_.Guard([stream, message] { stream->call.on_message(message); }));
    }
    return 0;
  }

  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* client) {
    if (frame->hd.type == NGHTTP2_GOAWAY) static_cast<GrpcClient*>(client)->told_to_go_away_ = true;
    return 0;
  }

  static int OnStreamClosed(nghttp2_session*, int32_t id, uint32_t, void* client) {
    static_cast<GrpcClient*>(client)->End(id);
    return 0;
  }

  static ssize_t ReadOutput(nghttp2_session*, int32_t id, uint8_t* buffer, size_t capacity, uint32_t* flags,
                            nghttp2_data_source*, void* client) {
    const auto stream = Find(client, id);
    if (stream == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    const size_t bytes = stream->output.copy(reinterpret_cast<char*>(buffer), capacity, stream->output_sent);
    stream->output_sent += bytes;
    const bool last = stream->request_ended && stream->output_sent == stream->output.size();
    if (last) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return bytes > 0 || last ? static_cast<ssize_t>(bytes) : ssize_t{NGHTTP2_ERR_DEFERRED};
  }
};

GrpcClient::GrpcClient(Env& env, Executor& io, Options options)
    : env_(env), io_(io), options_(std::move(options)) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, &Callbacks::OnHeader);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &Callbacks::OnData);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, &Callbacks::OnFrame);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &Callbacks::OnStreamClosed);
  nghttp2_session_client_new(&session_, callbacks, this);
  nghttp2_session_callbacks_del(callbacks);
  const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                      options_.reads_responses ? kStreamWindowBytes : 0};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &window, 1);
  env.network().Connect(options_.server, io, std::chrono::seconds(1),
                        lifetime_.Guard([this](Result<std::unique_ptr<Connection>> connected) {
                          if (!connected.ok()) return OnClosed(connected.status());
                          connection_ = *std::move(connected);
                          connection_->Start(this);
                          Flush();
                        }));
}

void GrpcClient::StartReading() {
  const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &window, 1);
  Flush();
}

GrpcClient::~GrpcClient() { nghttp2_session_del(session_); }

int32_t GrpcClient::Start(Call call) {
  std::vector<std::pair<std::string, std::string>> headers = {
      {":method", "POST"},
      {":scheme", "http"},
      {":authority", "broker"},
      {":path", "/apache.rocketmq.v2.MessagingService/" + call.method}};
  GrpcMetadata metadata = options_.metadata;
  metadata.emplace("content-type", "application/grpc");
  const Duration timeout = call.timeout;
  if (timeout > Duration::zero()) metadata["grpc-timeout"] = StrCat(timeout / Millis(1), "m");
  headers.insert(headers.end(), metadata.begin(), metadata.end());
  std::vector<nghttp2_nv> fields;
  for (const auto& [name, value] : headers)
    fields.push_back({BytesOf(name), BytesOf(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE});
  const nghttp2_data_provider body{.source = {}, .read_callback = &Callbacks::ReadOutput};
  const int32_t id = nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &body, nullptr);
  const auto stream = streams_[id] = std::make_shared<Stream>(Stream{std::move(call)});
  if (timeout > Duration::zero())
    stream->timeout = io_.PostAt(env_.clock().Monotonic() + timeout, [this, id] { Cancel(id); });
  if (closed_) End(id);
  return id;
}

void GrpcClient::Send(int32_t stream, std::string_view message) {
  std::string framed(kMessagePrefixBytes, '\0');
  StoreBigEndian(framed.data() + 1, static_cast<uint32_t>(message.size()));
  SendRaw(stream, framed.append(message));
}

void GrpcClient::SendRaw(int32_t stream, std::string_view bytes) {
  if (!streams_.contains(stream)) return;
  streams_.at(stream)->output.append(bytes);
  nghttp2_session_resume_data(session_, stream);
  io_.Post(lifetime_.Guard([this] { Flush(); }));
}

void GrpcClient::EndRequest(int32_t stream) {
  if (streams_.contains(stream)) streams_.at(stream)->request_ended = true;
  SendRaw(stream, {});
}

void GrpcClient::Cancel(int32_t stream) {
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream, NGHTTP2_CANCEL);
  End(stream);
  Flush();
}

void GrpcClient::End(int32_t stream) {
  const auto ended = streams_.extract(stream);
  if (!ended) return;
  ended.mapped()->timeout.Cancel();
  io_.Post(lifetime_.Guard([state = ended.mapped()] {
    if (state->call.on_end) state->call.on_end(std::move(state->response));
  }));
}

void GrpcClient::Flush() {
  if (connection_ == nullptr) return;
  std::string output;
  const uint8_t* data = nullptr;
  for (ssize_t bytes = 0; (bytes = nghttp2_session_mem_send(session_, &data)) > 0;)
    output.append(reinterpret_cast<const char*>(data), static_cast<size_t>(bytes));
  if (!output.empty()) connection_->Write({Bytes(std::move(output))});
}

size_t GrpcClient::OnInput(std::string_view input) {
  ORBITMQ_CHECK(
      nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(input.data()), input.size()) >= 0,
      "the server has violated HTTP/2");
  Flush();
  return input.size();
}

void GrpcClient::OnClosed(const Status&) {
  closed_ = true;
  connection_.reset();
  while (!streams_.empty()) End(streams_.begin()->first);
}

}  // namespace orbitmq::test
