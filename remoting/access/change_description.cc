// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/change_description.h"

#include <algorithm>
#include <vector>

#include "common/base/strings.h"
#include "remoting/access/limits.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::net {

bool IsAudited(const RequestKind& kind, const proto::CommandView& request) {
  if (kind.audit == Audit::kIfByOperator) return request.Ext(kByOperatorField).has_value();
  if (kind.audit != Audit::kUnlessRead) return kind.audit == Audit::kAlways;
  return kind.scope != Scope::kServer && kind.action != Action::kGet && kind.action != Action::kList;
}

ChangeDescription DescribeRequest(const RequestKind& kind, const proto::CommandView& request) {
  std::vector<std::string> resources;
  if (const auto subjects = SubjectsOf(kind, request); subjects.ok()) {
    for (const std::string& topic : subjects->topics) resources.push_back("Topic:" + topic);
    for (const std::string& group : subjects->groups) resources.push_back("Group:" + group);
  }
  std::vector<std::string> fields;
  for (const auto& [key, value] : request.ext) {
    if (IsSignatureField(key) || key == proto::kOnBehalfOfUserKey || key == proto::kOnBehalfOfAddressKey)
      continue;
    fields.push_back(StrCat(Printable(key), "=", Printable(value, 256)));
  }
  return {resources.empty() ? "Cluster" : Join(resources, " "),
          Printable(Join(fields, " "), limits::kAuditHeaderBytesMax)};
}

ChangeDescription DescribeOptionChange(std::string_view properties, std::span<const OptionSpec> known) {
  const auto entries = ParseProperties(properties, "request");
  if (!entries.ok()) return {"Cluster", {}};
  std::vector<std::string> settings;
  for (const ConfigEntry& entry : *entries) {
    const auto spec = std::ranges::find(known, entry.key, &OptionSpec::name);
    // Other options cannot change, and a rejected value, such as a URL, may contain a secret.
    const bool shown = spec != known.end() && spec->reload == Reload::kYes;
    settings.push_back(shown ? StrCat(entry.key, "=", entry.value) : entry.key);
  }
  return {"Cluster", Join(settings, " ")};
}

}  // namespace orbitmq::net
