// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/admin/broker_metrics.h"
#include "broker/failover/readiness.h"
#include "remoting/http/http_server.h"

namespace orbitmq::broker {

// The metrics endpoint and what it serves. The pointers are null unless the endpoint is configured.
struct Monitoring {
  std::string_view WhyNotReady() {
    return started.load() ? readiness->WhyNotReady() : "recovering the store";
  }
  std::optional<std::string> Scrape() {
    return started.load() ? std::optional(metrics->Scrape()) : std::nullopt;
  }

  std::unique_ptr<BrokerMetrics> metrics;
  std::unique_ptr<Readiness> readiness;
  std::atomic<bool> started{false};  // The server starts before the two members above exist.
  std::unique_ptr<net::HttpServer> server;
};

}  // namespace orbitmq::broker
