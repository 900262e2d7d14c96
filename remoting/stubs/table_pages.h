// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/completion.h"
#include "common/env/coalesced_task.h"
#include "remoting/protocol/bodies/data_version.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/command.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

// In request 201, limits the response to one group, and the required right to that group. Apache's brokers
// ignore the field. Their request for a single group (352) is of no use, because it creates the group.
inline constexpr std::string_view kOnlyGroupField = "orbitmqGroup";

// Reads a broker's complete table of topics (request 21) or consumer groups (201). Since 5.3, Apache's
// brokers return it in pages of at most 2,000 entries; older brokers and OrbitMQ return it in a single page.
//
// `Table` is proto::TopicConfigAndMappingSerializeWrapper or proto::SubscriptionGroupWrapper. Threads: any,
// but only one at a time.
template <class Table>
class TablePages final {
 public:
  // The table that the caller already has. If the broker's version is the same, it sends no entries.
  struct CachedTable {
    proto::DataVersion version;
    int32_t count = 0;
  };
  explicit TablePages(std::optional<CachedTable> cached = {}) : cached_(std::move(cached)) {}

  // Lets the broker omit all other groups; see kOnlyGroupField.
  void LimitToGroup(std::string group) { only_group_ = std::move(group); }

  // The next request to send.
  proto::Command Request() const;
  // Adds the successful response to that request. Returns kMore if another request is needed. Fails with
  // kUnavailable if the table changes faster than its pages can be read.
  Result<Progress> Add(const proto::Command& reply);

  // The result, once Add has returned kIdle. Empty if unchanged().
  Table& table() { return table_; }
  bool unchanged() const { return unchanged_; }

 private:
  std::optional<CachedTable> cached_;
  std::string only_group_;
  Table table_;
  int32_t entries_read_ = 0;
  bool started_ = false;
  bool unchanged_ = false;
  int restarts_ = 0;
};

extern template class TablePages<proto::TopicConfigAndMappingSerializeWrapper>;
extern template class TablePages<proto::SubscriptionGroupWrapper>;

// Reads all pages. `timeout` applies to each of them.
template <class Table>
void FetchTable(RpcClient& rpc, const Endpoint& to, Duration timeout, Completion<Table> done,
                std::shared_ptr<TablePages<Table>> pages = std::make_shared<TablePages<Table>>()) {
  proto::Command request = pages->Request();
  rpc.Call(to, std::move(request), timeout,
           [&rpc, to, timeout, pages = std::move(pages),
            done = std::move(done)](Result<proto::Command> reply) mutable {
             if (!reply.ok()) return done(reply.status());
             if (Status rejected = proto::StatusFromResponse(*reply); !rejected.ok()) {
               return done(std::move(rejected));
             }
             const Result<Progress> added = pages->Add(*reply);
             if (!added.ok()) return done(added.status());
             if (*added == Progress::kIdle) return done(std::move(pages->table()));
             FetchTable<Table>(rpc, to, timeout, std::move(done), std::move(pages));
           });
}

}  // namespace orbitmq::net
