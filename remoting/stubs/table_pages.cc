// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/table_pages.h"

#include <limits>
#include <type_traits>

#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/admin.h"

namespace orbitmq::net {
namespace {

constexpr int kRestartsMax = 100;

// Requests and combines the pages of one kind of table.
struct TopicTableTraits {
  using Header = proto::GetAllTopicConfigRequestHeader;
  static constexpr int32_t kCode = proto::RequestCode::kGetAllTopicConfig;
  static Header PageHeader(int32_t from, std::string version) {
    return {.topic_seq = from,
            .data_version = std::move(version),
            .max_topic_num = std::numeric_limits<int32_t>::max()};
  }
  static std::optional<int32_t> Total(const proto::Command& reply) {
    const auto header = proto::DecodeHeader<proto::GetAllTopicConfigResponseHeader>(reply);
    return header.ok() ? header->total_topic_num : std::nullopt;
  }
  static size_t Count(const proto::TopicConfigAndMappingSerializeWrapper& page) {
    return page.topic_config_table.size();
  }
  static void Append(proto::TopicConfigAndMappingSerializeWrapper& all,
                     proto::TopicConfigAndMappingSerializeWrapper& page) {
    all.topic_config_table.merge(page.topic_config_table);
    all.topic_queue_mapping_detail_map.merge(page.topic_queue_mapping_detail_map);
    all.topic_queue_mapping_info_map.merge(page.topic_queue_mapping_info_map);
  }
};

struct GroupTableTraits {
  using Header = proto::GetAllSubscriptionGroupRequestHeader;
  static constexpr int32_t kCode = proto::RequestCode::kGetAllSubscriptiongroupConfig;
  static Header PageHeader(int32_t from, std::string version) {
    return {.group_seq = from,
            .data_version = std::move(version),
            .max_group_num = std::numeric_limits<int32_t>::max()};
  }
  static std::optional<int32_t> Total(const proto::Command& reply) {
    const auto header = proto::DecodeHeader<proto::GetAllSubscriptionGroupResponseHeader>(reply);
    return header.ok() ? header->total_group_num : std::nullopt;
  }
  static size_t Count(const proto::SubscriptionGroupWrapper& page) {
    return page.subscription_group_table.size();
  }
  static void Append(proto::SubscriptionGroupWrapper& all, proto::SubscriptionGroupWrapper& page) {
    all.subscription_group_table.merge(page.subscription_group_table);
    all.forbidden_table.merge(page.forbidden_table);
  }
};

template <class Table>
using TraitsOf = std::conditional_t<std::is_same_v<Table, proto::SubscriptionGroupWrapper>, GroupTableTraits,
                                    TopicTableTraits>;

}  // namespace

template <class Table>
proto::Command TablePages<Table>::Request() const {
  using Traits = TraitsOf<Table>;
  std::string version;
  int32_t from = entries_read_;
  if (started_) {
    version = proto::EncodeBody(table_.data_version);
  } else if (cached_) {
    // Request the entries after the last known one. If the version is unchanged, there are none; otherwise
    // the broker sends the table from the start.
    version = proto::EncodeBody(cached_->version);
    from = cached_->count;
  }
  proto::Command request = proto::MakeRequest(Traits::kCode, Traits::PageHeader(from, std::move(version)));
  request.flag = proto::kFlagInParts;
  if (!only_group_.empty()) request.ext.Set(kOnlyGroupField, only_group_);
  return request;
}

template <class Table>
Result<Progress> TablePages<Table>::Add(const proto::Command& reply) {
  using Traits = TraitsOf<Table>;
  auto page = proto::DecodeBody<Table>(reply.JoinedBody().view());
  if (!page.ok()) return page.status();
  const auto count = static_cast<int32_t>(Traits::Count(*page));
  if (!started_ && cached_ && count == 0 && page->data_version == cached_->version) {
    unchanged_ = true;
    table_ = *std::move(page);
    return Progress::kIdle;
  }
  if (started_ && table_.data_version == page->data_version) {
    Traits::Append(table_, *page);
    entries_read_ += count;
  } else {
    // This is the first page, possibly of a table that has changed in the meantime.
    if (started_ && ++restarts_ > kRestartsMax) {
      return Status(StatusCode::kUnavailable, "the table changes faster than it can be read");
    }
    table_ = *std::move(page);
    entries_read_ = count;
  }
  started_ = true;
  const std::optional<int32_t> total = Traits::Total(reply);
  return total && count > 0 && entries_read_ < *total ? Progress::kMore : Progress::kIdle;
}

template class TablePages<proto::TopicConfigAndMappingSerializeWrapper>;
template class TablePages<proto::SubscriptionGroupWrapper>;

}  // namespace orbitmq::net
