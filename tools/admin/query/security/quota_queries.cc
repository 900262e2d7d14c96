// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/security/quota_queries.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <utility>

#include "common/base/strings.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::tools {
namespace {

struct QuotaUnit {
  std::string_view name;
  int64_t factor;
};
// A suffix precedes the shorter ones that it ends with.
constexpr QuotaUnit kQuotaByteUnits[] = {
    {"GiB", 1 << 30},  {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"GB", 1'000'000'000},
    {"MB", 1'000'000}, {"kB", 1000},     {"B", 1}};
constexpr QuotaUnit kQuotaCountUnits[] = {{"M", 1'000'000}, {"k", 1000}};

bool IsByteQuota(const proto::QuotaLimit& limit) { return limit.name.ends_with("Bytes"); }
bool IsRateQuota(const proto::QuotaLimit& limit) { return limit.value != &proto::QuotaValues::connections; }

}  // namespace

Status QuotaCallError(const Endpoint& broker, const Status& error) {
  if (error.wire_code() != proto::ResponseCode::kRequestCodeNotSupported) return AtServer(broker, error);
  return Status(StatusCode::kNotSupported,
                StrCat(broker.ToString(), " does not support quotas; only OrbitMQ brokers do"))
      .WithWireCode(error.wire_code());
}

std::vector<BrokerQuotas> ListQuotas(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                     const proto::GetQuotasRequestHeader& filter) {
  std::vector<client::BlockingWait<proto::QuotaStatusList>> waits(brokers.size());
  for (size_t i = 0; i < brokers.size(); ++i) {
    net::Invoke<proto::QuotaStatusList>(cluster.admin().rpc(), brokers[i],
                                        proto::MakeRequest(proto::RequestCode::kGetQuotas, filter),
                                        cluster.admin().timeout(), waits[i].done());
  }
  std::vector<BrokerQuotas> results;
  for (size_t i = 0; i < brokers.size(); ++i) {
    Result<proto::QuotaStatusList> list = waits[i].Wait();
    if (!list.ok()) list = QuotaCallError(brokers[i], list.status());
    results.push_back({brokers[i], std::move(list)});
  }
  return results;
}

std::vector<std::string> FindRejectingQuotas(Cluster& cluster, const std::string& topic) {
  const auto route = cluster.Route(topic);
  if (!route.ok()) return {};
  return FindThrottling(cluster, BrokersOfRoute(*route), {.rejected_topic = topic});
}

std::vector<std::string> FindThrottling(Cluster& cluster, std::vector<Endpoint> masters,
                                        const proto::GetQuotasRequestHeader& filter) {
  std::erase_if(masters, [&cluster](const Endpoint& master) { return cluster.admin().unreachable(master); });
  const size_t skipped =
      filter.rejected_topic.empty() ? proto::kSendMessagesLimit : proto::kConsumeMessagesLimit;
  std::vector<std::string> findings;
  for (const auto& [broker, list] : ListQuotas(cluster, masters, filter)) {
    if (!list.ok()) continue;
    for (const proto::QuotaStatus& status : list->quotas) {
      std::vector<std::string> limits;
      for (size_t i = 0; i < proto::kQuotaLimits.size(); ++i) {
        if (i == skipped || i == skipped + 1) continue;  // The limits of the other direction.
        const proto::QuotaLimit& limit = proto::kQuotaLimits[i];
        if (const int64_t value = status.quota.limits.*limit.value; value != 0)
          limits.push_back(StrCat(limit.name, " ", QuotaValueText(limit, value)));
      }
      if (limits.empty()) continue;
      findings.push_back(StrCat("the quota of ", status.quota.kind, " ", status.quota.name, " on ",
                                broker.ToString(), " (", Join(limits, ", "), ")"));
    }
  }
  return findings;
}

Result<int64_t> ParseQuotaValue(const proto::QuotaLimit& limit, std::string_view text) {
  if (text == "unlimited") return int64_t{0};
  std::string_view number = text;
  if (IsRateQuota(limit) && number.ends_with("/s")) number.remove_suffix(2);
  int64_t factor = 1;
  using Units = std::span<const QuotaUnit>;
  for (const QuotaUnit& unit : IsByteQuota(limit) ? Units(kQuotaByteUnits) : Units(kQuotaCountUnits)) {
    if (!number.ends_with(unit.name) && !(unit.name == "kB" && number.ends_with("KB"))) continue;
    number.remove_suffix(unit.name.size());
    factor = unit.factor;
    break;
  }
  // 0 is rejected because it would read as "block everything".
  const double value = ParseDouble(Trim(number)).value_or(0) * static_cast<double>(factor);
  if (value >= 1 && value <= 1e15 && (factor > 1 || value == std::floor(value)))
    return static_cast<int64_t>(std::llround(value));
  return Status(StatusCode::kInvalidArgument,
                StrCat(limit.name, " must be a positive whole number such as ",
                       IsByteQuota(limit) ? "4096, 500kB or 10MiB" : "500 or 2k", ", or 'unlimited', not '",
                       Printable(text), "'"));
}

std::string QuotaValueText(const proto::QuotaLimit& limit, int64_t value) {
  if (!IsByteQuota(limit)) return StrCat(value, IsRateQuota(limit) ? "/s" : "");
  for (const QuotaUnit& unit : std::span(kQuotaByteUnits).first(3)) {
    if (value < unit.factor) continue;
    return StrCat(value / unit.factor, ".", value % unit.factor * 10 / unit.factor, " ", unit.name, "/s");
  }
  return StrCat(value, " B/s");
}

Json::Members ToJson(const Endpoint& broker, const proto::QuotaStatus& status,
                     const proto::QuotaLimit& limit) {
  return {{"broker", broker.ToString()},
          {"kind", status.quota.kind},
          {"name", status.quota.name},
          {"limit", limit.name},
          {"capacity", status.quota.limits.*limit.value},
          {"used", status.used.*limit.value},
          {"delayed", status.delayed.*limit.value},
          {"rejected", status.rejected.*limit.value},
          {"inherited", status.inherited}};
}

}  // namespace orbitmq::tools
