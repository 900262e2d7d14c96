// SPDX-License-Identifier: Apache-2.0
#include "client/group/consumer_statistics.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "remoting/protocol/headers/lag_query.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::client {
namespace {

// Completes when the last query releases its reference.
struct StatisticsInProgress {
  ~StatisticsInProgress() {
    statistics.lag = 0;
    for (QueueStatistics& queue : statistics.queues) {
      queue.queue = name_space.Strip(std::move(queue.queue));
      statistics.lag =
          statistics.lag && queue.lag ? std::optional(*statistics.lag + *queue.lag) : std::nullopt;
    }
    std::sort(statistics.queues.begin(), statistics.queues.end(),
              [](const QueueStatistics& a, const QueueStatistics& b) { return a.queue < b.queue; });
    done(std::move(statistics));
  }

  Namespace name_space;
  ConsumerStatistics statistics;
  Completion<ConsumerStatistics> done;
};

}  // namespace

void CollectStatistics(GroupMember& member, GroupConsumer& consumer, Completion<ConsumerStatistics> done) {
  const auto progress = std::make_shared<StatisticsInProgress>();
  progress->name_space = member.name_space();
  progress->done = std::move(done);
  ConsumerStatistics& statistics = progress->statistics;
  statistics.memory_bytes = member.queues().budget().held();
  consumer.AddStatistics(statistics);
  ClientInstance& instance = member.instance();
  for (const auto& [name, queue] : member.queues().all()) {
    const size_t index = statistics.queues.size();
    statistics.queues.push_back({.queue = name});
    if (!queue->start_offset_resolved()) continue;
    statistics.queues[index].offset = queue->window().commit_point();
    statistics.queues[index].buffered_messages = queue->window().count();
    const auto broker = instance.routes().FindReplica(name.broker_name, kMasterId);
    if (!broker) continue;
    Completion<int64_t> record = [progress, index](const Result<int64_t>& end) {
      QueueStatistics& entry = progress->statistics.queues[index];
      if (end.ok()) entry.lag = std::max(*end, *entry.offset) - *entry.offset;
    };
    ObserveQueueEnd(instance, broker->endpoint, name, std::move(record));
  }
}

void ObserveQueueEnd(ClientInstance& instance, const Endpoint& broker, const MessageQueue& queue,
                     Completion<int64_t> done) {
  proto::Command request =
      proto::MakeRequest(proto::RequestCode::kGetMaxOffset,
                         proto::GetMaxOffsetRequestHeader{.topic = queue.topic, .queue_id = queue.queue_id});
  request.ext.Set(proto::kLagQueryField, "true");
  instance.rpc().Call(broker, std::move(request), instance.options().request_timeout,
                      net::ExpectField(&proto::GetMaxOffsetResponseHeader::offset, std::move(done)));
}

}  // namespace orbitmq::client
