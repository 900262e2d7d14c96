// SPDX-License-Identifier: Apache-2.0
#include "broker/message/message_identity.h"

#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"

namespace orbitmq::broker {

uint32_t ContentFingerprint(const MessageView& message) {
  const auto text = [&](std::string_view name) {
    return FindProperty(message.properties, name).value_or("");
  };
  return Crc32(message.body, Crc32(StrCat(text(property::kTags), "\002", text(property::kKeys), "\002")));
}

bool AreSameMessage(std::string_view id, const MessageView& a, const MessageView& b) {
  const auto same = [&](std::string_view name) {
    return FindProperty(a.properties, name) == FindProperty(b.properties, name);
  };
  if (!same(property::kInnerMultiDispatch)) return false;
  return !HasGeneratedFormat(id) || (a.body == b.body && same(property::kTags) && same(property::kKeys));
}

}  // namespace orbitmq::broker
