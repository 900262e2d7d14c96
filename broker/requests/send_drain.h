// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>

#include "common/env/async.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Whether the sender is a Java 4.x client. If a connection closes while one of its pulls is on the way, it
// waits for that pull's timeout of 30 seconds. A stopping broker therefore rejects its pulls, after which it
// pauses, and tracks them like sends (test: SendDrainTest.Java4*).
bool WaitsForLostPulls(const proto::CommandView& request);

// Tells a stopping broker when it can proceed without leaving a send unanswered. A producer cannot know
// whether such a send was stored, so it has to fail it or risk a duplicate.
//
// Threads: Track from any; the coroutines run on `loop`.
class SendDrain final {
 public:
  explicit SendDrain(const Clock& clock) : clock_(clock) {}

  // Call for every request that stores messages, before it is accepted or rejected.
  void Track(net::ServerRequest& request);

  // Both wait for at most a second, or a fraction of `time_left`, and not at all on an idle broker.
  // Waits until every tracked request has been answered.
  Async<Done> AwaitResponses(Executor& loop, Duration time_left) const;
  // Also waits until the producers have paused, so that no send is likely to be on its way.
  Async<Done> AwaitPause(Executor& loop, Duration time_left) const;

 private:
  Async<Done> AwaitQuiet(Executor& loop, Duration time_left, Duration quiet_for) const;

  const Clock& clock_;
  // Each unanswered request holds a reference, because it may outlive this object.
  const std::shared_ptr<const int> unanswered_ = std::make_shared<const int>();
  std::atomic<MonoTime> last_arrival_{MonoTime::min()};
};

}  // namespace orbitmq::broker
