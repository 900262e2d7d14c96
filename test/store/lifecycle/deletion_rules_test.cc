// SPDX-License-Identifier: Apache-2.0
#include <cstddef>
#include <iterator>

#include <gtest/gtest.h>

#include "store/lifecycle/deletion_rules.h"

namespace orbitmq::store {
namespace {

TEST(JudgeSegmentTest, EachKindOfSegment_OnEachKindOfDisk) {
  using enum DeletionVerdict;
  static constexpr DiskFacts kDisks[] = {
      {.may_force = true},
      {.nearly_full = true, .short_of_space = true},
      {.nearly_full = true, .may_force = true, .must_force = true, .short_of_space = true}};
  const struct {
    SegmentFacts segment;
    DeletionVerdict verdicts[std::size(kDisks)];
  } rows[] = {
      {{}, {kKeep, kKeep, kForced}},
      {{.expired = true}, {kExpired, kExpired, kExpired}},
      {{.expired = true, .held_by_topic = true}, {kKeep, kKeep, kExpired}},
      {{.unread = true}, {kKeep, kKeep, kForced}},
      {{.expired = true, .unread = true}, {kKeep, kUnread, kUnread}},
      {{.expired = true, .held_by_topic = true, .unread = true}, {kKeep, kKeep, kUnread}},
      {{.over_size = true, .held_by_topic = true}, {kOverSize, kOverSize, kOverSize}},
      {{.expired = true, .over_size = true, .awaits_upload = true}, {kKeep, kKeep, kForced}},
      {{.held_by_topic = true, .archived = true, .replaced = true}, {kKeep, kArchived, kArchived}},
      {{.archived = true}, {kKeep, kKeep, kForced}},
      {{.expired = true, .held_by_topic = true, .archived = true}, {kKeep, kExpired, kExpired}},
  };
  for (size_t row = 0; row < std::size(rows); ++row) {
    for (size_t disk = 0; disk < std::size(kDisks); ++disk)
      EXPECT_EQ(JudgeSegment(rows[row].segment, kDisks[disk]), rows[row].verdicts[disk])
          << row << " " << disk;
  }
}

}  // namespace
}  // namespace orbitmq::store
