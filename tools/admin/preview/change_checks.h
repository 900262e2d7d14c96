// SPDX-License-Identifier: Apache-2.0
// The checks that servers make when they get a change. A dry run sends none, so it makes them here, with the
// servers' own code. These functions pass outside a dry run, and where a server cannot be asked.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/message/message_properties.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

// The result of ParseAttributes.
using AttributeChanges = std::map<std::string, std::string>;

// These use the name, and the other settings of a topic. The attributes of the configuration are ignored.
Status PrecheckTopic(Cluster& cluster, const Endpoint& broker, const proto::TopicConfig& topic,
                     const AttributeChanges& changes);
Status PrecheckGroup(Cluster& cluster, const Endpoint& broker, const std::string& group,
                     const AttributeChanges& changes);

// For a deletion or a purge.
Status PrecheckRemoval(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& topic);

// For a change of the group's offsets.
Status PrecheckGroupExists(Cluster& cluster, const Endpoint& broker, const std::string& group);
Status PrecheckOffset(Cluster& cluster, const Endpoint& broker, const MessageQueue& queue, int64_t offset);

Status PrecheckBrokerOption(Cluster& cluster, const Endpoint& broker, const std::string& key,
                            const std::string& value);

// The delivery time in the properties of a message.
Status PrecheckDelay(Cluster& cluster, const Endpoint& broker, const PropertyMap& properties);

// For a method of net::AuthStub and its argument.
Status PrecheckAccess(Cluster& cluster, const std::vector<Endpoint>& brokers,
                      decltype(&net::AuthStub::CreateUser) method, const proto::UserInfo& user);
Status PrecheckAccess(Cluster& cluster, const std::vector<Endpoint>& brokers,
                      decltype(&net::AuthStub::CreateAcl) method, const proto::AclInfo& acl);
template <class Method, class Argument>
Status PrecheckAccess(Cluster&, const std::vector<Endpoint>&, Method, const Argument&) {
  return {};  // Servers accept the deletion of what does not exist.
}

}  // namespace orbitmq::tools
