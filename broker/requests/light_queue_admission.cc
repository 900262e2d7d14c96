// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/light_queue_admission.h"

#include <algorithm>
#include <string_view>

#include "remoting/protocol/codes.h"
#include "store/queue/light_queues.h"

namespace orbitmq::broker {

LightQueueAdmission::LightQueueAdmission(store::MessageStore& store, SharedLimit& limit,
                                         const Result<DiskSpace>& space)
    : store_(store), limit_(limit) {
  if (space.ok())
    queues_max_by_inodes_ = store.stats().topics_and_light_queues + store::LightQueuesThatFit(*space);
}

void LightQueueAdmission::FindNew(const PutMessage& message, Names& found) const {
  if (!message.system.light_queues || store::IsRetryOrDeadLetter(message.topic, message.properties)) return;
  const auto names = store::LightQueuesOf(message.properties);
  if (!names.ok()) return;
  for (const std::string_view name : *names) {
    if (!store_.Range({std::string(name), 0})) found.emplace(name);
  }
}

std::optional<PutRejection> LightQueueAdmission::Admit(const Names& queues, Holder producer,
                                                       store::AppendRequest& append) const {
  append.topics_and_light_queues_max = limit_.capacity();
  if (queues.empty()) return std::nullopt;
  const int64_t used = store_.stats().topics_and_light_queues;
  if (used + std::ssize(queues) > queues_max_by_inodes_) {
    return PutRejection{proto::ResponseCode::kLmqQuotaExceeded,
                        "the broker's disk has too few inodes for more light queues and lite topics; "
                        "delete some, or enlarge the disk and restart the broker"};
  }
  // `used` omits the queues of sends that are not written yet, so the store checks the share again.
  append.topics_and_light_queues_max = std::min(limit_.CeilingOf(producer, used), queues_max_by_inodes_);
  const Status admitted = limit_.AdmitCreation(producer, used, std::ssize(queues));
  if (admitted.ok()) return std::nullopt;
  return PutRejection{proto::ResponseCode::kLmqQuotaExceeded, std::string(admitted.text())};
}

}  // namespace orbitmq::broker
