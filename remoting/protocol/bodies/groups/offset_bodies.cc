// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/groups/offset_bodies.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

template std::string EncodeBody(const ConsumerOffsetSerializeWrapper& body, JsonStyle style);

template <>
Result<ConsumerOffsetSerializeWrapper> DecodeBody(std::string_view json) {
  return body_detail::DecodeByEntry<ConsumerOffsetSerializeWrapper>(json);
}

ORBITMQ_BODY_CODEC(DelayOffsetSerializeWrapper)
ORBITMQ_BODY_CODEC(TimerMetricsSerializeWrapper)
ORBITMQ_BODY_CODEC(OffsetFileBody)
ORBITMQ_BODY_CODEC(ResetOffsetBody)
ORBITMQ_BODY_CODEC(ResetOffsetBodyForC)
ORBITMQ_BODY_CODEC(GetConsumerStatusBody)
ORBITMQ_BODY_CODEC(QueryCorrectionOffsetBody)

}  // namespace orbitmq::proto
