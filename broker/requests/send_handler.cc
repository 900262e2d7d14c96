// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/send_handler.h"

#include <algorithm>
#include <list>
#include <span>
#include <utility>

#include "broker/message/admission.h"
#include "broker/message/batch_records.h"
#include "broker/metadata/retry_limit.h"
#include "broker/replication/second_copy.h"
#include "broker/requests/mirror_copies.h"
#include "broker/requests/send_positions.h"
#include "common/base/injected_bug.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/recall_handle.h"
#include "common/message/sys_flag.h"
#include "remoting/access/cluster_key.h"
#include "remoting/protocol/bodies/topics/batch_topics.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/typed_reply.h"
#include "store/api/inner_batch.h"
#include "store/api/packed_batch.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;

// The header's maxReconsumeTimes is honoured for clients of this version (3.4.9) and later.
constexpr int32_t kVersionMaxReconsumeTimes = 121;

std::optional<PutRejection> Rejection(int32_t code, std::string remark) {
  return PutRejection{code, std::move(remark)};
}

// Some clients set WAIT=false on every message without being asked, so it counts only where no caller relies
// on the response, or where the operator allows it. It never counts for a retry topic: a broker may have set
// it on the original, and the consumer commits past that as soon as this send succeeds.
bool MaySkipWaiting(const proto::SendMessageRequestHeaderView& header, const proto::CommandView& command,
                    const BrokerOptions& options) {
  if (IsRetryTopic(header.topic)) return false;
  return options.send_without_wait_enable || command.oneway() ||
         header.producer_group.starts_with(names::kTraceProducerGroup);
}

}  // namespace

SendHandler::SendHandler(Dependencies deps)
    : deps_(deps),
      deduplicator_(deps_.env, deps_.dedup_executor, deps_.store),
      light_queues_(deps_.store, deps_.limits[Limit::kLightQueues],
                    deps_.env.files().Space(deps_.options.Get()->store_path_root_dir)),
      unique_ids_({.ip = deps_.identity.ip, .pid = deps_.env.identity().pid},
                  deps_.env.NewRandom("broker-unique-ids"), deps_.env.clock()),
      queue_seed_(deps_.env.NewRandom("broker-send-queue").Next()) {
  AppendProperty(cluster_property_, property::kCluster, deps_.identity.cluster);
}

QueueId SendHandler::RandomQueue(int32_t queues) {
  if (queues <= 1) return 0;
  Random random(queue_seed_.fetch_add(0x9E3779B97F4A7C15ULL, std::memory_order_relaxed));
  return static_cast<QueueId>(random.Below(static_cast<uint64_t>(queues)));
}

void SendHandler::Reject(net::ServerRequest& request, PutRejection rejection, Reason reason) const {
  const auto options = deps_.options.Get();
  net::Response response = net::ErrorResponse(rejection.code, std::move(rejection.remark), reason);
  // Apache's broker adds these fields to errors too, and its Java client reads them without a null check.
  response.ext.Set(property::kMsgRegion, options->region_id);
  response.ext.Set(property::kTraceSwitch, options->trace_on ? "true" : "false");
  request.Reply(std::move(response));
}

void SendHandler::Handle(net::ServerRequest request) {
  auto decoded = proto::DecodeHeader<Header>(request.command(), proto::SendNameForm(request.command().code));
  if (!decoded.ok()) {
    return Reject(request, {ResponseCode::kSystemError, std::string(decoded.status().text())});
  }
  const Header& header = *decoded;
  auto options = deps_.options.Get();
  if (auto rejection = CheckSend(header, request, *options)) return Reject(request, *std::move(rejection));
  auto found = FindOrCreateTopic(header, request.holder());
  if (!found.ok()) {
    return Reject(request, {ResponseCode::kTopicNotExist,
                            WithLimitReason(
                                StrCat("topic[", header.topic, "] not exist, apply first please!", net::kFaq),
                                found.status())});
  }
  TopicRef topic = *std::move(found);
  if (deps_.topics.IsDurable(*topic))
    return RouteAndAppend(std::move(request), header, std::move(topic), std::move(options));
  // The topic is not on disk yet. Handle the request again when it is.
  request.Retain();
  deps_.topics.WhenDurable([this, request = std::move(request)](Result<Done> saved) mutable {
    if (saved.ok()) return Handle(std::move(request));
    deps_.stats.RecordSendFailure();
    Reject(request, RejectionOf(saved.status(), 0));
  });
}

