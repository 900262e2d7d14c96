// SPDX-License-Identifier: Apache-2.0
// The queryMsgTraceById command: shows the trace records that clients have written for one message.
#include <map>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "tools/admin/query/messages/message_lookup.h"
#include "tools/admin/query/messages/message_search.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/trace_record.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kTraceFormat[] = "%-10s %-20s %-20s %-20s %-10s %-10s%n";
constexpr TableFormat kSent = {"sent", kTraceFormat, kTraceFormat,
                               "#Type|#ProducerGroup|#ClientHost|#SendTime|#CostTimes|#Status"};
constexpr TableFormat kConsumed = {"consumed", kTraceFormat, kTraceFormat,
                                   "#Type|#ConsumerGroup|#ClientHost|#ConsumerTime|#CostTimes|#Status"};

void PrintRow(Session& session, const TableFormat& shape, std::string_view type, const TraceEvent& found) {
  const TraceRecord& record = found.record;
  session.out().Row(shape,
                    {type, record.group, found.client_host, HumanSeconds(record.time_ms),
                     StrCat(record.cost_ms, "ms"), record.success ? "success" : "failed"},
                    ToJson(found));
}

// Uses the same order as Apache's mqadmin: each send under its own heading, then each consumer group.
void PrintTrace(Session& session, const std::vector<TraceEvent>& all) {
  std::map<std::string, std::vector<const TraceEvent*>> consumers;
  for (const TraceEvent& found : all) {
    if (found.record.kind == TraceRecord::Kind::kSubAfter) consumers[found.record.group].push_back(&found);
    if (found.record.kind != TraceRecord::Kind::kPub) continue;
    session.out().TableHeader(kSent);
    PrintRow(session, kSent, "Pub", found);
    session.out().Line("");
  }
  for (const auto& [group, records] : consumers) {
    session.out().TableHeader(kConsumed);
    for (const TraceEvent* found : records) PrintRow(session, kConsumed, "Sub", *found);
    session.out().Line("");
  }
}

Status RunQueryMsgTraceById(Session& session) {
  const Arguments& args = session.args();
  const std::string id = args.Text("msgId");
  const std::string topic = args.Text("traceTopic", names::kTraceTopic);
  const auto events = FindTrace(session.cluster(), {.topic = topic,
                                                    .cluster = "",
                                                    .key = id,
                                                    .count = static_cast<int32_t>(args.Number("maxNum", 64)),
                                                    .begin = args.Time("beginTimestamp", 0),
                                                    .end = args.Time("endTimestamp", KeyQuery().end)});
  if (!events.ok()) return events.status();
  const std::vector<TraceEvent>& found = events->partial();
  if (found.empty() && !events->complete()) return events->why_incomplete();
  if (found.empty()) {
    return {StatusCode::kNotFound, StrCat("trace topic ", topic, " has no record of message ", id)};
  }
  PrintTrace(session, found);
  return {};
}

constexpr CliOption kTrace[] = {
    {"i", "msgId", ValueKind::kText, Need::kRequired, "message id assigned by the producer (the unique key)"},
    {"t", "traceTopic", ValueKind::kTopic, Need::kOptional,
     "topic that clients write traces to (default: RMQ_SYS_TRACE_TOPIC)"},
    {"b", "beginTimestamp", ValueKind::kTime, Need::kOptional,
     "earliest store time of the traces, such as -10m or 2026-01-31T13:45 (default: 0)"},
    {"e", "endTimestamp", ValueKind::kTime, Need::kOptional,
     "latest store time of the traces, such as -10m or 2026-01-31T13:45 (default: no "
     "limit)"},
    {"c", "maxNum", ValueKind::kInt, Need::kOptional,
     "maximum number of trace messages per broker (default: 64)"}};

constexpr CommandSpec kTraceCommands[] = {
    {"queryMsgTraceById", "Messages", "Show the producer and consumers of a message from its trace", kTrace,
     "mqadmin queryMsgTraceById -i 7F0000010F5C3D71E5A07B6D0F2C0000", ServerRequirement::kNameServer,
     RunQueryMsgTraceById},
};

}  // namespace

std::span<const CommandSpec> TraceCommands() { return kTraceCommands; }

}  // namespace orbitmq::tools
