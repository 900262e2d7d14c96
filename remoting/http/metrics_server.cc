// SPDX-License-Identifier: Apache-2.0
#include "remoting/http/metrics_server.h"

#include <utility>

#include "common/base/strings.h"
#include "remoting/http/process_metrics.h"

namespace orbitmq::net {
namespace {

constexpr std::string_view kExporters[] = {"DISABLE", "OTLP_GRPC", "PROM", "LOG"};

// Liveness checks only that the I/O thread responds. A restart cures a hang, but not a full disk or a missing
// peer.
std::optional<HttpResponse> AnswerProbe(std::string_view path,
                                        const std::function<std::string_view()>& why_not_ready) {
  if (path != "/healthz" && path != "/readyz") return std::nullopt;
  const std::string_view reason = path == "/readyz" && why_not_ready ? why_not_ready() : std::string_view();
  if (reason.empty()) return HttpResponse{.body = "ok\n"};
  return HttpResponse{.status = 503, .body = StrCat(reason, "\n")};
}

}  // namespace

const OptionTable<MetricsSettings>& MetricsOptionTable() {
  using S = MetricsSettings;
  static const OptionTable<S> table({
      ChoiceOption<&S::exporter>(
          "metricsExporterType", kExporters, Reload::kNo,
          "How metrics are exported. PROM serves them over HTTP at /metrics on metricsPromExporterPort. "
          "OTLP_GRPC and LOG are accepted but export nothing."),
      TextOption<&S::host>("metricsPromExporterHost", Reload::kNo,
                           "Address on which the metrics endpoint listens. If empty, bindAddress is used."),
      IntOption<&S::port>("metricsPromExporterPort", {0, 65535}, Reload::kNo,
                          "Port of the metrics endpoint. The default is 5558 for a NameServer and 5559 for a "
                          "standalone controller. 0 picks a free port and logs it."),
      IntOption<&S::series_max>("metricsOtelCardinalityLimit", {1, 10'000'000}, Reload::kNo,
                                "Maximum number of time series per broker metric. The smallest are "
                                "aggregated into one series with the label otel_metric_overflow."),
  });
  return table;
}

Result<std::unique_ptr<HttpServer>> StartMetricsServer(Env& env, const MetricsSettings& settings,
                                                       const MetricsRuntime& runtime,
                                                       UniqueFunction<std::optional<std::string>()> render) {
  if (settings.exporter == MetricsExporter::kDisable) return std::unique_ptr<HttpServer>();
  if (settings.exporter != MetricsExporter::kProm) {
    env.log().Warn("unsupported metricsExporterType; no metrics are exported, use PROM",
                   {{"metricsExporterType", kExporters[static_cast<size_t>(settings.exporter)]}});
    return std::unique_ptr<HttpServer>();
  }
  const std::string& host = settings.host.empty() ? runtime.host : settings.host;
  auto server = HttpServer::Start(
      env,
      {.listen = {host, static_cast<uint16_t>(settings.port)},
       .io = runtime.io,
       .worker = runtime.worker,
       .clients = runtime.clients,
       .probe = [why = runtime.why_not_ready](std::string_view path) { return AnswerProbe(path, why); }},
      [&env, render = std::move(render)](std::string_view path) mutable -> HttpResponse {
        if (path != "/metrics") return {.status = 404, .body = "Metrics are at /metrics.\n"};
        std::optional<std::string> page = render();
        if (!page) return {.status = 503, .body = "The server is starting.\n"};
        *page += ProcessMetrics(env.files());
        return {.content_type = "text/plain; version=0.0.4; charset=utf-8", .body = *std::move(page)};
      });
  if (!server.ok()) return server.status().Annotate("metricsPromExporterPort");
  env.log().Info("serving metrics", {{"url", "http://" + (*server)->local().ToString() + "/metrics"}});
  return server;
}

}  // namespace orbitmq::net
