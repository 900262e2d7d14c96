// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/archive_stub.h"

#include <utility>

#include "remoting/stubs/stub_call.h"

namespace orbitmq::net {

void ArchiveStub::GetReport(const Endpoint& to, const proto::GetArchiveReportRequestHeader& header,
                            Duration timeout, Completion<proto::ArchiveReportBody> done) {
  using Report = proto::ArchiveReportBody;
  Invoke<Report>(rpc_, to, proto::MakeRequest(proto::RequestCode::kGetArchiveReport, header), timeout,
                 [done = std::move(done)](Result<Report> report) mutable {
                   if (report.status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported)
                     return done(Report());
                   done(std::move(report));
                 });
}

void ArchiveStub::Change(const Endpoint& to, const std::string& change, Duration timeout,
                         Completion<Done> done) {
  Invoke(rpc_, to,
         proto::MakeRequest(proto::RequestCode::kChangeArchive, proto::ChangeArchiveRequestHeader{change}),
         timeout, std::move(done));
}

void ArchiveStub::Verify(const Endpoint& to, const proto::VerifyArchiveRequestHeader& header,
                         Duration timeout, Completion<proto::ArchiveVerificationBody> done) {
  Invoke(rpc_, to, proto::MakeRequest(proto::RequestCode::kVerifyArchive, header), timeout, std::move(done));
}

}  // namespace orbitmq::net
