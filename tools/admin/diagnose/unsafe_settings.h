// SPDX-License-Identifier: Apache-2.0
// The written settings that can lose or expose a message. Every default is safe, so the remedy for each is to
// delete its line. This file does no I/O.
#pragma once

#include <map>
#include <string>

#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// The broker's settings that are not there by default. Empty for Apache's brokers, which do not say.
std::map<std::string, std::string> WrittenSettings(const BrokerSnapshot& broker);

// Returns one finding at `where` for each unsafe entry of `written`, such as the lines of a broker.conf.
FindingList UnsafeSettings(const std::map<std::string, std::string>& written, const std::string& where);

// Applies UnsafeSettings to every server.
void ExamineUnsafeSettings(const ClusterSnapshot& snapshot, FindingList& findings);

}  // namespace orbitmq::tools
