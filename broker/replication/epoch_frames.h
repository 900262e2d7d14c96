// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "broker/replication/epoch_history.h"
#include "common/base/ids.h"

// Apache's AutoSwitchHA protocol, which brokers under a controller use on haListenPort. See
// docs/internals/wire-format/replication.md "Epoch protocol".
//
//   slave -> master   a handshake, then offset reports: first the start offset, then acknowledgements
//   master -> slave   its epoch history, then chunks of the log; an empty chunk is a heartbeat
namespace orbitmq::broker {

struct SlaveHandshake {
  bool from_last_file = false;  // A first report of 0 requests the last segment instead of the entire log.
  bool learner = false;         // The slave never joins the in-sync set.
  BrokerId id = 0;
  // An OrbitMQ extension: the slave takes records that its master has not flushed yet. Never set for a
  // learner.
  bool accepts_unflushed = false;
  friend bool operator==(const SlaveHandshake&, const SlaveHandshake&) = default;
};
struct MasterHandshake {
  LogOffset log_end;
  EpochHistory history;
  friend bool operator==(const MasterHandshake&, const MasterHandshake&) = default;
};
// The header of a chunk. It is followed by `body_bytes` of the log, all from one epoch.
struct EpochChunkHeader {
  LogOffset offset;
  int32_t body_bytes = 0;
  Epoch epoch;
  LogOffset confirmed;  // All in-sync replicas have the log up to here.
  friend bool operator==(const EpochChunkHeader&, const EpochChunkHeader&) = default;
};

std::string EncodeEpochFrame(const SlaveHandshake& handshake);
std::string EncodeEpochFrame(LogOffset report);
std::string EncodeEpochFrame(const MasterHandshake& handshake);
std::string EncodeEpochFrame(const EpochChunkHeader& chunk);

// A frame decoded from the start of the input, and its length.
template <class... Kinds>
struct EpochFrame {
  std::variant<Kinds...> frame;
  size_t bytes = 0;
};
using SlaveFrame = EpochFrame<SlaveHandshake, LogOffset>;
using MasterFrame = EpochFrame<MasterHandshake, EpochChunkHeader>;

// Both return nullopt if the frame is incomplete, and kCorrupt if the input is not this protocol.
Result<std::optional<SlaveFrame>> DecodeSlaveFrame(std::string_view input);
Result<std::optional<MasterFrame>> DecodeMasterFrame(std::string_view input);

}  // namespace orbitmq::broker
