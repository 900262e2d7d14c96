// SPDX-License-Identifier: Apache-2.0
#include "orbitmq/received_message.h"

#include <algorithm>
#include <forward_list>
#include <utility>

#include "client/message/copied_properties.h"
#include "client/message/received_rep.h"
#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "common/message/compression.h"
#include "common/message/limits.h"
#include "common/message/lite_topic.h"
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

// Empty for a reply, which is not a stored record.
std::string OffsetMessageIdOf(const MessageView& view) {
  return view.total_bytes == 0 ? std::string() : EncodeOffsetMessageId({view.store_host, view.log_offset});
}

// Allocates messages in blocks. A block is small enough for the allocator to reuse it without a system call.
class MessageBlocks final {
 public:
  // The views of the messages point into `buffer`, or into memory that `parent` owns.
  MessageBlocks(Bytes buffer, MessageQueue queue, size_t count, ReceivedMessage parent = {})
      : source_(std::make_shared<Source>(Source{std::move(buffer), std::move(queue), std::move(parent), {}})),
        left_(count) {}

  // The caller may change the result until it calls Share.
  ReceivedRep& Add(const MessageView& view) {
    if (!block_ || block_->reps.size() == block_->reps.capacity()) {
      block_ = std::make_shared<Block>(Block{source_, {}});
      block_->reps.reserve(std::clamp<size_t>(left_, 1, kMessagesPerBlock));
      left_ -= std::min(left_, kMessagesPerBlock);
    }
    ReceivedRep& rep = block_->reps.emplace_back(view);
    rep.queue = &source_->queue;
    rep.topic = FindProperty(view.properties, property::kRetryTopic).value_or(view.topic);
    // When a popped message is sent back after its first delivery attempt, brokers record the pop retry topic
    // as its origin.
    if (IsRetryTopic(rep.topic))
      rep.topic = proto::PoppedTopic(rep.topic, GroupOfRetryOrDlqTopic(view.topic));
    rep.message_id = FindProperty(view.properties, property::kUniqueKey).value_or("");
    if (rep.message_id.empty())
      rep.message_id = source_->substitute_ids.emplace_front(OffsetMessageIdOf(view));
    return rep;
  }
  ReceivedMessage Share() const { return ReceivedRep::Wrap({block_, &block_->reps.back()}); }

 private:
  static constexpr size_t kMessagesPerBlock = 64;
  struct Source {
    Bytes buffer;
    MessageQueue queue;
    ReceivedMessage parent;
    std::forward_list<std::string> substitute_ids;  // For messages that their producer gave no id.
  };
  struct Block {
    std::shared_ptr<const Source> source;
    std::vector<ReceivedRep> reps;  // Never reallocated.
  };

  const std::shared_ptr<Source> source_;
  size_t left_;  // The expected messages for which there is no block yet.
  std::shared_ptr<Block> block_;
};

size_t CountMessages(std::string_view records) {
  size_t count = 0;
  while (const auto head = ReadRecordHead(records)) {
    count += IsPackedBatch(head->sys_flag) ? static_cast<size_t>(PackedCountOf(head->flag)) : 1;
    records.remove_prefix(
        std::clamp<size_t>(static_cast<uint32_t>(head->total_bytes), kRecordHeadBytes, records.size()));
  }
  return count;
}

// Returns a zero address if the text is not "ip:port". A reply is still usable without its hosts.
HostAddress HostOfReply(std::string_view text) {
  const auto endpoint = ParseEndpoint(text);
  if (!endpoint.ok()) return {};
  const auto host = ParseHostAddress(endpoint->host, endpoint->port);
  return host.ok() ? *host : HostAddress{};
}

