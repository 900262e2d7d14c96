// SPDX-License-Identifier: Apache-2.0
// Prints the option tables of all servers for generate_reference.py, one tab-separated line per key:
//   TABLE option KEY TYPE DEFAULT RANGE RELOADABLE DESCRIPTION
//   TABLE ignored KEY
//   TABLE rejected KEY ALLOWED_VALUE REASON
//   limits shared NAME KEY HOLDER EFFECT REMEDY
#include <cstdint>
#include <cstdio>
#include <limits>
#include <string>
#include <string_view>

#include "broker/config/broker_options.h"
#include "common/base/strings.h"
#include "namesrv/controller/controller.h"
#include "namesrv/namesrv_options.h"
#include "remoting/rpc/server_options.h"

namespace orbitmq {
namespace {

// Returns "TYPE\tDEFAULT\tRANGE". A bound that is only the limit of the type is left out.
std::string TypeDefaultAndRange(const OptionSpec& spec, const void* defaults) {
  const std::string value = RenderOption(spec, defaults);
  if (spec.type == OptionType::kBool) return StrCat("boolean\t", value, "\t");
  if (spec.type == OptionType::kText) return StrCat("string\t", value, "\t");
  if (spec.type == OptionType::kChoice) return StrCat("enum\t", value, "\t", Join(spec.choices, ", "));
  const int64_t max = spec.type == OptionType::kInt32 ? std::numeric_limits<int32_t>::max()
                                                      : std::numeric_limits<int64_t>::max();
  std::string range;
  if (spec.high < max) {
    range = StrCat(spec.low, " to ", spec.high);
  } else if (spec.low > -max) {
    range = StrCat("at least ", spec.low);
  }
  return StrCat(spec.type == OptionType::kMillis ? "milliseconds" : "integer", "\t", value, "\t", range);
}

void Print(std::string_view table, const OptionBinding& binding) {
  std::string out;
  for (const OptionSpec& spec : binding.rows->options) {
    StrAppend(out, table, "\toption\t", spec.name, "\t", TypeDefaultAndRange(spec, binding.object), "\t",
              spec.reload == Reload::kYes ? "yes" : "no", "\t", spec.doc, "\n");
  }
  for (const std::string_view key : binding.rows->ignored) StrAppend(out, table, "\tignored\t", key, "\n");
  for (const RejectedKey& key : binding.rows->rejected) {
    StrAppend(out, table, "\trejected\t", key.key, "\t", key.harmless, "\t", key.why, "\n");
  }
  std::fputs(out.c_str(), stdout);
}

void PrintSharedLimits() {
  for (size_t i = 0; i < kLimitCount; ++i) {
    const LimitSpec& spec = SpecOf(static_cast<Limit>(i));
    const std::string line = StrCat("limits\tshared\t", spec.name, "\t", spec.option, "\t", spec.holder, "\t",
                                    spec.effect, "\t", spec.remedy, "\n");
    std::fputs(line.c_str(), stdout);
  }
}

}  // namespace
}  // namespace orbitmq

int main() {
  orbitmq::namesrv::NamesrvOptions namesrv;
  orbitmq::broker::BrokerOptions broker;
  orbitmq::controller::ControllerHost host;
  orbitmq::Print("broker", orbitmq::broker::BrokerOptionTable().Bind(broker));
  orbitmq::Print("namesrv", orbitmq::namesrv::NamesrvOptionTable().Bind(namesrv));
  orbitmq::Print("controller", orbitmq::controller::ControllerOptionTable().Bind(namesrv.controller));
  orbitmq::Print("mqcontroller", orbitmq::controller::ControllerHostTable().Bind(host));
  orbitmq::Print("tls", orbitmq::net::TlsServerOptionTable().Bind(namesrv.tls));
  orbitmq::Print("access", orbitmq::net::AccessOptionTable().Bind(broker.access));
  orbitmq::Print("metrics", orbitmq::net::MetricsOptionTable().Bind(broker.metrics));
  using orbitmq::LimitScope;
  orbitmq::Print("server_limits", orbitmq::LimitOptionTable(LimitScope::kServer).Bind(broker.limits));
  orbitmq::Print("broker_limits", orbitmq::LimitOptionTable(LimitScope::kBroker).Bind(broker.limits));
  orbitmq::PrintSharedLimits();
  return 0;
}
