// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "remoting/rpc/request_kind.h"

namespace orbitmq::broker {

// What an administrative request changes, for the audit log. Neither member contains a secret.
struct ChangeDescription {
  std::string resource;  // "Topic:orders Group:billing", "User:alice" or "Cluster".
  std::string detail;
};

// A pure function that accepts any request, however malformed.
ChangeDescription DescribeChange(const net::RequestKind& kind, const proto::CommandView& request);

}  // namespace orbitmq::broker
