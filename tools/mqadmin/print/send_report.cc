// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/print/send_report.h"

#include "common/base/strings.h"
#include "tools/admin/text/durations.h"
#include "tools/admin/text/java_text.h"

namespace orbitmq::tools {

Result<DeliveryTime> ReadDeliveryTime(const Arguments& args) {
  if (!args.Has("deliver-after")) return DeliveryTime{.at = FromEpochMillis(args.Time("deliver-at", 0))};
  if (args.Has("deliver-at")) return UsageError("--deliver-at and --deliver-after are mutually exclusive");
  const auto after = ParseToolDuration(args.Text("deliver-after"));
  if (!after)
    return UsageError("--deliver-after must be an integer followed by ms, s, m, h or d, such as 90s");
  return DeliveryTime{.after = *after};
}

void ReportNotDurable(Session& session, int64_t count) {
  session.out().JsonField("notDurable", count);
  if (count == 0) return;
  session.Warn(StrCat(count,
                      " of the messages were stored, but not flushed or replicated in time; see "
                      "mqadmin haStatus"));
}

std::string SendResultText(const SentMessage& sent, const MessageQueue& queue) {
  const proto::SendMessageResponseHeader& header = sent.reply.header;
  return StrCat("SendResult [sendStatus=", SendStatusName(sent.reply.code), ", msgId=", sent.id,
                ", offsetMsgId=", header.msg_id,
                ", messageQueue=", QueueText({queue.topic, queue.broker_name, header.queue_id}),
                ", queueOffset=", header.queue_offset,
                ", recallHandle=", header.recall_handle.empty() ? "null" : header.recall_handle, "]");
}

}  // namespace orbitmq::tools
