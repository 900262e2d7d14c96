// SPDX-License-Identifier: Apache-2.0
#include "orbitmq/received_message.h"

#include <algorithm>
#include <utility>

#include "client/message/received_rep.h"
#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "common/message/compression.h"
#include "common/message/limits.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/priority.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq {
namespace client {
namespace {

void FillDerivedFields(ReceivedRep& rep) {
  const std::string_view properties = rep.view.properties;
  rep.topic = FindProperty(properties, property::kRetryTopic).value_or(rep.view.topic);
  // When a popped message is sent back after its first delivery attempt, brokers record the pop retry topic
  // as its origin.
  if (IsRetryTopic(rep.topic))
    rep.topic = proto::PoppedTopic(rep.topic, GroupOfRetryOrDlqTopic(rep.view.topic));
  rep.unique_id = FindProperty(properties, property::kUniqueKey).value_or("");
  rep.body = rep.view.body;
}

// Returns a zero address if the text is not "ip:port". A reply is still usable without its hosts.
HostAddress HostOfReply(std::string_view text) {
  const auto endpoint = ParseEndpoint(text);
  if (!endpoint.ok()) return {};
  const auto host = ParseHostAddress(endpoint->host, endpoint->port);
  return host.ok() ? *host : HostAddress{};
}

// Splits one record of a batch-queue topic into its messages, which have consecutive offsets.
Status ExpandBatch(const ReceivedRep& outer, std::vector<ReceivedMessage>& out) {
  Bytes body = outer.bytes;
  std::string_view entries_text = outer.view.body;
  if ((outer.view.sys_flag & sys_flag::kCompressed) != 0) {
    const auto kind = CompressionOf(outer.view.sys_flag);
    if (!kind.ok()) return kind.status();
    auto plain = Decompress(entries_text, *kind, limits::kMessageBodyBytesMax);
    if (!plain.ok()) return plain.status();
    body = Bytes(*std::move(plain));
    entries_text = body.view();
  }
  const auto entries = DecodeBatch(entries_text, limits::kBatchEntriesMax);
  if (!entries.ok()) return entries.status();
  int64_t offset = outer.queue_offset;
  for (const BatchEntry& entry : *entries) {
    ReceivedRep inner = outer;
    // Keep both buffers: topic and hosts point into the record, and the entry may point into the decompressed
    // copy.
    inner.bytes = body;
    inner.decompressed_body = outer.bytes;
    inner.view = AsSingle(outer.view, entry);
    inner.queue_offset = offset++;
    FillDerivedFields(inner);
    out.push_back(ReceivedRep::Make(std::move(inner)));
  }
  return {};
}

}  // namespace

const ReceivedRep& ReceivedRep::Of(const ReceivedMessage& message) {
  static const ReceivedRep empty;
  return message.rep_ ? *message.rep_ : empty;
}

ReceivedMessage ReceivedRep::Make(ReceivedRep rep) {
  return ReceivedMessage(std::make_shared<const ReceivedRep>(std::move(rep)));
}

PulledRecords DecodePulled(const Bytes& body, const MessageQueue& queue, int64_t offset_delta,
                           const std::function<void(ReceivedRep&)>& amend) {
  PulledRecords out;
  std::string_view rest = body.view();
  while (!rest.empty()) {
    out.error_position = body.size() - rest.size();
    auto view = DecodeMessage(rest, BodyCheck::kVerifyCrc);
    if (!view.ok()) {
      out.status = view.status();
      return out;
    }
    rest.remove_prefix(static_cast<size_t>(view->total_bytes));
    ReceivedRep rep;
    rep.bytes = body;
    rep.view = *view;
    rep.queue = queue;
    rep.queue_offset = view->queue_offset.value + offset_delta;
    rep.reconsume_times = view->reconsume_times;
    rep.offset_message_id = EncodeOffsetMessageId({view->store_host, view->log_offset});
    FillDerivedFields(rep);
    if (amend) amend(rep);
    if (HoldsBatch(*view)) {
      out.status = ExpandBatch(rep, out.messages);
      if (!out.status.ok()) return out;
    } else {
      out.messages.push_back(ReceivedRep::Make(std::move(rep)));
    }
  }
  return out;
}

Result<ReceivedMessage> DecodeReply(const proto::CommandView& command) {
  const auto header = proto::DecodeHeader<proto::ReplyMessageRequestHeader>(command);
  if (!header.ok()) return header.status();
  ReceivedRep rep;
  rep.bytes = Bytes(StrCat(header->topic, header->properties, command.body));
  const std::string_view all = rep.bytes.view();
  rep.view.topic = all.substr(0, header->topic.size());
  rep.view.properties = all.substr(header->topic.size(), header->properties.size());
  rep.view.body = all.substr(all.size() - command.body.size());
  rep.view.flag = header->flag;
  rep.view.sys_flag = header->sys_flag;
  rep.view.born_time = FromEpochMillis(header->born_timestamp);
  rep.view.born_host = HostOfReply(header->born_host);
  rep.view.store_time = FromEpochMillis(header->store_timestamp);
  rep.view.store_host = HostOfReply(header->store_host);
  FillDerivedFields(rep);
  return ReceivedRep::Make(std::move(rep));
}

Result<ReceivedMessage> DecompressReply(const Result<ReceivedMessage>& reply) {
  if (!reply.ok()) return reply;
  auto plain = DecompressMessage(*reply);
  if (plain.ok()) return plain;
  // The Go client flags long replies as compressed, without a compression type, but sends them uncompressed.
  // The Java client accepts them as they are (test/interop/suite_replies.py).
  const bool untyped = (reply->sys_flag() & sys_flag::kCompressionMask) == 0;
  if (untyped && plain.status().code() == StatusCode::kCorrupt) return reply;
  return Status(StatusCode::kCorrupt, plain.status().text())
      .Annotate("cannot decompress the reply body")
      .WithPersisted(Persisted::kYes);
}

bool IsCompressed(const ReceivedMessage& message) {
  const ReceivedRep& rep = ReceivedRep::Of(message);
  return (rep.view.sys_flag & sys_flag::kCompressed) != 0 && rep.decompressed_body.empty();
}

Result<ReceivedMessage> DecompressMessage(const ReceivedMessage& message) {
  if (!IsCompressed(message)) return message;
  const ReceivedRep& compressed = ReceivedRep::Of(message);
  const auto kind = CompressionOf(compressed.view.sys_flag);
  if (!kind.ok()) return kind.status();
  auto plain = Decompress(compressed.view.body, *kind, limits::kMessageBodyBytesMax);
  if (!plain.ok()) return plain.status();
  ReceivedRep rep = compressed;
  rep.decompressed_body = Bytes(*std::move(plain));
  rep.body = rep.decompressed_body.view();
  return ReceivedRep::Make(std::move(rep));
}

proto::ConsumerSendMsgBackRequestHeader SendBackHeader(const std::string& group,
                                                       const ReceivedMessage& message) {
  proto::ConsumerSendMsgBackRequestHeader header;
  header.offset = message.log_offset();
  header.group = group;
  // As in the Java client. Only the id distinguishes the messages of a batch that is stored as one record.
  header.origin_msg_id = message.message_id();
  header.origin_topic = message.topic();
  header.rpc.bname = message.queue().broker_name;
  return header;
}

std::string QueueToString(const MessageQueue& queue) {
  return StrCat(queue.topic, "/", queue.broker_name, "/", queue.queue_id);
}

size_t MemoryOf(const ReceivedMessage& message) {
  const ReceivedRep& rep = ReceivedRep::Of(message);
  return kMessageOverheadBytes + rep.view.body.size() + rep.view.properties.size();
}

ReceivedMessage WithReconsumeTimes(const ReceivedMessage& message, int32_t reconsume_times) {
  ReceivedRep rep = ReceivedRep::Of(message);
  rep.reconsume_times = reconsume_times;
  return ReceivedRep::Make(std::move(rep));
}

}  // namespace client