std::optional<PutRejection> SendHandler::CheckSend(const Header& header, const net::ServerRequest& request,
                                                   const BrokerOptions& options) const {
  const int64_t accept_from = options.start_accept_send_request_time_stamp;
  if (accept_from > 0 && deps_.env.clock().WallMillis() < accept_from) {
    return Rejection(ResponseCode::kSystemError,
                     StrCat("broker unable to service, until ", accept_from, " (epoch ms)"));
  }
  // Without write permission the broker rejects only sends to ordered topics. Other producers stop sending at
  // their next route refresh. Apache does the same, and also leaves it to clients to enforce topic
  // permissions.
  if (!perm::Writable(options.broker_permission)) {
    const TopicRef topic = deps_.topics.Find(header.topic);
    if (topic != nullptr && topic->config.order) {
      return Rejection(ResponseCode::kNoPermission,
                       StrCat("the broker[", options.broker_ip1, "] sending message is forbidden"));
    }
  }
  if (Status valid = CheckTopicName(header.topic); !valid.ok()) {
    return Rejection(ResponseCode::kInvalidParameter, std::string(valid.text()));
  }
  if (IsSendForbiddenTopic(header.topic)) {
    return Rejection(ResponseCode::kNoPermission,
                     StrCat("Sending message to topic[", header.topic, "] is forbidden."));
  }
  if (auto rejection = CheckMirrorFence(header.producer_group, request.command(), deps_.store))
    return rejection;
  const std::string_view body = request.command().body;
  // A batch may contain empty messages, and consumers must be able to retry those.
  if (body.empty() && !IsRetryTopic(header.topic))
    return Rejection(ResponseCode::kSystemError, "the message has no body");
  if (body.size() > static_cast<size_t>(options.max_message_size))
    return TooLongRejection(options.max_message_size);
  return CheckAppendShare(request.holder().user, body.size());
}

// The store enforces the limit itself, but knows no users. A queued send is a request in progress.
std::optional<PutRejection> SendHandler::CheckAppendShare(std::string_view user, size_t bytes) const {
  SharedLimit& limit = deps_.limits[Limit::kAppendQueue];
  if (user.empty() || deps_.limits.Used(Limit::kRequestMemory) <= limit.capacity() / 2) return std::nullopt;
  const Status admitted = limit.Check(
      {.holder = {.user = user},
       .used = deps_.limits.Used(Limit::kAppendQueue),
       .amount = static_cast<int64_t>(bytes),
       .user = deps_.limits.RecentUsage(Limit::kAppendQueue, user, deps_.env.clock().Monotonic())});
  if (admitted.ok()) return std::nullopt;
  return Rejection(ResponseCode::kSystemBusy, net::BusyResponse(admitted).remark);
}

Result<TopicRef> SendHandler::FindOrCreateTopic(const Header& header, Holder producer) const {
  if (TopicRef found = deps_.topics.Find(header.topic)) return found;
  const bool retry = IsRetryTopic(header.topic);
  int32_t sys_flag = 0;
  if (header.unit_mode.value_or(false)) sys_flag = retry ? topic_flag::kUnitSubscribed : topic_flag::kUnit;
  auto created = deps_.topics.CreateForSend({.topic = std::string(header.topic),
                                             .default_topic = std::string(header.default_topic),
                                             .queue_nums = header.default_topic_queue_nums,
                                             .sys_flag = sys_flag,
                                             .creator = producer});
  if (created.ok() || !retry) return created;
  return deps_.topics.CreateWithoutTemplate(header.topic, 1, perm::kReadWrite, sys_flag, producer);
}