// Splits one record of a batch-queue topic into its messages, which have consecutive offsets.
Status ExpandBatch(const ReceivedMessage& record, std::vector<ReceivedMessage>& out) {
  const ReceivedRep& outer = ReceivedRep::Of(record);
  Bytes body;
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
  MessageBlocks blocks(std::move(body), {}, entries->size(), record);
  for (size_t i = 0; i < entries->size(); ++i) {
    ReceivedRep& inner = blocks.Add(AsSingle(outer.view, (*entries)[i], i));
    inner.queue = outer.queue;
    inner.queue_offset = outer.queue_offset + static_cast<int64_t>(i);
    inner.reconsume_times = outer.reconsume_times;
    inner.receipt = outer.receipt;
    out.push_back(blocks.Share());
  }
  return {};
}

}  // namespace

const ReceivedRep& ReceivedRep::Of(const ReceivedMessage& message) {
  static const ReceivedRep empty{MessageView()};
  return message.rep_ ? *message.rep_ : empty;
}

ReceivedMessage ReceivedRep::Derive(const ReceivedMessage& original, ReceivedRep changed) {
  if (!changed.decoded) changed.decoded = original.rep_;
  return Wrap(std::make_shared<const ReceivedRep>(std::move(changed)));
}

PulledRecords DecodePulled(const Bytes& body, const MessageQueue& queue, int64_t offset_delta,
                           const std::function<void(ReceivedRep&)>& amend) {
  PulledRecords out;
  std::string_view rest = body.view();
  const size_t count = CountMessages(rest);
  MessageBlocks blocks(body, queue, count);
  out.messages.reserve(count);
  const auto add = [&](const MessageView& message) -> ReceivedRep& {
    ReceivedRep& rep = blocks.Add(message);
    rep.queue_offset = message.queue_offset.value + offset_delta;
    if (amend) amend(rep);
    return rep;
  };
  while (!rest.empty()) {
    out.error_position = body.size() - rest.size();
    auto view = DecodeMessage(rest, BodyCheck::kVerifyCrc);
    if (!view.ok()) {
      out.status = view.status();
      return out;
    }
    rest.remove_prefix(static_cast<size_t>(view->total_bytes));
    if (IsPackedBatch(view->sys_flag)) {
      const auto entries = DecodeBatch(view->body, kPackedMessagesMax);
      out.status = entries.status();
      if (!out.status.ok()) return out;
      const std::string_view shared = SharedPropertiesOf(*view);
      for (size_t i = 0; i < entries->size(); ++i) {
        add(AsSingle(*view, (*entries)[i], i)).shared_properties = shared;
        out.messages.push_back(blocks.Share());
      }
      continue;
    }
    add(*view);
    if (HoldsBatch(*view)) {
      out.status = ExpandBatch(blocks.Share(), out.messages);
      if (!out.status.ok()) return out;
    } else {
      out.messages.push_back(blocks.Share());
    }
  }
  return out;
}

Result<ReceivedMessage> DecodeReply(const proto::CommandView& command) {
  const auto header = proto::DecodeHeader<proto::ReplyMessageRequestHeader>(command);
  if (!header.ok()) return header.status();
  MessageView view;
  const Bytes bytes(StrCat(header->topic, header->properties, command.body));
  const std::string_view all = bytes.view();
  view.topic = all.substr(0, header->topic.size());
  view.properties = all.substr(header->topic.size(), header->properties.size());
  view.body = all.substr(all.size() - command.body.size());
  view.flag = header->flag;
  view.sys_flag = header->sys_flag;
  view.born_time = FromEpochMillis(header->born_timestamp);
  view.born_host = HostOfReply(header->born_host);
  view.store_time = FromEpochMillis(header->store_timestamp);
  view.store_host = HostOfReply(header->store_host);
  MessageBlocks blocks(bytes, {}, 1);
  blocks.Add(view);
  return blocks.Share();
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
  return (rep.view.sys_flag & sys_flag::kCompressed) != 0 && !rep.decompressed_body;
}

Result<ReceivedMessage> DecompressMessage(const ReceivedMessage& message) {
  if (!IsCompressed(message)) return message;
  const ReceivedRep& compressed = ReceivedRep::Of(message);
  const auto kind = CompressionOf(compressed.view.sys_flag);
  if (!kind.ok()) return kind.status();
  auto plain = Decompress(compressed.view.body, *kind, limits::kMessageBodyBytesMax);
  if (!plain.ok()) return plain.status();
  ReceivedRep rep = compressed;
  rep.decompressed_body = std::make_shared<const std::string>(*std::move(plain));
  rep.body = *rep.decompressed_body;
  return ReceivedRep::Derive(message, std::move(rep));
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
  return ReceivedRep::Derive(message, std::move(rep));
}

