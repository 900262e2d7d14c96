// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "orbitmq/requirements.h"
#include "orbitmq/time.h"

namespace orbitmq {

// User-defined names and values that travel with a message. Neither may be empty or contain the bytes 0x01
// and 0x02; the producer refuses names that the protocol uses itself (KEYS, TAGS, DELAY, ...). All properties
// of a message together may take 32,767 bytes.
using Properties = std::map<std::string, std::string, std::less<>>;

// A message to send. The producer checks it: if a field is wrong, the send fails with kInvalidArgument, and
// the text names the field and the allowed range.
struct Message {
  // 1..127 characters of [A-Za-z0-9_%|-]. Topics that only brokers write to, such as SCHEDULE_TOPIC_XXXX, are
  // refused.
  std::string topic;
  // Any bytes: 1 byte .. ProducerOptions::message_bytes_max (default 4 MiB).
  std::string body;
  // At most one tag, by which consumers can choose messages. Empty = none. A tag with "||" inside or blanks
  // at the ends is refused, because no subscription can name it.
  std::string tag;
  // Words by which the message can be found later (`mqadmin queryMsgByKey`); no spaces inside a key.
  std::vector<std::string> keys;
  Properties properties;
  // A number that only the application interprets; the consumer gets it unchanged.
  int32_t flag = 0;
  // 0 = deliver at once; 1..18 = deliver after this entry of the broker's delay table ("1s 5s 10s 30s 1m 2m
  // ... 2h").
  int32_t delay_level = 0;
  // Deliver at this time by the broker's clock, never earlier. A time that is past, such as this default,
  // means at once. At most one of delay_level, deliver_at and deliver_after may be set, and none in a batch
  // or a transaction. Brokers have a limit of their own (timerMaxDelaySec; ours 40 days, Apache's 3)
  // and refuse later times. They need RocketMQ 5; older ones ignore the time and deliver at once.
  WallTime deliver_at{};
  // Deliver when this time has passed since the broker got the message; 0 = at once. Clocks need not agree.
  // Otherwise like deliver_at; at most 100 years.
  Millis deliver_after{0};
  // False = the broker may answer before a synchronous flush or replication has ended.
  bool wait_store_ok = true;

  friend bool operator==(const Message&, const Message&) = default;
};

}  // namespace orbitmq