std::optional<PutRejection> SendHandler::Admit(PutMessage& message, std::span<const PutHook> hooks,
                                               const PendingResponse& pending, std::string_view sent_to,
                                               Holder producer) const {
  if (auto rejection = RunPutHooks(hooks, message, deps_.put)) return rejection;
  SetTransactionOwner(message, producer.user);
  if (const Status fits = AdmitMessage(message, sent_to, RecordCrcOf(*pending.options)); !fits.ok())
    return Rejection(ResponseCode::kMessageIllegal, std::string(fits.text()));
  if (message.topic != names::kTransHalfTopic) return std::nullopt;
  // TransactionTracker reserves the slot when the half message is dispatched.
  const Status admitted = deps_.limits[Limit::kOpenTransactions].CheckReserve(producer);
  if (admitted.ok()) return std::nullopt;
  return Rejection(ResponseCode::kSystemBusy, net::BusyResponse(admitted).remark);
}

void SendHandler::RouteAndAppend(net::ServerRequest request, const Header& header, TopicRef topic,
                                 std::shared_ptr<const BrokerOptions> options) {
  const proto::TopicConfig* config = &topic->config;
  // A send to a light queue is rejected later with a clearer error, whatever its queue id.
  const bool is_lmq = options->HasLightQueues() && IsLightQueue(header.topic);
  if (header.queue_id >= topic->advertised_queues_max && !is_lmq) {
    return Reject(request,
                  {ResponseCode::kInvalidParameter,
                   StrCat("request queueId[", header.queue_id, "] is illegal, topic ", config->topic_name,
                          " has ", config->write_queue_nums, " write and ", config->read_queue_nums,
                          " read queues. Producer: ", request.peer()->remote().ToString())});
  }
  if (const Status allowed = RecordRequest(request, header); !allowed.ok() && !options->access.dry_run)
    return Reject(request, {ResponseCode::kNoPermission, std::string(allowed.text())});
  PutMessage message = MessageOf(header, request);
  message.topic = config->topic_name;
  message.queue_id = header.queue_id < 0 ? RandomQueue(ReadWriteQueueCount(*config)) : header.queue_id;
  // The producer's route predates a reduction in the topic's queue count.
  if (message.queue_id >= QueuesAcceptingSends(*config)) message.queue_id %= ReadWriteQueueCount(*config);
  std::string unique_key(message.system.unique_key);
  if (unique_key.empty()) unique_key = unique_ids_.Next();
  message.properties = StoredProperties(header.properties, message.system, unique_key, *options);
  const bool batch = header.batch.value_or(false);
  if (!batch && message.system.priority && !IsMirrorCopy(request.command())) ApplyPriority(message, *config);
  if (auto rejection = RedirectRetry(header, request, message, topic)) {
    return Reject(request, *std::move(rejection));
  }
  if (topic->config.topic_filter_type == proto::TopicFilterType::kMultiTag) {
    message.sys_flag |= sys_flag::kMultiTags;
  }
  PendingResponse pending{.queue_id = message.queue_id,
                          .topic = std::move(topic),
                          .unique_key = std::move(unique_key),
                          .began = deps_.env.clock().Monotonic(),
                          .stored = {.type = message.system.type},
                          .options = std::move(options),
                          .has_client_key = !message.system.unique_key.empty(),
                          .as_singles = header.orbitmq_as_singles.value_or(false)};
  message.system.unique_key = pending.unique_key;  // Hooks need the key even if it was generated.
  const bool wait = message.system.wait || !MaySkipWaiting(header, request.command(), *pending.options);
  std::span<const PutHook> hooks = kSendHooks;
  if (batch) hooks = kBatchHooks;
  if (auto rejection = batch ? std::nullopt : RouteLiteTopic(message, pending.topic->config, deps_.put))
    return Reject(request, *std::move(rejection));
  if (auto rejection = Admit(message, hooks, pending, header.topic, request.holder()))
    return Reject(request, *std::move(rejection));
  if (batch && IsRetryTopic(header.topic)) {
    return Reject(request, {ResponseCode::kMessageIllegal,
                            StrCat("batch request does not support retry group ", header.topic)});
  }
  store::AppendRequest append;
  if (!wait) {
    append.durability = store::Durability::kAppended;
    request.SetReplyGate(nullptr);
  }
  // The producer would not learn that a one-way send was rejected, so one copy is better than none.
  append.ignore_in_sync_min = request.command().oneway();
  append.reject_without_replicas = true;
  if (batch && header.orbitmq_mixed.value_or(false))
    return AppendMixed(std::move(request), message, append, std::move(pending));
  if (auto rejection = Encode(message, header, request.holder(), pending, append))
    return Reject(request, *std::move(rejection));
  Append(std::move(request), std::move(append), std::move(pending));
}

