// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/pop/pop_requests.h"
#include "broker/pop/pop_tracker.h"
#include "remoting/protocol/bodies/groups/redelivery.h"

// An operator's view of the messages in flight. Messages whose invisible time has expired have no holder, so
// both functions skip them. Threads: the pop service's executor.
namespace orbitmq::broker {

// Replies with the oldest deliveries that match, once the read pool has looked up their message ids.
void ListDeliveries(const PopContext& context, const PopTracker& tracker,
                    const proto::GetInFlightRequestHeader& query, net::ServerRequest request);

// Ends the invisible time of the deliveries now, without counting a retry. An ordered queue stays blocked
// while any of its messages is in flight, so all of them are released together.
proto::ReleasedDeliveries ReleaseDeliveries(PopTracker& tracker, const PopRelease& release, MonoTime now);
// The same for all deliveries to `user`.
void ReleaseDeliveriesOf(std::string_view user, PopTracker& tracker, MonoTime now);

// Ignores messages that are no longer offered or leased to this holder, so a request can be repeated or late.
void UpdateLease(PopTracker& tracker, const PopLeaseUpdate& update, MonoTime now);

// Ends the queue's deliveries from offset `first` on at `until`, without counting them as attempts.
void SuspendDeliveries(PopTracker& tracker, PopQueue& queue, MonoTime until, int64_t first = 0);

// Calls `read` with a view of `table`, which is null on a broker that has never served a pop.
void ShowLiteSubscribers(const LiteSubscriptions* table, const Clock& clock, LiteSubscriberReader read);

}  // namespace orbitmq::broker