using client::ReceivedRep;

ReceivedMessage::ReceivedMessage() = default;
ReceivedMessage::ReceivedMessage(std::shared_ptr<const ReceivedRep> rep) : rep_(std::move(rep)) {}

std::string_view ReceivedMessage::topic() const { return ReceivedRep::Of(*this).topic; }
std::string_view ReceivedMessage::body() const { return ReceivedRep::Of(*this).body; }
std::string_view ReceivedMessage::tag() const { return Property(property::kTags).value_or(""); }
std::string_view ReceivedMessage::keys() const { return Property(property::kKeys).value_or(""); }
std::optional<std::string_view> ReceivedMessage::Property(std::string_view name) const {
  if (name.empty()) return std::nullopt;
  return FindProperty(ReceivedRep::Of(*this).view.properties, name);
}
Properties ReceivedMessage::properties() const {
  return PropertiesToMap(ReceivedRep::Of(*this).view.properties);
}
int32_t ReceivedMessage::flag() const { return ReceivedRep::Of(*this).view.flag; }
std::optional<int32_t> ReceivedMessage::priority() const {
  return ParsePriority(Property(kPriorityProperty).value_or(""));
}
std::string_view ReceivedMessage::message_id() const {
  const ReceivedRep& rep = ReceivedRep::Of(*this);
  return rep.unique_id.empty() ? std::string_view(rep.offset_message_id) : rep.unique_id;
}
const std::string& ReceivedMessage::offset_message_id() const {
  return ReceivedRep::Of(*this).offset_message_id;
}
const MessageQueue& ReceivedMessage::queue() const { return ReceivedRep::Of(*this).queue; }
int64_t ReceivedMessage::queue_offset() const { return ReceivedRep::Of(*this).queue_offset; }
int64_t ReceivedMessage::log_offset() const { return ReceivedRep::Of(*this).view.log_offset.value; }
int32_t ReceivedMessage::reconsume_times() const { return ReceivedRep::Of(*this).reconsume_times; }
WallTime ReceivedMessage::born_time() const { return ReceivedRep::Of(*this).view.born_time; }
WallTime ReceivedMessage::store_time() const { return ReceivedRep::Of(*this).view.store_time; }
std::string ReceivedMessage::born_host() const { return ReceivedRep::Of(*this).view.born_host.ToString(); }
std::string ReceivedMessage::store_host() const { return ReceivedRep::Of(*this).view.store_host.ToString(); }
int32_t ReceivedMessage::sys_flag() const { return ReceivedRep::Of(*this).view.sys_flag; }

Message ReceivedMessage::ToMessage() const {
  Message message{.topic = std::string(topic()), .body = std::string(body()), .tag = std::string(tag())};
  for (const std::string_view key : Split(keys(), property::kKeySeparator)) {
    if (!key.empty()) message.keys.emplace_back(key);
  }
  // Applications may set these properties, but a copy that inherited them would be delayed, dispatched to the
  // same light queues or fail its checksum.
  static constexpr std::string_view kDeliveryProperties[] = {property::kInnerMultiDispatch,
                                                             property::kStartDeliverTime,
                                                             property::kCheckImmunityTime,
                                                             property::kTransactionId,
                                                             property::kTransactionCheckTimes,
                                                             property::kInnerNum,
                                                             property::kInnerBase,
                                                             property::kCrc32,
                                                             property::kBornHost};
  message.properties = properties();
  std::erase_if(message.properties, [](const auto& entry) {
    return !CheckUserProperty(entry.first, entry.second).ok() ||
           std::ranges::count(kDeliveryProperties, entry.first) > 0;
  });
  message.flag = flag();
  return message;
}

}  // namespace orbitmq
