// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/rpc/request_kind.h"

namespace orbitmq::net {

// A request and its expected subjects. The subjects are derived from the header's field names, independently
// of the RequestKind under test.
struct SampleRequest {
  proto::Command command;
  Subjects expected;

  // The subjects that `kind` extracts from the request.
  Result<Subjects> Extract(const RequestKind& kind) const {
    std::vector<proto::ExtEntry> entries;
    for (const auto& [key, value] : command.ext.entries()) entries.push_back({key, value});
    const Bytes body = command.JoinedBody();
    proto::CommandView view;
    view.code = command.code;
    view.ext = entries;
    view.body = body.view();
    return SubjectsOf(kind, view);
  }
};

// A caller needs access to every topic and consumer group named in the header. The exceptions are the
// template of a new topic and producer groups, which have no permissions of their own, and a position in a
// list.
inline bool IsTopicField(std::string_view field) {
  if (field == "defaultTopic" || field == "liteTopic" || field == "fromTopic") return false;
  return field.ends_with("opic") || field == "topicList";
}
inline bool IsGroupField(std::string_view field) {
  return field.find("roup") != std::string_view::npos && field != "producerGroup";
}

// A request with this code in which every string field of the typed header is set.
template <class Header, proto::NameForm form = proto::NameForm::kLong>
SampleRequest Sample(int32_t code) {
  Header header;
  SampleRequest sample;
  proto::ForEachField(header, [&sample](const auto& entry, auto& member) {
    if constexpr (std::is_same_v<std::remove_cvref_t<decltype(member)>, std::string>) {
      const std::string_view field = entry.name.view();
      member = StrCat("a ", field);
      if (IsTopicField(field)) sample.expected.topics.insert(member);
      if (IsGroupField(field)) sample.expected.groups.insert(member);
    }
    return true;
  });
  sample.command = proto::MakeRequest(code, header, form);
  return sample;
}

// A request without a header.
inline SampleRequest SampleWithoutHeader(int32_t code) {
  SampleRequest sample;
  sample.command.code = code;
  return sample;
}

using MakeSample = SampleRequest (*)(int32_t code);

// Checks that every kind has a sample and extracts the expected subjects from it, and that no sample is
// unused.
inline void ExpectSubjectsFound(const std::vector<RequestKind>& kinds,
                                const std::map<int32_t, MakeSample>& samples) {
  for (const RequestKind& kind : kinds) {
    const std::string_view name = proto::RequestCodeName(kind.code);
    const auto make = samples.find(kind.code);
    if (make == samples.end()) {
      ADD_FAILURE() << name << " has no sample; add one";
      continue;
    }
    const SampleRequest sample = make->second(kind.code);
    const auto found = sample.Extract(kind);
    ASSERT_TRUE(found.ok()) << name << ": " << found.status().ToString();
    EXPECT_EQ(found->topics, sample.expected.topics) << name;
    EXPECT_EQ(found->groups, sample.expected.groups) << name;
  }
  EXPECT_EQ(samples.size(), kinds.size()) << "a sample has no matching request kind";
}

}  // namespace orbitmq::net
