// SPDX-License-Identifier: Apache-2.0
#include "bench/send_load.h"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq::bench {
namespace {

using proto::RequestCode;

constexpr Duration kWakeupIntervalMin = std::chrono::milliseconds(1);
constexpr Duration kConnectTimeout = std::chrono::seconds(5);
constexpr Duration kErrorPause = std::chrono::milliseconds(100);
constexpr Duration kTimeoutCheckInterval = std::chrono::seconds(1);
constexpr int32_t kSlotsMax = 4096;
constexpr int32_t kRounds = 200'000;  // kFirstOpaque + kRounds * kSlotsMax has ten digits and fits in int32.
constexpr size_t kBytesPerWrite = size_t{256} << 10;

constexpr int64_t kBornPlaceholder = 9'999'999'999'999;
constexpr std::string_view kDeliverPlaceholder = "9898989898989";
constexpr int32_t kOpaquePlaceholder = 1'999'999'999;
constexpr int64_t kQueueOffsetPlaceholder = 979'797'979'797'979;
constexpr int64_t kLogOffsetPlaceholder = 969'696'969'696'969;
constexpr size_t kOffsetDigits = 15;
constexpr size_t kLogOffsetHexDigits = 16;  // At the end of an offset message id.

// Returns the text between `key` and the next quote, or an empty string if `key` is missing.
std::string_view ScanField(std::string_view json_header, std::string_view key) {
  const size_t at = json_header.find(key);
  if (at == std::string_view::npos) return {};
  const std::string_view rest = json_header.substr(at + key.size());
  return rest.substr(0, rest.find('"'));
}

void PutOffset(char* to, int64_t offset) {
  char digits[kOffsetDigits];
  const auto [end, error] = std::to_chars(digits, digits + kOffsetDigits, offset);
  std::memset(to, '0', kOffsetDigits);
  if (error == std::errc()) std::copy_backward(digits, end, to + kOffsetDigits);
}

}  // namespace

Result<SendFrame> SendFrame::Make(const PerfPlan& plan, const PerfQueue& queue) {
  proto::SendMessageRequestHeader header;
  header.producer_group = plan.group;
  header.topic = plan.topic;
  header.default_topic = names::kAutoCreateTopic;
  header.default_topic_queue_nums = plan.topic_queue_count;
  header.queue_id = queue.queue_id;
  header.born_timestamp = kBornPlaceholder;
  header.reconsume_times = 0;
  header.unit_mode = false;
  header.batch = false;
  header.rpc.bname = queue.broker_name;
  AppendProperty(header.properties, property::kWaitStoreMsgOk, "true");
  if (plan.timers.enabled())
    AppendProperty(header.properties, property::kTimerDeliverMs, kDeliverPlaceholder);
  if (plan.transactions) {
    AppendProperty(header.properties, property::kTransactionPrepared, "true");
    AppendProperty(header.properties, property::kProducerGroup, plan.group);
    header.sys_flag = static_cast<int32_t>(TransactionType::kPrepared);
  }
  proto::Command command = proto::MakeRequest(RequestCode::kSendMessageV2, header, proto::NameForm::kShort);
  command.opaque = kOpaquePlaceholder;
  std::string body(plan.body_bytes, 'm');
  command.body.push_back(Bytes(body));
  auto head = proto::EncodeFrameHead(command, proto::SerializeType::kJson);
  if (!head.ok()) return head.status();
  SendFrame frame;
  frame.bytes_ = *std::move(head);
  frame.body_at_ = frame.bytes_.size();
  frame.opaque_at_ = frame.bytes_.rfind(StrCat("\"opaque\":", kOpaquePlaceholder)) + 9;
  frame.born_at_ = frame.bytes_.rfind(StrCat("\"g\":\"", kBornPlaceholder)) + 5;
  if (plan.timers.enabled()) frame.deliver_at_ = frame.bytes_.rfind(kDeliverPlaceholder);
  frame.bytes_ += body;
  return frame;
}

