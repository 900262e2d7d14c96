// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "namesrv/route_snapshot.h"
#include "remoting/access/cluster_access.h"

namespace orbitmq::namesrv {

// The clusters that a request to a NameServer reads or changes. Users cannot send a code that is not listed.
net::RequestTarget TargetOf(const RouteSnapshot& routes, const proto::CommandView& request);

}  // namespace orbitmq::namesrv
