// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "client/c/log_file.h"
#include "orbitmq/client_options.h"
#include "orbitmq/result.h"
#include "rocketmq/CCommon.h"

namespace orbitmq::client::c {

// The options that producers and consumers of librocketmq have in common. The headers document them.
struct ClientSettings {
  std::string group;
  std::string addresses;
  std::string domain;
  std::string instance_name;
  std::string name_space;  // If empty, the address may imply one.
  ClientCredentials credentials;
  size_t memory_bytes_max = ClientOptions().memory_bytes_max;
  bool trace = false;
  bool tls = false;
  std::string tls_file;
  bool log_requested = false;
  bool log_off = false;
  LogFileOptions log;
  ClientLogLevel log_level = ClientLogLevel::kInfo;

  Status SetTrace(CTraceModel model);
  Status SetLogDirectory(std::string_view directory);
  Status SetLogRotation(int count, long size);
  Status SetLogLevel(CLogLevel level);

  // Returns the SDK's options. Reads the TLS file and creates the log file.
  Result<ClientOptions> Resolve() const;
};

// Rejects a topic or group that the SDK would prefix with the namespace, but rocketmq-client-cpp would not:
// its NameSpaceUtil::hasNameSpace accepts the namespace anywhere in a name.
Status CheckUnambiguous(std::string_view name_space, const std::string& name);

}  // namespace orbitmq::client::c
