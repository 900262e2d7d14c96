// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "common/base/completion.h"
#include "remoting/protocol/bodies/cluster/archive_bodies.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

// The requests of archive_bodies.h. Errors, threads and ownership are as for AdminStub.
class ArchiveStub final {
 public:
  explicit ArchiveStub(RpcClient& rpc) : rpc_(rpc) {}

  // A broker that lacks the request has no archive, and yields the default value.
  void GetReport(const Endpoint& to, const proto::GetArchiveReportRequestHeader& header, Duration timeout,
                 Completion<proto::ArchiveReportBody> done);
  void Change(const Endpoint& to, const std::string& change, Duration timeout, Completion<Done> done);
  void Verify(const Endpoint& to, const proto::VerifyArchiveRequestHeader& header, Duration timeout,
              Completion<proto::ArchiveVerificationBody> done);

 private:
  RpcClient& rpc_;
};

}  // namespace orbitmq::net