std::optional<PutRejection> SendHandler::Encode(PutMessage& message, const Header& header, Holder producer,
                                                PendingResponse& pending,
                                                store::AppendRequest& append) const {
  RecordDraft& draft = append.draft;
  draft.crc = RecordCrcOf(*pending.options);
  LightQueueAdmission::Names new_queues;
  if (header.batch.value_or(false)) {
    if (auto rejection = EncodeBatch(message, pending, draft, new_queues)) return rejection;
  } else {
    if (!EncodeMessage(message, draft).ok()) return TooLongRejection(pending.options->max_message_size);
    if (pending.options->HasLightQueues()) light_queues_.FindNew(message, new_queues);
  }
  pending.due_ms = message.due_ms;
  pending.stored.bytes = std::ssize(draft.bytes);
  append.queue = QueueKey{std::move(message.topic), message.queue_id};
  // Last, so that a send that is rejected for another reason uses none of the producer's share.
  return light_queues_.Admit(new_queues, producer, append);
}

// A consumer that sends a request message to its retry topic keeps the requester's id, and so does a broker
// that passes a delayed one on.
Status SendHandler::RecordRequest(const net::ServerRequest& request, const Header& header) const {
  const std::string_view user = request.holder().user;
  if (user.empty() || user == net::kServerAccessKey || IsRetryTopic(header.topic)) return {};
  const auto address = Requesters::AddressOf(header.properties);
  return address ? deps_.requesters.RecordRequest(*address, user) : Status();
}

// Sets everything but the topic, the queue and the properties.
PutMessage SendHandler::MessageOf(const Header& header, const net::ServerRequest& request) const {
  PutMessage message;
  message.system = ReadSystemProperties(header.properties);
  message.flag = header.flag;
  message.sys_flag = header.sys_flag;
  message.reconsume_times = header.reconsume_times.value_or(0);
  message.born_time = FromEpochMillis(header.born_timestamp);
  message.born_host = request.peer()->remote_host();
  message.store_host = deps_.identity.store_host;
  message.body = request.command().body;
  return message;
}