void SendFrame::AppendTo(std::string& out, const Variable& variable) const {
  const size_t begin = out.size();
  out += bytes_;
  char* const at = out.data() + begin;
  std::to_chars(at + opaque_at_, at + opaque_at_ + 10, variable.opaque);
  std::memcpy(at + born_at_, variable.wall_ms.data(), variable.wall_ms.size());
  const bool timer = deliver_at_ != 0;
  if (timer) std::to_chars(at + deliver_at_, at + deliver_at_ + 13, variable.deliver_ms);
  StoreBigEndian<int64_t>(at + body_at_, timer ? variable.deliver_ms * 1'000'000 : variable.due_nanos);
  if (bytes_.size() - body_at_ >= kStampBytes)
    StoreBigEndian<uint64_t>(at + body_at_ + kDueBytes, variable.run_id);
}

CommitFrame::CommitFrame(const PerfPlan& plan) {
  proto::EndTransactionRequestHeader header;
  header.producer_group = plan.group;
  header.tran_state_table_offset = kQueueOffsetPlaceholder;
  header.commit_log_offset = kLogOffsetPlaceholder;
  header.commit_or_rollback = static_cast<int32_t>(TransactionType::kCommit);
  // msg_id stays empty, so that the broker identifies the half message by its position alone.
  proto::Command commit;
  commit.code = RequestCode::kEndTransaction;
  commit.opaque = kOpaquePlaceholder;
  auto head = proto::EncodeFrameHead(commit, header, proto::SerializeType::kJson);
  ORBITMQ_CHECK(head.ok(), "the group name must fit in a header");
  bytes_ = *std::move(head);
  opaque_at_ = bytes_.rfind(StrCat(kOpaquePlaceholder));
  queue_offset_at_ = bytes_.rfind(StrCat(kQueueOffsetPlaceholder));
  log_offset_at_ = bytes_.rfind(StrCat(kLogOffsetPlaceholder));
}

void CommitFrame::AppendTo(std::string& out, const Variable& variable) const {
  out += bytes_;
  char* const at = out.data() + out.size() - bytes_.size();
  std::to_chars(at + opaque_at_, at + opaque_at_ + 10, variable.opaque);
  PutOffset(at + queue_offset_at_, variable.queue_offset);
  PutOffset(at + log_offset_at_, variable.log_offset.value);
}

void SignLastFrame(std::string& frames, size_t begin, const net::RequestSigner& sign) {
  const auto frame = proto::NextFrame(std::string_view(frames).substr(begin));
  ORBITMQ_CHECK(frame.ok() && frame->has_value(), "a prebuilt frame is complete");
  proto::CommandDecoder decoder;
  const auto view = decoder.Decode(**frame);
  ORBITMQ_CHECK(view.ok(), "a prebuilt frame is valid");
  proto::Command request = proto::ToOwned(*view);
  sign(request);
  const auto head = proto::EncodeFrameHead(request, proto::SerializeType::kJson);
  ORBITMQ_CHECK(head.ok(), "the credentials must fit in a header");
  frames.replace(begin, (*frame)->frame_bytes - view->body.size(), *head);
}

std::optional<ScannedReply> ScanReplyHeader(std::string_view json_header) {
  constexpr std::string_view kCode = "{\"code\":";
  constexpr std::string_view kOpaque = ",\"opaque\":";
  if (!json_header.starts_with(kCode)) return std::nullopt;
  ScannedReply scanned;
  const char* const end = json_header.data() + json_header.size();
  const auto code = std::from_chars(json_header.data() + kCode.size(), end, scanned.code);
  if (code.ec != std::errc()) return std::nullopt;
  // A match is unambiguous: inside a string the quote would be escaped, and no nested object has this key.
  // Search for the rare letter "q" first, because a single-character search is fast.
  constexpr size_t kToLetter = kOpaque.find('q');
  size_t at = json_header.find('q', kToLetter);
  while (at != std::string_view::npos && json_header.substr(at - kToLetter, kOpaque.size()) != kOpaque) {
    at = json_header.find('q', at + 1);
  }
  if (at == std::string_view::npos) return std::nullopt;
  const auto opaque =
      std::from_chars(json_header.data() + at - kToLetter + kOpaque.size(), end, scanned.opaque);
  if (opaque.ec != std::errc()) return std::nullopt;
  return scanned;
}

