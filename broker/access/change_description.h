// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "remoting/access/change_description.h"

namespace orbitmq::broker {

// Describes an administrative request for the audit log. A pure function that accepts any request, however
// malformed.
net::ChangeDescription DescribeChange(const net::RequestKind& kind, const proto::CommandView& request);

}  // namespace orbitmq::broker
