// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/grpc_warnings.h"

#include <chrono>
#include <utility>
#include <vector>

#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

// An endpoint repeats a client's namespace every five minutes.
constexpr Duration kObservationLifetime = std::chrono::minutes(15);
constexpr size_t kObservationsMax = 10'000;  // Of each kind. Further ones are dropped.
constexpr size_t kSharedNamesShownMax = 10;

}  // namespace

std::optional<std::string> GrpcWarnings::Put(Observations& observations, const std::string& key,
                                             std::string text) {
  const MonoTime now = env_.clock().Monotonic();
  if (observations.size() >= kObservationsMax && !observations.contains(key)) {
    const size_t expired =
        std::erase_if(observations, [now](const auto& entry) { return entry.second.until <= now; });
    if (expired == 0) return std::nullopt;
  }
  Observation previous = std::exchange(observations[key], {std::move(text), now + kObservationLifetime});
  if (previous.until <= now) return std::nullopt;
  return std::move(previous.text);
}

void GrpcWarnings::RecordNamespace(const std::string& resource, const std::string& name) {
  const std::optional<std::string> other = Put(namespaces_, resource, name);
  if (!other || *other == name) return;
  const std::string both = StrCat("'", *other, "' and '", name, "'");
  const bool known = Put(shared_names_, resource, both).has_value();
  if (known || !log_throttle_.Allows(env_.clock())) return;
  env_.log().Warn("gRPC clients in different namespaces use the same name; give each namespace its own names",
                  {{"resource", resource}, {"namespaces", both}});
}

void GrpcWarnings::Record(const proto::ReportGrpcUseRequestHeader& report) {
  if (report.oversized_id) {
    Put(oversized_, report.consumer_group,
        StrCat("message ", Printable(*report.oversized_id), " of topic ", report.topic, " has ",
               report.oversized_bytes, " bytes"));
    return;
  }
  const std::string name = Printable(report.client_namespace);
  RecordNamespace(StrCat("topic ", report.topic), name);
  if (!report.consumer_group.empty()) RecordNamespace(StrCat("group ", report.consumer_group), name);
}

void GrpcWarnings::AddRuntimeInfo(std::map<std::string, std::string>& table) const {
  const MonoTime now = env_.clock().Monotonic();
  for (const auto& [group, message] : oversized_) {
    if (message.until > now) table[StrCat("grpcOversized@", group)] = message.text;
  }
  std::vector<std::string> shared;
  for (const auto& [resource, names] : shared_names_) {
    if (names.until > now) shared.push_back(StrCat(resource, " in ", names.text));
  }
  if (const size_t count = shared.size(); count > kSharedNamesShownMax) {
    shared.resize(kSharedNamesShownMax);
    shared.push_back(StrCat("and ", count - kSharedNamesShownMax, " more"));
  }
  if (!shared.empty()) table["grpcSharedNames"] = Join(shared, "; ");
}

}  // namespace orbitmq::broker
