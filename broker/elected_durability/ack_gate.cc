// SPDX-License-Identifier: Apache-2.0
#include "broker/elected_durability/ack_gate.h"

#include <optional>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {

net::Response NotReplicatedResponse(const Status& why) {
  return net::ErrorResponse(proto::ResponseCode::kSystemError,
                            StrCat("the change may or may not take effect; retry the request: ", why.text()));
}

void AckGate::Admit(net::ServerRequest request, AckRule rule, Executor& worker, net::RequestHandler handler) {
  // The response is sent without a barrier if replication has passed the log offset given here.
  if (IsGated(rule) && !BugInjected(Bug::kOpenAckGate)) {
    request.SetReplyGate(this, rule == AckRule::kOwnRecord ? store_.watermarks().appended.value : INT64_MAX);
  }
  if (rule != AckRule::kFenced) return handler(std::move(request));
  request.Retain();
  Barrier([&worker, request = std::move(request),
           handler = std::move(handler)](const Result<Done>& still_master) mutable {
    if (!still_master.ok()) {
      return ReplyError(request, proto::ResponseCode::kServiceNotAvailable,
                        StrCat("nothing was changed; retry the request: ", still_master.status().text()));
    }
    worker.Post([request = std::move(request), handler = std::move(handler)]() mutable {
      handler(std::move(request));
    });
  });
}

void AckGate::HoldReply(Release release) {
  Barrier([release = std::move(release)](const Result<Done>& passed) mutable {
    release(passed.ok() ? std::nullopt : std::optional(NotReplicatedResponse(passed.status())));
  });
}

void AckGate::Barrier(Completion<Done> done) {
  // Journal records are exempt from minInSyncReplicas, so check it here: before the barrier to fail fast, and
  // after it because replicas may have left the in-sync set in the meantime.
  if (Status in_sync = store_.replication().CheckInSyncMin(); !in_sync.ok()) return done(in_sync);
  metadata_.WhenWritten([this, done = std::move(done)](const Result<Done>& written) mutable {
    if (!written.ok()) return done(written);
    offsets_.Barrier([this, done = std::move(done)](const Result<Done>& replicated) mutable {
      if (!replicated.ok()) return done(replicated);
      const Status in_sync = store_.replication().CheckInSyncMin();
      done(ToResult(in_sync));
    });
  });
}

}  // namespace orbitmq::broker