SendLoad::SendLoad(Env& env, Executor& loop, const PerfPlan& plan, size_t index)
    : env_(env),
      loop_(loop),
      plan_(plan),
      next_frame_(index),
      commit_(plan),
      random_(env.NewRandom("mqperf-timers")),
      generator_(env.clock(), loop, *this,
                 {.in_flight_max = std::min<size_t>(plan.in_flight, kSlotsMax),
                  .rate = plan.send_rate,
                  .count = plan.send_count,
                  .wakeup_interval_min = kWakeupIntervalMin}) {
  // List the brokers in order of first appearance.
  std::vector<Endpoint> brokers;
  for (const PerfQueue& queue : plan.queues) {
    if (std::find(brokers.begin(), brokers.end(), queue.address) == brokers.end())
      brokers.push_back(queue.address);
  }
  address_ = brokers[index % brokers.size()];
  for (const PerfQueue& queue : plan.queues) {
    if (queue.address != address_) continue;
    auto frame = SendFrame::Make(plan, queue);
    if (frame.ok()) {
      frames_.push_back(*std::move(frame));
    } else {
      tally_.CountError(frame.status());
    }
  }
  slots_.resize(std::min<size_t>(plan.in_flight, kSlotsMax));
  for (size_t i = slots_.size(); i-- > 0;) free_slots_.push_back(i);
}

void SendLoad::Start(Completion<Done> done) {
  generator_.Start(std::move(done));
  if (frames_.empty()) Stop();
  CheckTimeouts();
  Connect();
}

void SendLoad::Close() {
  closed_ = true;
  connection_.reset();
  retry_.Cancel();
  timeout_timer_.Cancel();
  generator_.Cancel();
}

void SendLoad::Connect() {
  if (closed_ || connecting_ || connection_ != nullptr) return;
  if (generator_.finished()) return;
  connecting_ = true;
  env_.network().Connect(
      address_, loop_, kConnectTimeout, [this](Result<std::unique_ptr<Connection>> connected) {
        connecting_ = false;
        if (closed_) return;
        if (!connected.ok()) {
          ++tally_.send_failed;
          tally_.CountError(connected.status());
          retry_ = loop_.PostAt(env_.clock().Monotonic() + kErrorPause, [this] { Connect(); });
          return;
        }
        connection_ = *std::move(connected);
        if (plan_.tls != nullptr)
          connection_ = net::WrapClientTls(plan_.tls, std::move(connection_), address_.host);
        connection_->Start(this);
        generator_.Pump();
      });
}

size_t SendLoad::OnInput(std::string_view input) {
  const MonoTime now = env_.clock().Monotonic();
  size_t consumed = 0;
  for (;;) {
    auto frame = proto::NextFrame(input.substr(consumed));
    if (!frame.ok()) {
      tally_.CountError(frame.status());
      connection_->CloseAfterFlush();
      return input.size();
    }
    if (!frame->has_value()) break;
    OnReply(**frame, now);
    consumed += (*frame)->frame_bytes;
  }
  if (!commits_.empty()) connection_->Write({Bytes(std::exchange(commits_, {}))});
  generator_.Pump();
  return consumed;
}

void SendLoad::OnReply(const proto::FrameView& frame, MonoTime now) {
  std::optional<ScannedReply> scanned;
  if (frame.serialize == proto::SerializeType::kJson) scanned = ScanReplyHeader(frame.header);
  if (scanned && scanned->code == proto::ResponseCode::kSuccess) {
    const Slot* slot = plan_.transactions ? SlotOf(scanned->opaque) : nullptr;
    if (slot == nullptr || slot->committing) return Complete(scanned->opaque, Status(), now);
    if (Commit(scanned->opaque, ScanField(frame.header, "msgId\":\""),
               ScanField(frame.header, "queueOffset\":\""))) {
      return;
    }
  }
  const auto view = decoder_.Decode(frame);
  if (!view.ok()) return tally_.CountError(view.status());
  if (!view->response()) return;  // Ignore requests from the broker.
  if (plan_.transactions && view->code == proto::ResponseCode::kSuccess &&
      Commit(view->opaque, view->Ext("msgId").value_or(""), view->Ext("queueOffset").value_or(""))) {
    return;
  }
  Complete(view->opaque, proto::StatusFromResponse(view->code, view->remark), now);
}

SendLoad::Slot* SendLoad::SlotOf(int32_t opaque) {
  const auto index = static_cast<size_t>((opaque - SendFrame::kFirstOpaque) % kSlotsMax);
  if (opaque < SendFrame::kFirstOpaque || index >= slots_.size()) return nullptr;
  return slots_[index].opaque == opaque ? &slots_[index] : nullptr;
}

