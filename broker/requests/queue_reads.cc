// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/queue_reads.h"

#include <utility>

namespace orbitmq::broker {
namespace {

const MessageFilter* FilterOf(const QueueRead& read) {
  return read.hold == nullptr ? read.filter.get() : read.hold.get();
}

}  // namespace

std::optional<store::QueueSlice> QueueReads::TryReadInMemory(const QueueRead& read) const {
  auto slice = queues_.ReadInMemory(read.queue, QueueOffset{read.offset}, LimitsOf(read), FilterOf(read));
  if (slice && read.hold != nullptr) read.hold->Apply(*slice);
  return slice;
}

void QueueReads::ReadFromDisk(QueueRead read, const std::string& group, Holder holder,
                              Completion<store::QueueSlice> done) {
  auto slot = queued_limit_.Reserve(holder);
  if (!slot.ok()) return done(slot.status());
  const uint64_t peer = read.peer;
  pool_.Post(
      group, peer, [this, read = std::move(read), slot = *std::move(slot), done = std::move(done)]() mutable {
        slot.Release();
        auto slice = queues_.Read(read.queue, QueueOffset{read.offset}, LimitsOf(read), FilterOf(read));
        if (read.hold != nullptr) read.hold->Apply(slice);
        done(std::move(slice));
      });
}

store::ReadLimits QueueReads::LimitsOf(const QueueRead& read) const {
  const auto options = options_.Get();
  return {.messages_max = read.messages_max,
          .bytes_max_hot = options->max_transfer_bytes_in_memory,
          .bytes_max_cold = options->max_transfer_bytes_in_disk,
          .messages_max_cold = options->max_transfer_count_in_disk,
          .whole_batches = read.whole_batches,
          .whole_packed_batches = read.whole_packed_batches,
          .confirmed_only = options->enable_controller_mode,
          .nearby_messages_max = read.nearby_messages_max,
          .hot_bytes = HotBytesOf(*options)};
}

}  // namespace orbitmq::broker
