// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/table_variants.h"

#include <algorithm>
#include <map>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/security/stored_users.h"

namespace orbitmq::controller {
namespace {

std::string RevisionOf(const HeldTable& variant) { return variant.contents.history.head.ToString(); }

std::string TokenOf(const std::vector<HeldTable>& variants) {
  std::vector<std::string> revisions;
  for (const HeldTable& variant : variants) revisions.push_back(RevisionOf(variant));
  std::ranges::sort(revisions);
  return Join(revisions, ",");
}

bool AllHave(const std::vector<HeldTable>& variants, const std::string& name, const std::string& value) {
  return std::ranges::all_of(variants, [&](const HeldTable& variant) {
    const auto found = variant.contents.entries.find(name);
    return found != variant.contents.entries.end() && found->second == value;
  });
}

using PasswordNumbers = std::map<std::string, size_t>;

std::string WithoutPasswords(std::string_view json, PasswordNumbers& numbers) {
  auto user = proto::DecodeBody<proto::StoredUser>(json);
  if (!user.ok()) return "{}";
  for (std::string* password : {&user->password, &user->previous_password}) {
    if (!password->empty())
      *password = StrCat(numbers.try_emplace(*password, numbers.size() + 1).first->second);
  }
  return proto::EncodeBody(*user);
}

}  // namespace

proto::TableVariants DescribeVariants(std::string_view table, const std::vector<HeldTable>& variants) {
  proto::TableVariants described{.token = TokenOf(variants)};
  std::map<std::string, PasswordNumbers> passwords;  // By user.
  for (const HeldTable& variant : variants) {
    proto::TableVariant& out = described.variants.emplace_back();
    out.holders.assign(variant.holders.begin(), variant.holders.end());
    out.revision = RevisionOf(variant);
    for (const auto& [name, value] : variant.contents.entries) {
      if (AllHave(variants, name, value)) continue;
      out.entries[name] = table == proto::kUsersTable ? WithoutPasswords(value, passwords[name]) : value;
    }
  }
  return described;
}

Result<proto::ClusterTable> ChooseVariant(const std::vector<HeldTable>& variants,
                                          const proto::ReconcileTableRequestHeader& choice) {
  const auto kept = std::ranges::find(variants, choice.keep, RevisionOf);
  if (variants.size() < 2 || kept == variants.end() || choice.shown != TokenOf(variants))
    return Status(StatusCode::kFailedPrecondition, "the differences have changed; run the command again");
  if (kept->contents.history.head.branch.empty())
    return Status(StatusCode::kFailedPrecondition, "the controllers were reset; keep a replica group's copy");
  proto::ClusterTable chosen = kept->contents;
  for (const HeldTable& variant : variants) {
    chosen.history.Supersede(variant.contents.history);
    if (!choice.merge) continue;
    for (const auto& [name, value] : variant.contents.entries) {
      if (kept->contents.entries.contains(name) ||
          chosen.entries.try_emplace(name, value).first->second == value)
        continue;
      return Status(StatusCode::kFailedPrecondition,
                    StrCat("cannot merge '", Printable(name),
                           "', because the copies that have it disagree; keep one of them, or do not merge"));
    }
  }
  return chosen;
}

}  // namespace orbitmq::controller
