// SPDX-License-Identifier: Apache-2.0
// The fields of a settings file, and the form in which the file and the cluster are compared.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"

namespace orbitmq::tools::apply {

enum class Kind : uint8_t { kTopic, kGroup, kQuota, kUser };
inline constexpr Kind kKinds[] = {Kind::kTopic, Kind::kGroup, Kind::kQuota, Kind::kUser};
std::string_view NounOf(Kind kind);
// The key in the file: "topics".
std::string SectionOf(Kind kind);
// For messages: "topic orders".
std::string LabelOf(Kind kind, std::string_view name);

// The keys that lead from an object to one of its values, such as {"attributes", "reserve.time"}.
using Path = std::vector<std::string>;
// The settings of one object. Each value has one spelling, and commas separate the items of a list.
using Values = std::map<Path, std::string>;

// Lists the replica groups that have an object, with the values that differ between them.
inline constexpr char kReplicaGroupsKey[] = "replicaGroups";
// Stands for a key that the user chooses.
inline constexpr std::string_view kAnyKey = "*";

// The keys that may follow `path`: none if it leads to a value, and otherwise either names or kAnyKey.
std::vector<std::string_view> KeysAfter(Kind kind, const Path& path);
// The other functions need a path that leads to a value.
bool IsList(Kind kind, const Path& path);
// Returns the one spelling of a value, or kInvalidArgument with the expected form.
Result<std::string> ParseValue(Kind kind, const Path& path, const std::string& text);
// The value, or else the field's default, which is empty if there is none.
std::string ValueAt(Kind kind, const Values& values, const Path& path);

// Removes the values that equal their defaults, so that equal settings compare equal.
Values WithoutDefaults(Kind kind, Values values);
// The paths whose values differ, or that only one side has.
std::vector<Path> DifferingPaths(const Values& before, const Values& after);
// The items of a list; none for an empty text.
std::vector<std::string> ItemsOf(std::string_view list);

}  // namespace orbitmq::tools::apply