// Handles a message that a client sends directly to a retry topic, which it does after a failed
// CONSUMER_SEND_MSG_BACK. After the last retry, or if the group consumes in order, the message goes to the
// dead-letter queue. As in Apache, the limit is compared with > here but with >= in RetryRouter.
std::optional<PutRejection> SendHandler::RedirectRetry(const Header& header,
                                                       const net::ServerRequest& request, PutMessage& message,
                                                       TopicRef& topic) const {
  if (!IsRetryTopic(header.topic)) return std::nullopt;
  // Other clients than our SDK pass on the record of an earlier failure.
  const auto failure = FindFailure(message.properties, message.reconsume_times).value_or(RecordedFailure());
  AdmitFailure(message, BoundedFailure(failure.reason, failure.consumer));
  const std::string group(GroupOfRetryOrDlqTopic(header.topic));
  const auto config = deps_.groups.FindOrCreate(group, request.holder());
  if (!config.ok()) {
    return Rejection(
        ResponseCode::kSubscriptionGroupNotExist,
        WithLimitReason(StrCat("subscription group not exist, ", group, " ", net::kFaq), config.status()));
  }
  const int32_t version = request.command().version;
  const int32_t max_times =
      RetryLimit(**config, version >= kVersionMaxReconsumeTimes ? header.max_reconsume_times : std::nullopt);
  if (message.reconsume_times <= max_times && !deps_.locks.HasLockedQueue(group) &&
      !proto::LiteSettingsOf(**config)) {
    // The client has already counted this retry, and has chosen a level as for the default policy.
    const auto delay = GroupRetryDelay(**config, std::max(message.reconsume_times, 1) - 1,
                                       deps_.options.Get()->message_delay_level);
    if (delay && message.system.delay_level > 0) SetDelayLevel(message, delay->level);
    return std::nullopt;
  }
  auto dlq = deps_.topics.CreateWithoutTemplate(DlqTopic(group), 1, perm::kReadWrite, 0, request.holder());
  if (!dlq.ok()) {
    return Rejection(ResponseCode::kSystemError,
                     WithLimitReason(StrCat("topic[", DlqTopic(group), "] not exist"), dlq.status()));
  }
  deps_.stats.RecordDeadLetter(FindProperty(message.properties, property::kRetryTopic).value_or(header.topic),
                               group);
  SetDelayLevel(message, -1);
  topic = *std::move(dlq);
  message.topic = topic->config.topic_name;
  message.queue_id = 0;
  return std::nullopt;
}

// Pre-encoded, so that the property can be appended in one operation.
constexpr std::string_view kTraceOn = "TRACE_ON\001true\002";
constexpr std::string_view kTraceOff = "TRACE_ON\001false\002";
static_assert(kTraceOn.starts_with(property::kTraceSwitch) && kTraceOff.starts_with(property::kTraceSwitch));

// Returns the producer's properties minus the broker-only ones, plus those that this broker adds
// (docs/internals/store-format/commit-log.md "Properties").
std::string SendHandler::StoredProperties(std::string_view producer_properties,
                                          const SystemProperties& system, std::string_view unique_key,
                                          const BrokerOptions& options) const {
  constexpr size_t kNamesBytes = 64;
  constexpr size_t kHookBytes = 160;  // Typical size that hooks add to a half or timer message.
  std::string properties;
  properties.reserve(producer_properties.size() + unique_key.size() + deps_.identity.cluster.size() +
                     options.region_id.size() + kNamesBytes +
                     (system.prepared || system.timer ? kHookBytes : 0));
  properties = producer_properties;
  if (system.has_broker_only) RemoveProperties(properties, kBrokerOnlyProperties);
  if (system.unique_key.empty()) AppendProperty(properties, property::kUniqueKey, unique_key);
  if (!properties.empty() && properties.back() != kPropertyEnd) properties += kPropertyEnd;
  properties.append(cluster_property_);
  if (!options.region_id.empty()) AppendProperty(properties, property::kMsgRegion, options.region_id);
  properties.append(options.trace_on ? kTraceOn : kTraceOff);
  return properties;
}

