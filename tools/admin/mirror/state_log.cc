// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/state_log.h"

#include <utility>

#include "common/base/strings.h"
#include "common/message/compression.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_binding.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/mirror_send.h"
#include "tools/admin/actions/topic_change.h"
#include "tools/admin/mirror/copy_format.h"

namespace orbitmq::proto {
ORBITMQ_BODY_CODEC(tools::MirrorState)
}  // namespace orbitmq::proto

namespace orbitmq::tools {
namespace {

constexpr std::string_view kStateOwnerProperty = "MIRROR_OWNER";
constexpr std::string_view kStateOffsetProperty = "MIRROR_AT";
// The body of a record that only renews the lease. Brokers reject an empty one.
constexpr std::string_view kUnchangedState = "-";
// Bounds the search for the state, and keeps it younger than any retention time.
constexpr int32_t kRecordsWithoutStateMax = 30;

Result<MirrorState> DecodeMirrorState(std::string_view body) {
  constexpr size_t kStateBytesMax = size_t{256} << 20;
  const auto json = Decompress(body, Compression::kZstd, kStateBytesMax);
  if (!json.ok()) return json.status();
  return proto::DecodeBody<MirrorState>(*json);
}

}  // namespace

bool IsSameSourceQueue(const MirrorPosition& position, const net::PullReply& before_next) {
  return before_next.header.max_offset >= position.next &&
         position.Follows(StoreTimeAt(position.next - 1, before_next));
}

StateLog::StateLog(Cluster& cluster, Endpoint master, std::string_view mirror)
    : cluster_(cluster), master_(std::move(master)), topic_(MirrorObjectName(mirror)) {}

Status StateLog::CreateTopicIfMissing() {
  const auto known = cluster_.admin().Call(&net::AdminStub::FindTopic, master_, topic_);
  if (!known.ok() || *known) return known.status();
  return SetTopicAt(cluster_, master_, {.read_queue_nums = 2, .topic_name = topic_, .write_queue_nums = 2});
}

Result<StateLog::Tail> StateLog::Read(Extent extent) {
  const ServedQueue queue{{.topic = topic_, .queue_id = proto::mirror_send::kStateQueue}, master_};
  const auto end =
      cluster_.admin().Call(&net::BrokerStub::GetMaxOffset, master_, topic_, queue.queue.queue_id);
  if (!end.ok()) return end.status();
  end_ = *end;
  records_without_state_ = -1;
  Tail tail;
  for (int64_t at = end_ - 1; at >= 0; --at) {
    const auto page = ReadQueuePage(cluster_, queue, at, 1);
    if (!page.ok()) return page.status();
    if (page->next == at) return Status(StatusCode::kUnavailable, StrCat(topic_, " cannot be read yet"));
    if (page->messages.empty()) {
      tail.expired = true;
      break;
    }
    const MessageView& record = page->messages.front();
    if (FindProperty(record.properties, kStateOffsetProperty) != StrCat(at)) continue;
    if (tail.last_at < 0) {
      tail.last_at = at;
      tail.owner = FindProperty(record.properties, kStateOwnerProperty).value_or("");
    }
    if (extent == Extent::kOwner) break;
    if (record.body == kUnchangedState) continue;
    auto state = DecodeMirrorState(record.body);
    if (!state.ok()) return state.status().Annotate(StrCat("the state in ", topic_, " at offset ", at));
    tail.state = *std::move(state);
    break;
  }
  return tail;
}

Status StateLog::Append(const std::string& owner, const MirrorState& state) {
  const bool unchanged =
      records_without_state_ >= 0 && records_without_state_ < kRecordsWithoutStateMax && state == written_;
  auto body = unchanged ? Result<std::string>(std::string(kUnchangedState))
                        : Compress(proto::EncodeBody(state, proto::JsonStyle::kStandard), Compression::kZstd);
  if (!body.ok()) return body.status();
  std::string properties;
  AppendProperty(properties, kStateOffsetProperty, StrCat(end_));
  if (!owner.empty()) AppendProperty(properties, kStateOwnerProperty, owner);
  const auto at = Send(proto::mirror_send::kStateQueue, std::move(properties), *std::move(body));
  if (!at.ok()) return at.status();
  if (*at != end_)
    return {StatusCode::kFailedPrecondition, "another instance has written the mirror's state"};
  ++end_;
  records_without_state_ = unchanged ? records_without_state_ + 1 : 0;
  if (!unchanged) written_ = state;
  return {};
}

Result<int64_t> StateLog::RaiseFence() {
  const auto at = Send(proto::mirror_send::kFenceQueue, {}, std::string(kUnchangedState));
  if (!at.ok()) return at;
  if (Status visible = AwaitLength(proto::mirror_send::kFenceQueue, *at + 1); !visible.ok()) return visible;
  return *at + 1;
}

Result<int64_t> StateLog::Send(int32_t queue_id, std::string properties, std::string body) {
  const proto::SendMessageRequestHeader header{.producer_group = topic_,
                                               .topic = topic_,
                                               .default_topic = topic_,
                                               .default_topic_queue_nums = 2,
                                               .queue_id = queue_id,
                                               .born_timestamp = cluster_.env().clock().WallMillis(),
                                               .properties = std::move(properties),
                                               .orbitmq_as_singles = true};
  const auto sent = cluster_.admin().Call(&net::BrokerStub::Send, master_, header, net::SendKind::kSingle,
                                          BytesChain{Bytes(std::move(body))});
  if (!sent.ok()) return sent.status();
  if (Status durable = proto::StatusFromResponse(sent->code, "the state is not durable"); !durable.ok())
    return AtServer(master_, durable);
  is_orbitmq_ = sent->header.orbitmq_mixed.value_or(false);
  return sent->header.queue_offset;
}

Status StateLog::AwaitLength(int32_t queue_id, int64_t length) {
  const Clock& clock = cluster_.env().clock();
  for (const MonoTime deadline = clock.Monotonic() + cluster_.admin().timeout(); clock.Monotonic() < deadline;
       cluster_.admin().Pause(Millis(5))) {
    const auto end = cluster_.admin().Call(&net::BrokerStub::GetMaxOffset, master_, topic_, queue_id);
    if (!end.ok() || *end >= length) return end.status();
  }
  return {StatusCode::kUnavailable, StrCat(master_.ToString(), " has not indexed its newest messages yet")};
}

}  // namespace orbitmq::tools
