// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/apply/fields.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "remoting/access/acl.h"
#include "tools/admin/query/security/quota_queries.h"
#include "tools/admin/text/durations.h"
#include "tools/admin/text/java_text.h"

namespace orbitmq::tools::apply {
namespace {

enum class Form : uint8_t {
  kText,
  kBool,
  kInt,
  kLong,
  kChoice,
  kDuration,
  kAttribute,
  kLimit,
  // The remaining forms are lists.
  kDurations,
  kActions,
  kAddresses
};

struct Field {
  Kind kind;
  std::string_view path;  // Keys, separated by spaces.
  Form form;
  std::string_view fallback{};
  std::string_view choices{};  // For kChoice: separated by '|'.
};

// The defaults are those of updateTopic, updateSubGroup and createUser.
constexpr Field kFileFields[] = {
    {Kind::kTopic, "queues", Form::kInt, "8"},
    {Kind::kTopic, "readQueues", Form::kInt},
    {Kind::kTopic, "perm", Form::kChoice, "6", "0|1|2|3|4|5|6|7"},
    {Kind::kTopic, "order", Form::kBool, "false"},
    {Kind::kTopic, "attributes *", Form::kAttribute},
    {Kind::kGroup, "consumeEnable", Form::kBool, "true"},
    {Kind::kGroup, "consumeFromMinEnable", Form::kBool, "false"},
    {Kind::kGroup, "consumeBroadcastEnable", Form::kBool, "false"},
    {Kind::kGroup, "consumeMessageOrderly", Form::kBool, "false"},
    {Kind::kGroup, "retryQueueNums", Form::kInt, "1"},
    {Kind::kGroup, "retryMaxTimes", Form::kInt, "16"},
    {Kind::kGroup, "retryDelays", Form::kDurations},
    {Kind::kGroup, "retryBackoff initial", Form::kDuration},
    {Kind::kGroup, "retryBackoff max", Form::kDuration},
    {Kind::kGroup, "retryBackoff multiplier", Form::kLong},
    {Kind::kGroup, "brokerId", Form::kLong, "0"},
    {Kind::kGroup, "whichBrokerWhenConsumeSlowly", Form::kLong, "1"},
    {Kind::kGroup, "notifyConsumerIdsChanged", Form::kBool, "true"},
    {Kind::kGroup, "attributes *", Form::kAttribute},
    {Kind::kGroup, "consumeModes * mode", Form::kChoice, "", "PULL|POP"},
    {Kind::kGroup, "consumeModes * popShareQueueNum", Form::kInt, "0"},
    {Kind::kQuota, "sendMessages", Form::kLimit, "0"},
    {Kind::kQuota, "sendBytes", Form::kLimit, "0"},
    {Kind::kQuota, "consumeMessages", Form::kLimit, "0"},
    {Kind::kQuota, "consumeBytes", Form::kLimit, "0"},
    {Kind::kQuota, "connections", Form::kLimit, "0"},
    {Kind::kUser, "type", Form::kChoice, "Normal", "Normal|Super"},
    {Kind::kUser, "status", Form::kChoice, "enable", "enable|disable"},
    {Kind::kUser, "passwordFile", Form::kText},
    {Kind::kUser, "passwordEnv", Form::kText},
    {Kind::kUser, "acl * allow", Form::kActions},
    {Kind::kUser, "acl * deny", Form::kActions},
    {Kind::kUser, "acl * sourceIps", Form::kAddresses},
    {Kind::kUser, "defaultAcl * allow", Form::kActions},
    {Kind::kUser, "defaultAcl * deny", Form::kActions},
    {Kind::kUser, "defaultAcl * sourceIps", Form::kAddresses},
};

bool LeadsTo(const Path& path, const std::vector<std::string_view>& keys) {
  const auto matches = [](std::string_view given, std::string_view key) {
    return key == kAnyKey || key == given;
  };
  return path.size() <= keys.size() && std::equal(path.begin(), path.end(), keys.begin(), matches);
}

Field FieldAt(Kind kind, const Path& path) {
  for (const Field& field : kFileFields) {
    if (field.kind == kind && LeadsTo(path, Split(field.path, ' '))) return field;
  }
  return {kind, "", Form::kText};
}

Status NotOfForm(std::string_view form, std::string_view text) {
  return UsageError(StrCat("expected ", form, ", not '", Printable(text), "'"));
}

// Spells each duration in the largest unit that divides it.
Result<std::string> SpellDurations(const std::vector<std::string>& items) {
  constexpr std::pair<int64_t, std::string_view> kUnits[] = {
      {86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1000, "s"}, {1, "ms"}};
  std::vector<std::string> spelled;
  for (const std::string& item : items) {
    const auto ms = ParseDurationIn(kInMillis, item);
    if (!ms.ok()) return ms.status();
    const auto* unit = std::ranges::find_if(kUnits, [&ms](const auto& u) { return *ms % u.first == 0; });
    const std::string text = StrCat(*ms / unit->first, unit->second);
    spelled.push_back(*ms != 0 && ParseToolDuration(text) ? text : StrCat(*ms));
  }
  return Join(spelled, ",");
}

// Lets the servers' own parser check and spell a part of an ACL entry.
Result<std::string> SpellAclList(Form form, const std::string& text) {
  proto::PolicyEntryInfo entry{.actions = {"All"}, .decision = "Allow", .resource = "*"};
  (form == Form::kActions ? entry.actions : entry.source_ips.emplace()) = ItemsOf(text);
  net::Acl acl;
  if (Status valid = acl.Merge({.policies = {{.entries = {entry}}}}); !valid.ok()) return valid;
  entry = acl.ToInfo("").policies.front().entries.front();
  if (form == Form::kActions) return Join(entry.actions, ",");
  std::vector<std::string> addresses = entry.source_ips.value_or(std::vector<std::string>());
  std::ranges::sort(addresses);
  return Join(addresses, ",");
}

Result<std::string> SpellAttribute(const std::string& name, const std::string& text) {
  if (name.find_first_of(",=") != std::string::npos || text.contains(','))
    return UsageError("an attribute cannot contain ',', nor its name '='");
  const auto parsed = ParseAttributes(StrCat("+", name, "=", text));
  if (!parsed.ok()) return parsed.status();
  return parsed->begin()->second;
}

Result<std::string> SpellLimit(const std::string& name, const std::string& text) {
  const auto value =
      ParseQuotaValue(*std::ranges::find(proto::kQuotaLimits, name, &proto::QuotaLimit::name), text);
  if (!value.ok()) return value.status();
  constexpr int64_t kMebibyte = 1 << 20;
  if (name.ends_with("Bytes") && *value > 0 && *value % kMebibyte == 0)
    return StrCat(*value / kMebibyte, "MiB");
  return StrCat(*value);
}

}  // namespace

std::string_view NounOf(Kind kind) {
  constexpr std::string_view kNouns[] = {"topic", "group", "quota", "user"};
  return kNouns[std::to_underlying(kind)];
}

std::string SectionOf(Kind kind) { return StrCat(NounOf(kind), "s"); }

std::string LabelOf(Kind kind, std::string_view name) {
  return StrCat(NounOf(kind), " ", Printable(name, 300));
}

std::vector<std::string_view> KeysAfter(Kind kind, const Path& path) {
  std::vector<std::string_view> next;
  for (const Field& field : kFileFields) {
    if (field.kind != kind) continue;
    const std::vector<std::string_view> keys = Split(field.path, ' ');
    if (keys.size() > path.size() && LeadsTo(path, keys) && !std::ranges::contains(next, keys[path.size()]))
      next.push_back(keys[path.size()]);
  }
  return next;
}

bool IsList(Kind kind, const Path& path) { return FieldAt(kind, path).form >= Form::kDurations; }

Result<std::string> ParseValue(Kind kind, const Path& path, const std::string& text) {
  const Field field = FieldAt(kind, path);
  switch (field.form) {
    case Form::kText:
      break;
    case Form::kBool:
      if (const auto value = ParseBool(text)) return StrCat(*value);
      return NotOfForm("true or false", text);
    case Form::kInt:
      if (const auto value = ParseInt<int32_t>(text)) return StrCat(*value);
      return NotOfForm("a whole number of 32 bits", text);
    case Form::kLong:
      if (const auto value = ParseInt<int64_t>(text)) return StrCat(*value);
      return NotOfForm("a whole number", text);
    case Form::kChoice:
      for (const std::string_view choice : Split(field.choices, '|')) {
        if (EqualsIgnoreCase(choice, text)) return std::string(choice);
      }
      return NotOfForm(StrCat("one of ", Join(Split(field.choices, '|'), ", ")), text);
    case Form::kDuration:
      return SpellDurations({text});
    case Form::kDurations:
      return SpellDurations(ItemsOf(text));
    case Form::kAttribute:
      return SpellAttribute(path.back(), text);
    case Form::kLimit:
      return SpellLimit(path.back(), text);
    case Form::kActions:
    case Form::kAddresses:
      return SpellAclList(field.form, text);
  }
  return text;
}

std::string ValueAt(Kind kind, const Values& values, const Path& path) {
  if (const auto found = values.find(path); found != values.end()) return found->second;
  if (path == Path{"readQueues"}) return ValueAt(kind, values, {"queues"});
  return std::string(FieldAt(kind, path).fallback);
}

Values WithoutDefaults(Kind kind, Values values) {
  // The presence of these values selects the policy, so all of them stay.
  if (std::ranges::any_of(values, [](const auto& entry) { return entry.first.front() == "retryBackoff"; })) {
    const proto::ExponentialRetryPolicy defaults;
    values.emplace(Path{"retryBackoff", "initial"}, *SpellDurations({StrCat(defaults.initial)}));
    values.emplace(Path{"retryBackoff", "max"}, *SpellDurations({StrCat(defaults.max)}));
    values.emplace(Path{"retryBackoff", "multiplier"}, StrCat(defaults.multiplier));
  }
  if (ValueAt(kind, values, {"readQueues"}) == ValueAt(kind, values, {"queues"}))
    values.erase(Path{"readQueues"});
  std::erase_if(values,
                [kind](const auto& entry) { return entry.second == FieldAt(kind, entry.first).fallback; });
  return values;
}

std::vector<Path> DifferingPaths(const Values& before, const Values& after) {
  std::set<Path> paths;
  for (const auto& [one, other] : {std::pair(&before, &after), std::pair(&after, &before)}) {
    for (const auto& [path, value] : *one) {
      if (const auto found = other->find(path); found == other->end() || found->second != value)
        paths.insert(path);
    }
  }
  return {paths.begin(), paths.end()};
}

std::vector<std::string> ItemsOf(std::string_view list) {
  std::vector<std::string> items;
  if (list.empty()) return items;
  for (const std::string_view item : Split(list, ',')) items.emplace_back(Trim(item));
  return items;
}

}  // namespace orbitmq::tools::apply
