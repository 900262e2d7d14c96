// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "remoting/access/acl.h"

namespace orbitmq::net {
namespace {

using AclEntries = std::vector<proto::PolicyEntryInfo>;

Acl AclOf(const AclEntries& custom, const AclEntries& defaults = {}) {
  Acl acl;
  const Status merged = acl.Merge({.policies = {{custom, "Custom"}, {defaults, "default"}}});
  EXPECT_TRUE(merged.ok()) << merged.ToString();
  return acl;
}

bool Allows(const Acl& acl, const std::string& topic, ActionSet actions = SetOf(Action::kPub),
            const std::string& ip = "10.0.0.1") {
  const AclEntry* entry = acl.Decide({ResourceType::kTopic, topic}, actions, *ParseHostAddress(ip, 0));
  return entry != nullptr && entry->allow;
}

TEST(AclTest, Decide_MostSpecificPatternWins_InAnyOrder) {
  const std::vector<std::string> patterns = {"*", "Topic:*", "Topic:o*", "Topic:orders*", "Topic:orders"};
  for (size_t winner = 0; winner < patterns.size(); ++winner) {
    for (const bool allow : {true, false}) {
      AclEntries entries;
      for (size_t i = 0; i <= winner; ++i)
        entries.push_back({{"Pub"}, (i == winner) == allow ? "Allow" : "Deny", patterns[i]});
      EXPECT_EQ(Allows(AclOf(entries), "orders"), allow) << patterns[winner];
      std::ranges::reverse(entries);
      EXPECT_EQ(Allows(AclOf(entries), "orders"), allow) << patterns[winner];
    }
  }
}

TEST(AclTest, Decide_DefaultPolicy_AppliesOnlyWithoutAMatchingCustomEntry) {
  EXPECT_TRUE(Allows(AclOf({{{"Pub"}, "Allow", "*"}}, {{{"All"}, "Deny", "Topic:T"}}), "T"));
  EXPECT_TRUE(Allows(AclOf({{{"Sub"}, "Deny", "Topic:T"}}, {{{"pub"}, "ALLOW", "topic:*"}}), "T"));
}

TEST(AclTest, Decide_OtherTypeNameActionOrAddress_DoesNotMatch) {
  const Acl acl = AclOf({{{"All"}, "Allow", "Group:*"},
                         {{"Pub"}, "Allow", "Topic:T", std::vector<std::string>{"10.0.0.0/23", "fd00::1"}}});
  for (const char* ip : {"10.0.1.255", "::ffff:10.0.0.1", "fd00::1"})
    EXPECT_TRUE(Allows(acl, "T", SetOf(Action::kPub), ip)) << ip;
  for (const char* ip : {"10.0.2.0", "fd00::2", "a00::"})
    EXPECT_FALSE(Allows(acl, "T", SetOf(Action::kPub), ip)) << ip;
  EXPECT_FALSE(Allows(acl, "T", SetOf(Action::kSub)));
  EXPECT_FALSE(Allows(acl, "t"));
  EXPECT_FALSE(Allows(acl, "T2"));
}

TEST(AclTest, Merge_InvalidEntry_ChangesNothing) {
  AclEntries invalid = {
      {{}, "Allow", "*"},           {{"Any"}, "Allow", "*"},  {{"Pub", "Pbu"}, "Deny", "*"},
      {{"Pub"}, "", "*"},           {{"Pub"}, "Allow", "T"},  {{"Pub"}, "Allow", "Queue:T"},
      {{"Pub"}, "Allow", "Topic:"}, {{"Pub"}, "Allow", ":T"}, {{"Pub"}, "Allow", "Topic:a*b*"}};
  for (const char* ip :
       {"", "10.*", "host", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0.0/", "::/129", "1.1.1.1/8/8"})
    invalid.push_back({{"Pub"}, "Allow", "*", std::vector<std::string>{ip}});
  for (const proto::PolicyEntryInfo& entry : invalid) {
    Acl acl;
    const proto::AclInfo info{.policies = {{{{{"Pub"}, "Allow", "Topic:valid"}, entry}}}};
    EXPECT_EQ(acl.Merge(info).code(), StatusCode::kInvalidArgument) << proto::EncodeBody(info);
    EXPECT_TRUE(acl.empty());
  }
}

TEST(AclTest, AllowsAllOf_RandomLists_NeverMissesARevocation) {
  Random random(1);
  const auto random_entries = [&random] {
    AclEntries entries;
    const char* const patterns[] = {"*", "Topic:a*", "Topic:ab", "Topic:b"};
    const char* const actions[] = {"Pub", "Sub", "All"};
    for (uint64_t count = random.Below(3); count > 0; --count)
      entries.push_back(
          {{actions[random.Below(3)]}, random.Below(3) ? "Allow" : "Deny", patterns[random.Below(4)]});
    return entries;
  };
  int kept_count = 0;
  for (int round = 0; round < 5000; ++round) {
    const Acl before = AclOf(random_entries(), random_entries());
    const Acl after = AclOf(random_entries(), random_entries());
    if (!after.AllowsAllOf(before)) continue;
    ++kept_count;
    for (const char* topic : {"a", "ab", "b", "c"}) {
      for (ActionSet actions = 1; actions <= 3; ++actions)
        ASSERT_TRUE(!Allows(before, topic, actions) || Allows(after, topic, actions)) << round;
    }
  }
  EXPECT_GT(kept_count, 500);
}

}  // namespace
}  // namespace orbitmq::net