// Encodes each message of the batch with its own properties. The properties of the batch itself are not
// stored. If possible, the batch becomes one record in a BatchCQ topic, and is packed in any other.
std::optional<PutRejection> SendHandler::EncodeBatch(PutMessage& message, PendingResponse& pending,
                                                     RecordDraft& draft,
                                                     LightQueueAdmission::Names& new_queues) const {
  if ((message.sys_flag & sys_flag::kCompressed) != 0) {
    return Rejection(ResponseCode::kMessageIllegal,
                     "a compressed batch cannot be stored; send it uncompressed");
  }
  auto entries = DecodeBatch(message.body, limits::kBatchEntriesMax);
  if (!entries.ok()) return Rejection(ResponseCode::kMessageIllegal, std::string(entries.status().text()));
  if (entries->empty()) return Rejection(ResponseCode::kMessageIllegal, "the batch is empty");
  // Clients that do not assign a batch id expect one id per message in the response.
  bool inner = pending.has_client_key && proto::IsBatchTopic(pending.topic->config) &&
               std::ssize(*entries) <= store::kInnerBatchMessagesMax;
  bool has_broker_only = false;
  bool shared_check_done = false;
  PutMessage single = message;
  std::list<std::string> lite_properties;  // Entries point into these.
  for (BatchEntry& entry : *entries) {
    const SystemProperties system = ReadSystemProperties(entry.properties);
    has_broker_only |= system.has_broker_only;
    if (!NeedsOwnCheck(system) && std::exchange(shared_check_done, true)) continue;
    single.flag = entry.flag;
    single.body = entry.body;
    single.properties = entry.properties;
    single.system = system;
    if (auto rejection = RouteLiteTopic(single, pending.topic->config, deps_.put)) return rejection;
    if (system.lite_topic) entry.properties = lite_properties.emplace_back(single.properties);
    if (auto rejection = RunPutHooks(kBatchEntryHooks, single, deps_.put)) return rejection;
    if (pending.options->HasLightQueues()) light_queues_.FindNew(single, new_queues);
    draft.offsets_in_properties |= single.system.light_queues;
    // A light message queue can reference only an entire record, not a message inside an inner batch.
    if (FindProperty(entry.properties, property::kInnerMultiDispatch)) inner = false;
  }
  if (const Status fits = AdmitEntries(*entries, draft.crc); !fits.ok())
    return Rejection(ResponseCode::kMessageIllegal, std::string(fits.text()));
  const int32_t body_bytes_max = pending.options->max_message_size;
  if (inner) {
    pending.inner_count = entries->size();
    message.sys_flag &= ~sys_flag::kPacked;  // The producer may have set it.
    message.sys_flag |= sys_flag::kInnerBatch | sys_flag::kNeedUnwrap;
    message.system.inner_batch = true;
    AppendProperty(message.properties, property::kInnerNum, StrCat(entries->size()));
    if (!EncodeMessage(message, draft).ok()) return TooLongRejection(body_bytes_max);
    return std::nullopt;
  }
  const std::string shared = pending.as_singles && !has_broker_only
                                 ? StoredProperties({}, message.system, {}, *pending.options)
                                 : std::string();
  RecordFields batch = RecordFieldsOf(message);
  batch.properties = shared;
  const bool packs = !has_broker_only && !draft.offsets_in_properties && lite_properties.empty() &&
                     TakesPackedBatches(pending) && store::WorthPacking(*entries);
  const Status encoded = packs ? store::AppendPacked(batch, *entries, draft)
                               : AppendEach(message, *entries, shared, has_broker_only, draft);
  return encoded.ok() ? std::nullopt : std::optional(TooLongRejection(body_bytes_max));
}

// The deduplicator drops single records, and dead letters are resent by their log offset.
bool SendHandler::TakesPackedBatches(const PendingResponse& pending) const {
  const proto::TopicConfig& topic = pending.topic->config;
  return deps_.format_level.active() >= store::kPackedBatchFormatLevel && !proto::IsBatchTopic(topic) &&
         !IsDlqTopic(topic.topic_name) && !DeduplicatedTopicOf(pending);
}

TopicRef SendHandler::DeduplicatedTopicOf(const PendingResponse& pending) {
  return DedupWindowInEffect(pending.topic->config, *pending.options) > Duration::zero() ? pending.topic
                                                                                         : nullptr;
}

