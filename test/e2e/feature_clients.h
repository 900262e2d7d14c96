// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

namespace orbitmq::e2e {

struct FeatureClientOptions {
  std::string namesrv_addr;
  std::string journal_path;
  std::string log_path;  // Receives the SDK's log.
  int64_t slowdown = 1;  // Multiplies the producers' pauses between sends.
};

// Runs every kind of producer and consumer at a low rate and records each operation in a journal.
// feature_checker.py defines the journal's format and checks it. The topics must exist.
//
// Prints "started" once all clients run. The first line on standard input stops the producers, which prints
// "stopped"; the end of the input stops the consumers. Returns the exit code for the process.
int RunFeatureClients(const FeatureClientOptions& options);

}  // namespace orbitmq::e2e