ReceivedMessage WithFailure(const ReceivedMessage& message, ConsumeFailure failure) {
  ReceivedRep rep = ReceivedRep::Of(message);
  rep.failure = std::make_shared<const ConsumeFailure>(std::move(failure));
  return ReceivedRep::Derive(message, std::move(rep));
}

ConsumeFailure FailureToReport(const ReceivedMessage& message) {
  const ReceivedRep& rep = ReceivedRep::Of(message);
  return rep.failure ? *rep.failure : ConsumeFailure();
}

namespace {

RecordedFailure LastFailureOf(const ReceivedMessage& message) {
  const ReceivedRep& rep = ReceivedRep::Of(message);
  if (rep.failure) return {rep.failure->reason, rep.failure->consumer};
  return FindFailure(rep.view.properties, rep.reconsume_times).value_or(RecordedFailure());
}

}  // namespace
}  // namespace client

using client::ReceivedRep;

ReceivedMessage::ReceivedMessage() = default;
ReceivedMessage::ReceivedMessage(std::shared_ptr<const ReceivedRep> rep) : rep_(std::move(rep)) {}

std::string_view ReceivedMessage::topic() const { return ReceivedRep::Of(*this).topic; }
std::string_view ReceivedMessage::body() const { return ReceivedRep::Of(*this).body; }
std::string_view ReceivedMessage::tag() const { return Property(property::kTags).value_or(""); }
std::string_view ReceivedMessage::keys() const { return Property(property::kKeys).value_or(""); }
std::string_view ReceivedMessage::sharding_key() const {
  return Property(property::kShardingKey).value_or("");
}
std::optional<std::string_view> ReceivedMessage::Property(std::string_view name) const {
  if (name.empty()) return std::nullopt;
  const ReceivedRep& rep = ReceivedRep::Of(*this);
  const auto own = FindProperty(rep.view.properties, name);
  return own ? own : FindProperty(rep.shared_properties, name);
}
Properties ReceivedMessage::properties() const {
  const ReceivedRep& rep = ReceivedRep::Of(*this);
  Properties all = PropertiesToMap(rep.view.properties);
  all.merge(PropertiesToMap(rep.shared_properties));
  return all;
}
int32_t ReceivedMessage::flag() const { return ReceivedRep::Of(*this).view.flag; }
std::optional<int32_t> ReceivedMessage::priority() const {
  return ParsePriority(Property(kPriorityProperty).value_or(""));
}
std::string_view ReceivedMessage::lite_topic() const { return Property(kLiteTopicProperty).value_or(""); }
std::string_view ReceivedMessage::message_id() const { return ReceivedRep::Of(*this).message_id; }
std::string ReceivedMessage::offset_message_id() const {
  return client::OffsetMessageIdOf(ReceivedRep::Of(*this).view);
}
const MessageQueue& ReceivedMessage::queue() const {
  static const MessageQueue none;
  const MessageQueue* queue = ReceivedRep::Of(*this).queue;
  return queue == nullptr ? none : *queue;
}
int64_t ReceivedMessage::queue_offset() const { return ReceivedRep::Of(*this).queue_offset; }
int64_t ReceivedMessage::log_offset() const { return ReceivedRep::Of(*this).view.log_offset.value; }
int32_t ReceivedMessage::reconsume_times() const { return ReceivedRep::Of(*this).reconsume_times; }
std::string_view ReceivedMessage::failure_reason() const { return client::LastFailureOf(*this).reason; }
std::string_view ReceivedMessage::failure_consumer() const { return client::LastFailureOf(*this).consumer; }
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
  message.properties = client::CopiedProperties(properties());
  message.flag = flag();
  return message;
}

}  // namespace orbitmq
