// SPDX-License-Identifier: Apache-2.0
#include "store/write/offset_properties.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "store/api/inner_batch.h"
#include "store/queue/light_queues.h"

namespace orbitmq::store {
namespace {

struct OffsetPropertyEncoder {
  const AppendRequest& request;
  QueueOffsets& offsets;
  const StoreOptions& options;
  DraftWithOffsets out{};

  Status CheckRoomFor(std::string_view new_queue) const {
    if (static_cast<int64_t>(offsets.topic_count()) < request.topics_and_light_queues_max) return {};
    return Status(StatusCode::kResourceExhausted,
                  StrCat("cannot create the light message queue ", Printable(new_queue),
                         ": the store already has ", offsets.topic_count(),
                         " topics and light queues, which is all that this sender may use of maxLightQueues; "
                         "delete some with mqadmin deleteTopic"))
        .WithReason(Reason::kLightQueueQuota);
  }

  // Returns the value of INNER_MULTI_QUEUE_OFFSET. Removes the lite queues of other topics from `properties`.
  Result<std::string> AllocateLmqOffsets(const MessageView& record, std::string& properties) {
    std::string list;
    if (!options.has_light_queues() || IsRetryOrDeadLetter(record.topic, record.properties)) return list;
    auto queues = LightQueuesOf(record.properties);
    if (!queues.ok()) return list;  // A copy of a message accepted while light queues were disabled.
    const auto foreign = [&record](std::string_view name) { return !MayEnterLightQueue(record.topic, name); };
    if (std::erase_if(*queues, foreign) > 0 && !queues->empty())
      SetProperty(properties, property::kInnerMultiDispatch, Join(*queues, ","));
    // A delayed or half message is added to its light queues on delivery, but they count towards the limit
    // now.
    const bool deferred = IsSendForbiddenTopic(record.topic);
    for (const std::string_view name : *queues) {
      QueueKey queue{std::string(name), 0};
      if (!offsets.Has(queue.topic)) {
        if (Status s = CheckRoomFor(name); !s.ok()) return s;
        out.new_queues.push_back(queue.topic);
      }
      const QueueOffset offset = offsets.Allocate(queue, deferred ? 0 : 1);
      if (deferred) continue;
      StrAppend(list, list.empty() ? "" : ",", offset.value);
      out.light_queues.push_back(std::move(queue));
    }
    return list;
  }

  Status Add(const MessageView& record) {
    std::string properties(record.properties);
    // The space reserved for the CRC holds arbitrary bytes, which may include separators.
    const size_t crc_at = properties.size() - std::min(properties.size(), kRecordCrcBytes);
    if (record.properties.substr(crc_at).starts_with(StrCat(property::kCrc32, kPropertyNameEnd)))
      properties.resize(crc_at);
    // Remove offsets inherited from the original message or forged by the producer. In a retry topic they
    // have no effect, and the Java client may need them when it pops a light queue.
    if (!IsRetryTopic(record.topic)) RemoveProperty(properties, property::kInnerMultiQueueOffset);
    if (IsInnerBatch(record.sys_flag)) {
      SetProperty(properties, property::kInnerBase, StrCat(offsets.Allocate(request.queue, 0).value));
    } else {
      const auto list = AllocateLmqOffsets(record, properties);
      if (!list.ok()) return list.status();
      if (!list->empty()) AppendProperty(properties, property::kInnerMultiQueueOffset, *list);
    }
    out.message_count += MessageCountOf(record);
    RecordFields fields = FieldsOf(record);
    fields.properties = properties;
    if (Status s = AppendRecord(fields, out.draft); !s.ok()) return s;
    if (std::ssize(out.draft.bytes) + kFillerHeaderBytes <= options.segment_bytes) return {};
    return {StatusCode::kInvalidArgument,
            "the message does not fit in a log file once its offset properties are added"};
  }
};

}  // namespace

Result<DraftWithOffsets> AddOffsetProperties(const AppendRequest& request, QueueOffsets& offsets,
                                             const StoreOptions& options) {
  OffsetPropertyEncoder encoder{request, offsets, options};
  encoder.out.draft.crc = request.draft.crc;
  for (std::string_view rest = request.draft.bytes; !rest.empty();) {
    const auto record = DecodeMessage(rest, BodyCheck::kTrust);
    if (Status s = record.ok() ? encoder.Add(*record) : record.status(); !s.ok()) {
      encoder.out.RollBack(offsets);
      return s;
    }
    rest.remove_prefix(static_cast<size_t>(record->total_bytes));
  }
  return std::move(encoder.out);
}

}  // namespace orbitmq::store
