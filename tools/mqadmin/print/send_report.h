// SPDX-License-Identifier: Apache-2.0
// The options and output that the commands that send messages share.
#pragma once

#include <cstdint>
#include <string>

#include "tools/admin/actions/sending.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

// When a timer message is to be delivered. At most one member is set.
struct DeliveryTime {
  WallTime at{};
  Millis after{0};
};

inline constexpr CliOption kDeliverAtOption = {"", "deliver-at", ValueKind::kTime, Need::kOptional,
                                               "deliver at this time, and print the recall handle"};

inline constexpr CliOption kDeliverAfterOption = {
    "", "deliver-after", ValueKind::kText, Need::kOptional,
    "deliver after this delay (such as 500ms, 90s, 5m, 2h or 30d), and print the recall handle"};

// Parses --deliver-at and --deliver-after.
Result<DeliveryTime> ReadDeliveryTime(const Arguments& args);

// Reports the number of messages stored with a status other than SEND_OK: as a JSON member, and as a warning
// if it is not 0.
void ReportNotDurable(Session& session, int64_t count);

// Formats the result like Apache's SendResult.toString.
std::string SendResultText(const SentMessage& sent, const MessageQueue& queue);

}  // namespace orbitmq::tools