bool SendLoad::Commit(int32_t opaque, std::string_view message_id, std::string_view queue_offset) {
  Slot* slot = SlotOf(opaque);
  if (slot == nullptr || slot->committing || message_id.size() <= kLogOffsetHexDigits) return false;
  LogOffset at;
  const char* const id_end = message_id.data() + message_id.size();
  const auto offset = ParseInt<int64_t>(queue_offset);
  if (!offset || std::from_chars(id_end - kLogOffsetHexDigits, id_end, at.value, 16).ptr != id_end)
    return false;
  const size_t begin = commits_.size();
  commit_.AppendTo(commits_, {opaque, *offset, at});
  if (plan_.sign) SignLastFrame(commits_, begin, plan_.sign);
  slot->committing = true;
  return true;
}

void SendLoad::Complete(int32_t opaque, const Status& status, MonoTime now) {
  Slot* slot = SlotOf(opaque);
  if (slot == nullptr) return;
  slot->opaque = 0;
  generator_.OnSendDone();
  free_slots_.push_back(static_cast<size_t>(slot - slots_.data()));
  if (status.ok()) {
    ++tally_.sent;
    ++acknowledged_;
    tally_.send_latency.Record((now - slot->due).count());
  } else {
    ++tally_.send_failed;
    tally_.CountError(status);
  }
}

bool SendLoad::CanSend() const {
  return connection_ != nullptr && connection_->PendingBytes() < kBytesPerWrite;
}

void SendLoad::Send(MonoTime due, MonoTime now) {
  const SendFrame& frame = frames_[next_frame_++ % frames_.size()];
  if (sends_.empty()) {
    sends_.reserve(std::min(free_slots_.size() * frame.size(), 2 * kBytesPerWrite));
    now_ms_ = env_.clock().WallMillis();
    wall_ms_ = StrCat(now_ms_);
  }
  const size_t index = free_slots_.back();
  free_slots_.pop_back();
  round_ = (round_ + 1) % kRounds;
  Slot& slot = slots_[index];
  slot = {SendFrame::kFirstOpaque + round_ * kSlotsMax + static_cast<int32_t>(index), due,
          now + plan_.send_timeout};
  const size_t begin = sends_.size();
  frame.AppendTo(sends_, {.opaque = slot.opaque,
                          .wall_ms = wall_ms_,
                          .due_nanos = due.time_since_epoch().count(),
                          .run_id = plan_.run_id,
                          .deliver_ms = NextDeliverMs(now_ms_)});
  if (plan_.sign) SignLastFrame(sends_, begin, plan_.sign);
}

void SendLoad::Flush() {
  if (!sends_.empty()) connection_->Write({Bytes(std::exchange(sends_, {}))});
}

int64_t SendLoad::NextDeliverMs(int64_t now_ms) {
  const PerfTimers& timers = plan_.timers;
  const int64_t first = (timers.at_ms > 0 ? timers.at_ms : now_ms) + timers.delay_ms;
  if (timers.spread_ms == 0) return first;
  return first + static_cast<int64_t>(random_.Next() % static_cast<uint64_t>(timers.spread_ms));
}

void SendLoad::CheckTimeouts() {
  const MonoTime now = env_.clock().Monotonic();
  for (Slot& slot : slots_) {
    if (slot.opaque == 0 || slot.expires > now) continue;
    Complete(slot.opaque,
             Status(StatusCode::kTimeout, StrCat(address_.ToString(), " did not respond in time")), now);
  }
  timeout_timer_ = loop_.PostAt(now + kTimeoutCheckInterval, [this] { CheckTimeouts(); });
  generator_.Pump();
}

void SendLoad::OnClosed(const Status& reason) {
  connection_.reset();
  const Status broken(StatusCode::kUnavailable,
                      StrCat("connection to ", address_.ToString(), " closed: ", reason.ToString()));
  const MonoTime now = env_.clock().Monotonic();
  for (const Slot& slot : slots_) {
    if (slot.opaque != 0) Complete(slot.opaque, broken, now);
  }
  retry_ = loop_.PostAt(now + kErrorPause, [this] { Connect(); });
  generator_.Pump();
}

}  // namespace orbitmq::bench
