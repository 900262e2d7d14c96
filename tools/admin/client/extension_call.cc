// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/client/extension_call.h"

#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::tools {

Result<proto::Command> CallExtension(AdminConnection& admin, const Endpoint& broker, proto::Command request,
                                     std::string_view feature) {
  client::BlockingWait<proto::Command> wait;
  admin.rpc().Call(broker, std::move(request), admin.timeout(), wait.done());
  Result<proto::Command> reply = wait.Wait();
  const Status status = reply.ok() ? proto::StatusFromResponse(*reply) : reply.status();
  if (status.ok()) return reply;
  if (status.wire_code() == proto::ResponseCode::kRequestCodeNotSupported) {
    return Status(StatusCode::kNotSupported,
                  StrCat(broker.ToString(), ": ", feature, " needs a current OrbitMQ broker"));
  }
  return AtServer(broker, status);
}

Status BrokerWait::Pause(const std::string& waiting_for) {
  if (cluster_.observer().Interrupted()) return InterruptedError();
  const MonoTime now = cluster_.env().clock().Monotonic();
  const std::string text = StrCat(broker_, " is waiting for ", Printable(waiting_for));
  if (std::exchange(waiting_for_, waiting_for) != waiting_for) {
    deadline_ = now + cluster_.admin().timeout();
    cluster_.observer().ReportProgress(text);
    return {};
  }
  if (now >= deadline_) return {StatusCode::kTimeout, text};
  cluster_.admin().Pause(Millis(10));
  return {};
}

Status InterruptedError() {
  return {StatusCode::kCancelled, "interrupted; run the command again to continue"};
}

}  // namespace orbitmq::tools
