// SPDX-License-Identifier: Apache-2.0
#include "common/base/release.h"

#include "common/base/strings.h"

namespace orbitmq {

Status Release::CheckLevel(std::string_view holder, int32_t level) const {
  if (level >= level_min && level <= level_max) return {};
  return {
      StatusCode::kNotSupported,
      StrCat(holder, " has format level ", level, ", but OrbitMQ ", name,
             level > level_max
                 ? StrCat(" supports at most level ", level_max, "; install a newer release")
                 : StrCat(" needs at least level ", level_min, "; raise it with an older release first"))};
}

// Weak, so that the upgrade tests can link the same programs as a later release.
[[gnu::weak]] Release ThisRelease() { return {.name = ORBITMQ_RELEASE, .level_min = 1, .level_max = 3}; }

}  // namespace orbitmq
