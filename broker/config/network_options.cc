// SPDX-License-Identifier: Apache-2.0
// The options for a broker's identity, addresses and ports.
#include "broker/config/option_rows.h"

namespace orbitmq::broker {
namespace {

using B = BrokerOptions;

}  // namespace

void AddNetworkOptions(BrokerRows& rows) {
  rows.insert(
      rows.end(),
      {TextOption<&B::broker_name>("brokerName", Reload::kNo,
                                   "Name of this broker's replica group. If empty, the host name is used."),
       TextOption<&B::broker_cluster_name>("brokerClusterName", Reload::kNo,
                                           "Name of the cluster that this broker belongs to."),
       IntOption<&B::broker_id>("brokerId", {-1}, Reload::kYes,
                                "ID of this broker within its replica group: 0 for the master, greater than "
                                "0 for a slave. Ignored in controller mode."),
       TextOption<&B::namesrv_addr>(
           "namesrvAddr", Reload::kYes,
           "NameServer addresses as host:port, separated by ';'. A host name stands "
           "for all of its addresses. If empty, $NAMESRV_ADDR is used if it is set."),
       TextOption<&B::broker_ip1>(
           "brokerIP1", Reload::kNo,
           "IP address or host name advertised to clients. If empty, bindAddress is used or, if that is "
           "0.0.0.0 or ::, the host's first non-loopback address. On a broker without replicas, a run-time "
           "change lasts until the next restart."),
       TextOption<&B::broker_ip2>(
           "brokerIP2", Reload::kNo,
           "IP address or host name advertised to slaves for replication. If empty, brokerIP1 is used."),
       TextOption<&B::bind_address>("bindAddress", Reload::kNo,
                                    "Local address to listen on. If empty: 0.0.0.0 with authentication, "
                                    "required client certificates or allowAnonymous, and otherwise loopback. "
                                    "With --standalone, loopback unless another option names a remote host."),
       IntOption<&B::listen_port>(
           "listenPort", {0, 65535}, Reload::kNo,
           "TCP port for client connections; 0 picks any free port. The broker also "
           "listens on listenPort-2 if that port is free. On a broker without replicas, a run-time change "
           "alters only the advertised port, until the next restart."),
       IntOption<&B::ha_listen_port>(
           "haListenPort", {0, 65535}, Reload::kNo,
           "TCP port for replication connections from slaves; 0 means listenPort+1."),
       IntOption<&B::grpc_server_port>("grpcServerPort", {0, 65535}, Reload::kNo,
                                       "TCP port for gRPC clients; 0 is off. The default with --standalone "
                                       "is 8081, which is skipped with a warning if it is in use."),
       IntOption<&B::advertised_port>("advertisedPort", {0, 65535}, Reload::kNo,
                                      "Port advertised with brokerIP1, for a port mapping or NAT; 0 means "
                                      "the port that the broker listens on."),
       IntOption<&B::ha_advertised_port>("haAdvertisedPort", {0, 65535}, Reload::kNo,
                                         "Port advertised with brokerIP2, for a port mapping or NAT; 0 means "
                                         "the port that the broker listens on for replication."),
       TextOption<&B::external_address>("externalAddress", Reload::kNo,
                                        "The host:port advertised to clients that query a NameServer's "
                                        "externalListenPort. If empty, they get the same address as others."),
       BoolOption<&B::ha_plain_text_enable>(
           "haPlainTextEnable", Reload::kNo,
           "Whether to allow plain-text replication when tls.server.mode=enforcing. Required to replicate "
           "with an Apache broker in that mode."),
       IntOption<&B::broker_permission>(
           "brokerPermission", {0, 7}, Reload::kYes,
           "Permission mask applied to every topic: 2 = write, 4 = read. Clearing a bit takes effect "
           "immediately: the broker updates the NameServers, and rejects pulls (read) or sends to ordered "
           "topics (write)."),
       ChoiceOption<&B::broker_role>(
           "brokerRole", kBrokerRoleNames, Reload::kYes,
           "Replication role of this broker. A SYNC_MASTER acknowledges a send "
           "only once inSyncReplicas replicas have the message. Apache's default is ASYNC_MASTER."),
       TextOption<&B::region_id>("regionId", Reload::kNo,
                                 "Region name, stored in the MSG_REGION property of every message."),
       BoolOption<&B::trace_on>(
           "traceOn", Reload::kYes,
           "Value of the TRACE_ON property that the broker adds to every message and send response.")});
}

}  // namespace orbitmq::broker