void SendHandler::Append(net::ServerRequest request, store::AppendRequest append, PendingResponse pending) {
  const uint64_t client = request.peer()->id();
  TopicRef deduplicated = DeduplicatedTopicOf(pending);
  if (deduplicated && IsMirrorCopy(request.command())) deduplicated = nullptr;
  Store(client, std::move(deduplicated), std::move(append),
        [this, request = std::move(request), pending = std::move(pending)](
            store::AppendResult result, Deduplicator::Originals originals) mutable {
          if (BugInjected(Bug::kAckRejected) && !result.ok()) result = store::AppendReceipt{};
          if (!result.ok()) return RejectAppend(request, result.status());
          pending.originals = std::move(originals);
          ReplyStored(request, *result, pending);
        });
}

// Each message takes the steps of a single send.
std::optional<PutRejection> SendHandler::EncodeMixed(const PutMessage& batch, const PendingResponse& pending,
                                                     const net::ServerRequest& request,
                                                     MixedBatch& mixed) const {
  const Holder producer = request.holder();
  const bool copies = IsMirrorCopy(request.command());
  constexpr int32_t kCompression = sys_flag::kCompressed | sys_flag::kCompressionMask;
  const BrokerOptions& options = *pending.options;
  const auto entries = DecodeBatch(batch.body, MixedBatch::kEntriesMax);
  if (!entries.ok()) return Rejection(ResponseCode::kMessageIllegal, std::string(entries.status().text()));
  const auto born_times = BornTimesOf(request.command(), entries->size());
  if (!born_times.ok())
    return Rejection(ResponseCode::kMessageIllegal, std::string(born_times.status().text()));
  PutMessage message;
  for (const BatchEntry& entry : *entries) {
    message = batch;
    if (!born_times->empty()) message.born_time = (*born_times)[&entry - entries->data()];
    message.flag = entry.flag;
    message.sys_flag = (batch.sys_flag & ~kCompression) | (entry.sys_flag & kCompression);
    message.body = entry.body;
    message.system = ReadSystemProperties(entry.properties);
    if (message.system.unique_key.empty() || message.system.prepared)
      return Rejection(ResponseCode::kMessageIllegal,
                       "a message of a mixed batch needs an id, and cannot be transactional");
    message.properties =
        StoredProperties(entry.properties, message.system, message.system.unique_key, options);
    if (!copies) ApplyPriority(message, pending.topic->config);
    const QueueId queue_id = message.queue_id;
    if (auto rejection = RouteLiteTopic(message, pending.topic->config, deps_.put)) return rejection;
    if (auto rejection = Admit(message, kSendHooks, pending, batch.topic, producer)) return rejection;
    const auto part = mixed.Add(message, queue_id, RecordCrcOf(options));
    if (!part.ok()) return TooLongRejection(options.max_message_size);
    if (options.HasLightQueues()) light_queues_.FindNew(message, (*part)->new_queues);
  }
  for (MixedBatch::Part& part : mixed.parts()) {
    if (auto rejection = light_queues_.Admit(part.new_queues, producer, part.append)) return rejection;
  }
  return std::nullopt;
}

void SendHandler::AppendMixed(net::ServerRequest request, const PutMessage& batch,
                              const store::AppendRequest& settings, PendingResponse pending) {
  struct Send {
    net::ServerRequest request;
    PendingResponse pending;
    MixedBatch mixed{};
  };
  const uint64_t client = request.peer()->id();
  const auto send = std::make_shared<Send>(std::move(request), std::move(pending));
  if (auto rejection = EncodeMixed(batch, send->pending, send->request, send->mixed))
    return Reject(send->request, *std::move(rejection));
  const TopicRef deduplicated =
      IsMirrorCopy(send->request.command()) ? nullptr : DeduplicatedTopicOf(send->pending);
  for (MixedBatch::Part& part : send->mixed.parts()) {
    part.append.durability = settings.durability;
    part.append.ignore_in_sync_min = settings.ignore_in_sync_min;
    part.append.reject_without_replicas = settings.reject_without_replicas;
    Store(client, deduplicated, std::move(part.append),
          [this, send, &part](store::AppendResult result, Deduplicator::Originals originals) {
            if (result.ok()) CountStored(*result, originals, part.stored, send->pending);
            part.receipt = std::move(result);
            part.originals = std::move(originals);
            if (!send->mixed.CompletePart()) return;
            auto header = send->mixed.Response(send->pending.topic->config.topic_name, deps_.identity);
            if (!header.ok()) return RejectAppend(send->request, header.status());
            Reply(send->request, *std::move(header), send->pending);
          });
  }
}

