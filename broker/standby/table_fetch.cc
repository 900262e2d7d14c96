// SPDX-License-Identifier: Apache-2.0
#include "broker/standby/table_fetch.h"

#include <utility>

#include "common/base/check.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker {

void TableFetch::Start(const Endpoint& from, std::vector<CopyStep> tables, DoneCallback on_done) {
  CHECK_ON(deps_.loop);
  ORBITMQ_CHECK(!tables.empty(), "there is nothing to fetch");
  fetch_lifetime_.Renew();
  from_ = from;
  first_failure_ = {};
  tables_ = std::make_shared<std::vector<CopyStep>>(std::move(tables));
  on_done_ = std::move(on_done);
  Fetch(0);
}

void TableFetch::Stop() {
  fetch_lifetime_.Renew();
  on_done_ = nullptr;
}

void TableFetch::Fetch(size_t index) {
  if (!(*tables_)[index].next)
    return Call(index, net::AllowMultiFrameResponse(net::BareRequest((*tables_)[index].code)));
  auto on_request = fetch_lifetime_.GuardOn(deps_.loop, [this, index](std::optional<proto::Command> request) {
    if (request) return Call(index, *std::move(request));
    FetchAfter(index);
  });
  deps_.worker.Post([tables = tables_, index, on_request = std::move(on_request)]() mutable {
    on_request((*tables)[index].next());
  });
}

void TableFetch::Call(size_t index, proto::Command request) {
  request.ext.Set(proto::kReplicaCopyField, "true");
  deps_.rpc.Call(from_, std::move(request), deps_.timeout,
                 fetch_lifetime_.Guard([this, index](Result<proto::Command> reply) {
                   if (reply.ok()) return Apply(index, *std::move(reply));
                   RecordFailure(index, reply.status());
                   End();
                 }));
}

void TableFetch::Apply(size_t index, proto::Command reply) {
  auto on_applied =
      fetch_lifetime_.GuardOn(deps_.loop, [this, index](const Status& status) { OnApplied(index, status); });
  deps_.worker.Post(
      [tables = tables_, index, r = std::move(reply), on_applied = std::move(on_applied)]() mutable {
        on_applied((*tables)[index].apply(r));
      });
}

void TableFetch::OnApplied(size_t index, const Status& status) {
  CHECK_ON(deps_.loop);
  if (status.ok() && (*tables_)[index].next) return Fetch(index);
  RecordFailure(index, status);
  FetchAfter(index);
}

void TableFetch::RecordFailure(size_t index, const Status& status) {
  if (!first_failure_.ok()) return;
  first_failure_ = status;
  failed_table_ = (*tables_)[index].name;
}

void TableFetch::FetchAfter(size_t index) {
  if (index + 1 < tables_->size()) return Fetch(index + 1);
  End();
}

void TableFetch::End() {
  // `on_done` may start the next fetch.
  DoneCallback on_done = std::move(on_done_);
  const Status status = first_failure_;
  on_done(status, failed_table_);
}

}  // namespace orbitmq::broker
