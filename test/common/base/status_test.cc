// SPDX-License-Identifier: Apache-2.0
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "orbitmq/result.h"
#include "orbitmq/status.h"

namespace orbitmq {
namespace {

TEST(Status, Ok_HasNoTextAndIsNotRetriable) {
  const Status ok;
  EXPECT_TRUE(ok.ok());
  EXPECT_EQ(ok.code(), StatusCode::kOk);
  EXPECT_EQ(ok.text(), "");
  EXPECT_EQ(ok.wire_code(), -1);
  EXPECT_FALSE(ok.retriable());
  EXPECT_FALSE(ok.fatal());
  EXPECT_EQ(ok.persisted(), Persisted::kYes);
  EXPECT_EQ(ok.ToString(), "kOk");
}

TEST(Status, ConstructedWithCodeOk_IsOkAndDropsTheText) {
  EXPECT_TRUE(Status(StatusCode::kOk, "ignored").ok());
}

TEST(Status, WithAttribute_ReturnsModifiedCopy) {
  const Status busy(StatusCode::kBusy, "queue is full");
  const Status changed = busy.WithWireCode(2)
                             .WithRetriable(false)
                             .WithFatal()
                             .WithPersisted(Persisted::kMaybe)
                             .Annotate("send to b0");
  EXPECT_EQ(changed.ToString(), "kBusy: send to b0: queue is full");
  EXPECT_EQ(changed.wire_code(), 2);
  EXPECT_FALSE(changed.retriable());
  EXPECT_TRUE(changed.fatal());
  EXPECT_EQ(changed.persisted(), Persisted::kMaybe);
  EXPECT_EQ(busy.ToString(), "kBusy: queue is full");
  EXPECT_EQ(busy.wire_code(), -1);
  EXPECT_TRUE(busy.retriable());
  EXPECT_FALSE(busy.fatal());
  EXPECT_EQ(busy.persisted(), Persisted::kNo);
}

TEST(Status, WithAttribute_OnOkStatus_StaysOk) {
  EXPECT_TRUE(Status().WithWireCode(1).WithRetriable(true).WithFatal().Annotate("x").ok());
}

TEST(Status, Unknown_MayBePersistedAndMayBeRetried) {
  const Status unknown(StatusCode::kUnknown, "the link broke");
  EXPECT_EQ(unknown.persisted(), Persisted::kMaybe);
  EXPECT_TRUE(unknown.retriable());
}

TEST(Status, EveryCode_HasItsOwnName) {
  std::set<std::string_view> names;
  for (int code = 0; code <= static_cast<int>(StatusCode::kInternal); ++code) {
    names.insert(StatusCodeName(static_cast<StatusCode>(code)));
  }
  EXPECT_EQ(names.size(), static_cast<size_t>(StatusCode::kInternal) + 1);
}

TEST(Result, Value_CanBeMovedOut) {
  Result<std::string> result(std::string("payload"));
  ASSERT_TRUE(result.ok());
  EXPECT_TRUE(result.status().ok());
  EXPECT_EQ(result->size(), 7u);
  EXPECT_EQ(std::move(result).value(), "payload");
}

TEST(Result, Error_CarriesTheStatusAndValueThrows) {
  Result<int> result(Status(StatusCode::kNotFound, "no topic T"));
  EXPECT_FALSE(result.ok());
  EXPECT_EQ(result.status().code(), StatusCode::kNotFound);
  try {
    (void)result.value();
    FAIL() << "value() of an error returned";
  } catch (const Error& error) {
    EXPECT_STREQ(error.what(), "kNotFound: no topic T");
    EXPECT_EQ(error.status().code(), StatusCode::kNotFound);
  }
}

static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
static_assert(!std::is_copy_assignable_v<Result<std::unique_ptr<int>>>);
static_assert(std::is_nothrow_move_constructible_v<Result<std::string>>);

TEST(Result, CopiesAndAssignments_DestroyEachValueOnce) {
  using Shared = Result<std::shared_ptr<int>>;
  const auto counted = std::make_shared<int>();
  const Shared error(Status(StatusCode::kBusy, "later"));
  {
    const Shared value(counted);
    Shared target = value;
    EXPECT_EQ(counted.use_count(), 3);
    target = error;
    EXPECT_EQ(target.status().code(), StatusCode::kBusy);
    EXPECT_EQ(counted.use_count(), 2);
    target = value;
    EXPECT_TRUE(target.status().ok());
    target = value;
    EXPECT_EQ(counted.use_count(), 3);
    Shared& same = target;
    target = same;
    target = std::move(same);
    const Shared moved = std::move(target);
    EXPECT_EQ(*moved, counted);
    EXPECT_EQ(counted.use_count(), 3);
  }
  EXPECT_EQ(counted.use_count(), 1);
  EXPECT_EQ(Shared(error).status().text(), "later");
}

struct Awkward {
  explicit Awkward(bool* throws) : throws_on_copy(throws) {}
  Awkward(const Awkward& other) : throws_on_copy(other.throws_on_copy) {
    if (*throws_on_copy) throw Error(Status(StatusCode::kBusy, "no copies"));
  }
  void operator&() const = delete;
  bool* throws_on_copy;
};

TEST(Result, AssignmentThrows_LeavesAnError) {
  bool throws = false;
  Result<const Awkward> source{Awkward(&throws)};
  Result<const Awkward> target = source;
  EXPECT_EQ(target->throws_on_copy, &throws);
  throws = true;
  EXPECT_THROW(target = std::move(source), Error);
  EXPECT_FALSE(target.ok());
  EXPECT_EQ(target.status().code(), StatusCode::kInternal);
}

TEST(ResultDeathTest, UsedWithoutValue_AbortsWithTypeAndStatus) {
  const Result<std::vector<int>> result(Status(StatusCode::kInvalidArgument, "Options::group is empty"));
  const char* expected_message =
      "Result<std::vector<int.*ok\\(\\).*kInvalidArgument: Options::group is empty";
  EXPECT_DEATH((void)result->size(), expected_message);
  EXPECT_DEATH((void)*result, expected_message);
}

TEST(Result, ConstructedFromOkStatus_IsAnInternalError) {
  const Result<int> result{Status()};
  EXPECT_FALSE(result.ok());
  EXPECT_EQ(result.status().code(), StatusCode::kInternal);
}

}  // namespace
}  // namespace orbitmq
