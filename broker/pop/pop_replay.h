// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "broker/pop/pop_tracker.h"

namespace orbitmq::broker {

// Decodes the journal's entries, and applies them to a tracker without journaling them again.
// Threads: that of the tracker. Format: docs/internals/store-format/pop.md "Journal".
class PopReplay final {
 public:
  explicit PopReplay(PopTracker& tracker) : tracker_(tracker), context_(tracker.context_) {}

  // Returns false if the entries cannot be decoded.
  bool Apply(const MessageView& record, std::string_view entries);

 private:
  using Entry = PopTracker::Entry;
  void RestoreLease(InFlightMessage& message, const LeaseHolder::Name& holder, Millis left, Millis age);

  PopTracker& tracker_;
  const PopContext& context_;
};

}  // namespace orbitmq::broker
