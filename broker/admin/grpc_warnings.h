// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/env/log_throttle.h"
#include "remoting/protocol/headers/grpc_endpoint.h"

namespace orbitmq::broker {

// Problems of gRPC clients that `mqadmin doctor` and `why` report. The endpoints send their observations to a
// master of the topic, because each of them sees only some of the clients. An observation lasts 15 minutes.
//
// Threads: the admin executor.
class GrpcWarnings final {
 public:
  explicit GrpcWarnings(Env& env) : env_(env) {}

  // The names must be those of a valid topic and group.
  void Record(const proto::ReportGrpcUseRequestHeader& report);
  // Adds grpcSharedNames and grpcOversized@GROUP, if there is anything to report.
  void AddRuntimeInfo(std::map<std::string, std::string>& table) const;

 private:
  struct Observation {
    std::string text;
    MonoTime until{};
  };
  using Observations = std::map<std::string, Observation>;
  void RecordNamespace(const std::string& resource, const std::string& name);
  // Returns the text that it replaces, unless that had expired.
  std::optional<std::string> Put(Observations& observations, const std::string& key, std::string text);

  Env& env_;
  Observations namespaces_;    // The last one, by "topic NAME" or "group NAME".
  Observations shared_names_;  // By the same keys.
  Observations oversized_;     // By group.
  LogThrottle log_throttle_;
};

}  // namespace orbitmq::broker
