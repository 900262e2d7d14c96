// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "common/config/config.h"
#include "remoting/rpc/request_kind.h"

// Pure functions that accept any request, however malformed.
namespace orbitmq::net {

// What an administrative request changes, for the audit log. Neither member contains a secret.
struct ChangeDescription {
  std::string resource;  // "Topic:orders Group:billing", "User:alice" or "Cluster".
  std::string detail;
};

// Whether the request is audited even if it is allowed.
bool IsAudited(const RequestKind& kind, const proto::CommandView& request);

// The request's topics and groups, and its header fields without the signature.
ChangeDescription DescribeRequest(const RequestKind& kind, const proto::CommandView& request);
// The keys in a properties text, and the values of those that are in `known` and are reloadable.
ChangeDescription DescribeOptionChange(std::string_view properties, std::span<const OptionSpec> known);

}  // namespace orbitmq::net
