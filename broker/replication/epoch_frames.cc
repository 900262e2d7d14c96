// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/epoch_frames.h"

#include <utility>
#include <vector>

#include "broker/config/limits.h"
#include "broker/replication/ha_frames.h"
#include "common/base/bytes.h"

namespace orbitmq::broker {
namespace {

// Each frame begins with the state of its connection.
constexpr int32_t kHandshakeState = 1;
constexpr int32_t kTransferState = 2;
constexpr int32_t kEpochEntryBytes = 12;
// Values of a slave's learner field. Apache's broker reads anything but 1 as "not a learner".
constexpr int16_t kLearnerSlave = 1;
constexpr int16_t kSlaveAcceptingUnflushed = 2;

template <class... Numbers>
std::string BigEndian(Numbers... numbers) {
  std::string out;
  ByteWriter writer(out);
  (writer.Write(numbers), ...);
  return out;
}

Status NotAutoSwitch() {
  return {StatusCode::kCorrupt,
          "the peer does not use the replication protocol of enableControllerMode=true"};
}

}  // namespace

std::string EncodeEpochFrame(const SlaveHandshake& handshake) {
  int16_t kind = handshake.accepts_unflushed ? kSlaveAcceptingUnflushed : int16_t{0};
  if (handshake.learner) kind = kLearnerSlave;
  return BigEndian(kHandshakeState, int16_t{handshake.from_last_file}, kind, handshake.id);
}

std::string EncodeEpochFrame(LogOffset report) { return BigEndian(kTransferState, report.value); }

std::string EncodeEpochFrame(const MasterHandshake& handshake) {
  const std::vector<Epoch>& epochs = handshake.history.epochs();
  std::string out = BigEndian(kHandshakeState, static_cast<int32_t>(epochs.size()) * kEpochEntryBytes,
                              handshake.log_end.value, handshake.history.last());
  for (const Epoch& epoch : epochs) out += BigEndian(epoch.number, epoch.start.value);
  return out;
}

std::string EncodeEpochFrame(const EpochChunkHeader& chunk) {
  return BigEndian(kTransferState, chunk.body_bytes, chunk.offset.value, chunk.epoch.number,
                   chunk.epoch.start.value, chunk.confirmed.value);
}

Result<std::optional<SlaveFrame>> DecodeSlaveFrame(std::string_view input) {
  // Fewer bytes may be the start of a proof of the cluster key (remoting/access/member_network.h).
  if (input.size() < sizeof(int64_t)) return std::optional<SlaveFrame>();
  ByteReader in(input);
  const auto state = in.Read<int32_t>();
  if (in.ok() && state != kHandshakeState && state != kTransferState) return NotAutoSwitch();
  SlaveFrame found;
  if (state == kHandshakeState) {
    const bool from_last_file = in.Read<int16_t>() == 1;
    const auto kind = in.Read<int16_t>();
    found.frame = SlaveHandshake{from_last_file, kind == kLearnerSlave, in.Read<BrokerId>(),
                                 kind == kSlaveAcceptingUnflushed};
  } else {
    const LogOffset report{in.Read<int64_t>()};
    if (report.value < 0) return NotAutoSwitch();
    found.frame = report;
  }
  found.bytes = in.position();
  return in.ok() ? std::optional(found) : std::nullopt;
}

Result<std::optional<MasterFrame>> DecodeMasterFrame(std::string_view input) {
  const std::optional<MasterFrame> incomplete;
  ByteReader in(input);
  const auto state = in.Read<int32_t>();
  const auto body_bytes = in.Read<int32_t>();
  const LogOffset offset{in.Read<int64_t>()};
  const auto epoch = in.Read<int32_t>();
  if (!in.ok()) return incomplete;
  if (body_bytes < 0 || body_bytes > kHaBodyBytesMax || offset.value < 0) return NotAutoSwitch();
  if (state == kTransferState) {
    const EpochChunkHeader chunk{offset, body_bytes, {epoch, {in.Read<int64_t>()}}, {in.Read<int64_t>()}};
    return in.ok() ? std::optional(MasterFrame{chunk, in.position()}) : incomplete;
  }
  if (state != kHandshakeState || body_bytes == 0 || body_bytes % kEpochEntryBytes != 0)
    return NotAutoSwitch();
  if (in.remaining() < static_cast<size_t>(body_bytes)) return incomplete;
  std::vector<Epoch> epochs(static_cast<size_t>(body_bytes / kEpochEntryBytes));
  for (Epoch& entry : epochs) entry = {in.Read<int32_t>(), {in.Read<int64_t>()}};
  if (epochs.size() > limits::kEpochsMax) epochs.erase(epochs.begin(), epochs.end() - limits::kEpochsMax);
  auto history = EpochHistory::Of(std::move(epochs));
  if (!history.ok()) return history.status();
  return std::optional(MasterFrame{MasterHandshake{offset, *std::move(history)}, in.position()});
}

}  // namespace orbitmq::broker
