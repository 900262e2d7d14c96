// SPDX-License-Identifier: Apache-2.0
#include "broker/config/broker_ports.h"

namespace orbitmq::broker {

Status CheckBrokerPorts(Network& network, Executor& io, const BrokerOptions& options) {
  struct RequiredPort {
    std::string_view option;
    const std::string& host;
    int32_t port;
  };
  // listenPort+1 needs to be free only if the broker must accept slaves.
  const bool needs_next = options.listen_port > 0 && ExpectsSlaves(options);
  const int32_t ha = options.ha_listen_port > 0 ? options.ha_listen_port
                     : needs_next               ? options.listen_port + 1
                                                : 0;
  const net::MetricsSettings& metrics = options.metrics;
  const bool exports_metrics = metrics.exporter == net::MetricsExporter::kProm;
  // The metrics port is bound first, so this conflict would otherwise be blamed on listenPort, after
  // recovery.
  if (exports_metrics && metrics.port != 0 && metrics.port == options.listen_port &&
      (metrics.host.empty() || metrics.host == options.bind_address)) {
    return {StatusCode::kAlreadyExists, "metricsPromExporterPort must differ from listenPort"};
  }
  for (const RequiredPort& required :
       {RequiredPort{"--set listenPort=N", options.bind_address, options.listen_port},
        RequiredPort{"--set haListenPort=N", options.bind_address, ha},
        RequiredPort{"--set grpcServerPort=N", options.bind_address,
                     options.grpc_server_port == kStandardGrpcPort ? 0 : options.grpc_server_port},
        RequiredPort{"--set metricsPromExporterPort=N",
                     metrics.host.empty() ? options.bind_address : metrics.host,
                     exports_metrics ? metrics.port : 0}}) {
    const Endpoint at{required.host, static_cast<uint16_t>(required.port)};
    if (Status ports_free = net::CheckPort(network, io, at, required.option); !ports_free.ok())
      return ports_free;
  }
  return {};
}

}  // namespace orbitmq::broker
