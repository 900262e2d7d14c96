// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/console_stub.h"

#include <utility>

#include "common/base/strings.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::net {

void ConsoleStub::GetHistory(const Endpoint& to, const HistoryQuery& query, Duration timeout,
                             Completion<proto::StatsHistory> done) {
  proto::Command request = BareRequest(proto::RequestCode::kGetBrokerRuntimeInfo);
  if (!query.topic.empty()) {
    request.code = proto::RequestCode::kGetTopicStatsInfo;
    request.ext.Set("topic", query.topic);
  } else if (!query.group.empty()) {
    request.code = proto::RequestCode::kGetConsumeStats;
    request.ext.Set("consumerGroup", query.group);
  }
  request.ext.Set(proto::kHistorySpanField, StrCat(query.span_ms));
  Invoke(rpc_, to, std::move(request), timeout, std::move(done));
}

void ConsoleStub::QueryRights(const Endpoint& to, const proto::RightsQuery& query, Duration timeout,
                              Completion<proto::RightsQuery> done) {
  Invoke(rpc_, to, BareRequest(proto::RequestCode::kConsoleLogin, proto::EncodeBody(query)), timeout,
         std::move(done));
}

}  // namespace orbitmq::net
