// SPDX-License-Identifier: Apache-2.0
// Turns the program that it is linked into, into the next release.
#include "test/upgrade/next_release.h"

namespace orbitmq {

Release ThisRelease() { return sim::kNextRelease; }

}  // namespace orbitmq
