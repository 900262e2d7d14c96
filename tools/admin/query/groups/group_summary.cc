// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/groups/group_summary.h"

#include <algorithm>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::tools {

GroupSummary SummarizeGroup(Cluster& cluster, const std::string& group) {
  const auto shown = ConsumeStatsToShow(cluster, {.group = group});
  const auto members = ConsumersOfGroup(cluster, group);
  const size_t count = members.ok() ? members->connection_set.size() : 0;
  const bool failed = !shown.ok() && shown.status().code() != StatusCode::kNotFound;
  if (failed) cluster.observer().ReportServerFailure(shown.status().Annotate(StrCat("group ", group)));
  if (shown.ok() && MembersAreUnknown(members.status()))
    cluster.observer().ReportServerFailure(members.status());
  std::string version = MembersAreUnknown(members.status()) && !shown.ok() ? "UNKNOWN" : "OFFLINE";
  std::string type;
  std::string model;
  if (count > 0) {
    const auto oldest = std::min_element(members->connection_set.begin(), members->connection_set.end(),
                                         [](const auto& a, const auto& b) { return a.version < b.version; });
    const bool pulls = members->consume_type == proto::ConsumeType::kConsumeActively;
    version = proto::VersionName(oldest->version);
    type = pulls ? "PULL" : "PUSH";
    if (members->consume_type == proto::ConsumeType::kConsumePassively && members->message_model) {
      model = proto::EnumName(*members->message_model);
    }
  }
  // Apache's mqadmin shows a lag of 0 here, which is misleading.
  const bool broadcasts = members.ok() && members->message_model == proto::MessageModel::kBroadcasting;
  if (count > 0 && !broadcasts && shown.status().code() == StatusCode::kNotFound) {
    cluster.observer().ReportIncomplete(
        StrCat("group ", group, " has not consumed any message yet; for its lag, see mqadmin why ",
               ShellWord(group)));
  }
  return {count,
          version,
          type,
          model,
          shown.ok() ? shown->stats.consume_tps : 0.0,
          failed ? std::nullopt : std::optional(shown.ok() ? TotalDiff(shown->stats) : 0)};
}

std::map<MessageQueue, std::string> OwnersOf(Cluster& cluster, const std::string& group,
                                             const MemberQuery& query) {
  std::map<MessageQueue, std::string> owners;
  const auto members = ConsumersOfGroup(cluster, group);
  if (MembersAreUnknown(members.status())) cluster.observer().Warn(members.status());
  if (!members.ok()) return owners;
  const auto infos = FetchRunningInfos(cluster, group, *members, query);
  if (!infos.ok()) return owners;
  for (const auto& [client, info] : *infos) {
    for (const auto& [queue, state] : info.mq_table) owners[queue] = client.substr(0, client.find('@'));
  }
  return owners;
}

Status WithoutOffsets(Cluster& cluster, const std::string& group, const Status& why) {
  if (why.code() != StatusCode::kNotFound || why.wire_code() >= 0) return why;
  const auto members = ConsumersOfGroup(cluster, group);
  if (!members.ok()) return why;
  if (members->message_model == proto::MessageModel::kBroadcasting) {
    return {StatusCode::kNotFound,
            StrCat("Not found the consumer group consume stats: group ", group,
                   " is broadcasting, so its members store their offsets locally; see mqadmin why ",
                   ShellWord(group))};
  }
  return {StatusCode::kNotFound,
          StrCat("Not found the consumer group consume stats: group ", group, " has members online (",
                 members->connection_set.size(), "), but none has committed an offset yet")};
}

}  // namespace orbitmq::tools
