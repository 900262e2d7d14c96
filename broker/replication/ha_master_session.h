// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "broker/replication/epoch_frames.h"
#include "broker/replication/ha_master.h"
#include "broker/replication/ha_pieces.h"

namespace orbitmq::broker {

// The connection of one slave. Only the source files of HaMaster include this.
struct HaMaster::Session final : ConnectionEvents {
  Session(HaMaster& owner, uint64_t given_number, std::unique_ptr<Connection> given)
      : master(owner), number(given_number), connection(std::move(given)) {}

  size_t OnInput(std::string_view input) override { return master.OnInput(*this, input); }
  void OnDrained() override { master.Pump(*this); }
  void OnClosed(const Status& why) override { master.Closed(this, why); }

  HaMaster& master;
  const uint64_t number;
  std::unique_ptr<Connection> connection;
  std::optional<SlaveGreeting> greeting;  // Only with a controller.
  bool requested = false;
  bool reader = false;  // A master that reads this log; no replica.
  bool ahead = false;   // It asked for an offset beyond the log's end.
  bool closing = false;
  bool reading = false;    // The reader executor is reading a piece of the log.
  bool caught_up = false;  // See Join.
  LogOffset request;
  LogOffset next;
  HaPieces pieces;
  LogOffset acked;
  MonoTime heard;
  MonoTime spoke;
  // At `marked_at` the log ended at `mark`. Until the slave has acknowledged that, it counts as behind since
  // then.
  LogOffset mark;
  MonoTime marked_at;
  int64_t rate_bytes = 0;
  int64_t bytes_per_second = 0;
  MonoTime rate_since;
};

}  // namespace orbitmq::broker
