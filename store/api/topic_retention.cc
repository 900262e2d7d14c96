// SPDX-License-Identifier: Apache-2.0
#include "store/api/topic_retention.h"

#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::store {

std::string Describe(const UnreadHold::Holder& holder) {
  if (IsDlqTopic(holder.topic)) return StrCat("the dead letters of group ", holder.group);
  return StrCat("the messages of topic ", holder.topic, " that group ", holder.group, " has not read");
}

}  // namespace orbitmq::store
