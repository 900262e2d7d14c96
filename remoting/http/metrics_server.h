// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/config/config.h"
#include "remoting/http/http_server.h"

namespace orbitmq::net {

// The values of Apache's metricsExporterType, in the same order as in the option table.
enum class MetricsExporter : uint8_t { kDisable, kOtlpGrpc, kProm, kLog };

// How a server exposes its metrics. The option names are those of Apache's broker; OrbitMQ's NameServer
// accepts them too.
struct MetricsSettings {
  MetricsExporter exporter = MetricsExporter::kDisable;
  std::string host;  // If empty, the server's listen address is used.
  int32_t port = 5557;
  int32_t series_max = 2000;

  // Empty unless the endpoint is on and has an address of its own.
  std::string_view own_host() const { return exporter == MetricsExporter::kProm ? host : std::string_view(); }

  // The default settings with a different port.
  static MetricsSettings OnPort(int32_t port) {
    MetricsSettings settings;
    settings.port = port;
    return settings;
  }
};

const OptionTable<MetricsSettings>& MetricsOptionTable();

// Serves the output of `render` (Prometheus text format, common/metrics/exposition.h) and the process metrics
// at /metrics, and the health probes at /healthz and /readyz. `render` returns nullopt while the server is
// starting. Returns null if the exporter is disabled or unsupported; the latter is logged. Fails with
// kAlreadyExists, naming the option and the port, if the port is in use. Threads: same as HttpServer.
struct MetricsRuntime {
  std::string host;  // The server's listen address.
  Executor* io = nullptr;
  Executor* worker = nullptr;
  std::optional<AddressList> clients{};  // Who may read /metrics; nullopt admits every address.
  // Returns why the server is not ready, or an empty string if it is. Called on `io`. Anyone can read the
  // reason, so it must be a string literal. If null, the server is always ready.
  std::function<std::string_view()> why_not_ready{};
};
Result<std::unique_ptr<HttpServer>> StartMetricsServer(Env& env, const MetricsSettings& settings,
                                                       const MetricsRuntime& runtime,
                                                       UniqueFunction<std::optional<std::string>()> render);

}  // namespace orbitmq::net
