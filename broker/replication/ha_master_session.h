// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/replication/ha_master.h"
#include "broker/replication/log_chunker.h"

namespace orbitmq::broker {

// A master's state of the connection of one slave.
//
// Threads: the master's loop.
struct HaMaster::Session final : ConnectionEvents {
  Session(HaMaster& owner, uint64_t given_number, std::unique_ptr<Connection> given)
      : master(owner), number(given_number), connection(std::move(given)) {}

  size_t OnInput(std::string_view input) override { return master.OnInput(*this, input); }
  void OnDrained() override { master.Pump(*this); }
  void OnClosed(const Status& why) override { master.OnSessionClosed(this, why); }

  HaMaster& master;
  const uint64_t number;
  std::unique_ptr<Connection> connection;
  std::optional<SlaveHandshake> handshake;  // Only under a controller.
  bool has_requested = false;
  bool is_reader = false;        // The peer is a starting master that reads this log, not a replica.
  bool ahead_of_master = false;  // The peer requested an offset beyond the end of the log.
  bool closing = false;
  bool reading = false;       // The reader executor is reading a chunk of the log.
  bool ack_required = false;  // See RequireAckIfCaughtUp.
  bool near_end = false;      // So close to the end of the log that sends can wait for this slave.
  bool reported_as_second_copy = false;
  int32_t announced_level = kBaseFormatLevel;
  LogOffset requested_offset;
  LogOffset next;
  LogChunker chunker;
  LogOffset acked;
  MonoTime last_heard;
  MonoTime last_sent;
  MonoTime progress_at;  // When `acked` last advanced or was at the end of the log.
  // The log end at `catch_up_target_time`. Until the slave acknowledges it, its lag is measured from that
  // time.
  LogOffset catch_up_target;
  MonoTime catch_up_target_time;
  int64_t rate_bytes = 0;
  int64_t bytes_per_second = 0;
  MonoTime rate_since;
};

}  // namespace orbitmq::broker