void SendHandler::RejectAppend(net::ServerRequest& request, const Status& error) {
  if (error.code() != StatusCode::kInvalidArgument && error.reason() != Reason::kLightQueueQuota)
    deps_.stats.RecordSendFailure();
  deps_.stats.RecordPutFailure();
  const auto options = deps_.options.Get();
  if (error.reason() == Reason::kTooFewReplicas) {
    return Reject(request,
                  {ResponseCode::kServiceNotAvailable,
                   StrCat(error.text(), ". ", TooFewReplicasRemedy(*options, deps_.identity.address))},
                  Reason::kTooFewReplicas);
  }
  // A timeout gets none of Apache's warning statuses, because clients report those as success.
  Reject(request, RejectionOf(error, options->max_message_size));
}

void SendHandler::CountStored(const store::AppendReceipt& receipt, const Deduplicator::Originals& originals,
                              BrokerStats::Stored stored, const PendingResponse& pending) {
  const size_t stored_records = receipt.log_offsets.size();
  const size_t records = std::max(stored_records, originals.size());
  const auto messages_per_record = static_cast<int64_t>(std::max<size_t>(pending.inner_count, 1));
  if (stored_records < records) {
    deps_.stats.RecordDuplicates(pending.topic->config.topic_name,
                                 static_cast<int64_t>(records - stored_records) * messages_per_record);
    for (const auto& original : originals) stored.bytes -= original ? original->duplicate_bytes : 0;
  }
  if (stored_records > 0) {
    stored.messages = static_cast<int64_t>(stored_records) * messages_per_record;
    deps_.stats.RecordPut(*pending.topic, stored, deps_.env.clock().Monotonic() - pending.began);
  }
}

void SendHandler::ReplyStored(net::ServerRequest& request, const store::AppendReceipt& receipt,
                              PendingResponse& pending) {
  CountStored(receipt, pending.originals, pending.stored, pending);
  const Deduplicator::Originals& originals = pending.originals;
  proto::SendMessageResponseHeader header;
  header.msg_id = OffsetIdsOf(deps_.identity.store_host, receipt.log_offsets, originals);
  header.queue_id = pending.queue_id;
  header.queue_offset = receipt.queue_offset.value;
  header.orbitmq_positions = QueuePositionsOf(pending.queue_id, receipt.queue_offset, originals);
  if (!originals.empty() && originals.front()) {
    header.queue_id = originals.front()->queue_id;
    header.queue_offset = originals.front()->queue_offset.value;
    pending.due_ms = originals.front()->due_ms;
  }
  if (const std::string& topic = pending.topic->config.topic_name;
      pending.due_ms > 0 && !IsRetryTopic(topic)) {
    header.recall_handle =
        EncodeRecallHandle({topic, deps_.identity.name, pending.due_ms, pending.unique_key});
  }
  if (pending.inner_count > 0) header.batch_uniq_id = pending.unique_key;
  Reply(request, std::move(header), pending);
}

void SendHandler::Reply(net::ServerRequest& request, proto::SendMessageResponseHeader header,
                        PendingResponse& pending) {
  if (pending.as_singles) header.orbitmq_mixed = true;
  header.transaction_id = std::move(pending.unique_key);
  header.msg_region = pending.options->region_id;
  header.trace_on = pending.options->trace_on;
  net::ReplyTyped(request, ResponseCode::kSuccess, header);
}

}  // namespace orbitmq::broker
