// SPDX-License-Identifier: Apache-2.0
#pragma once

namespace orbitmq::client {

// Producers that this thread starts within the scope follow the rules of rocketmq-client-cpp: they use
// EncodingRules::lenient and SenderSettings::fail_without_topic. This is how librocketmq selects them without
// an option in the public API.
class ApacheRulesScope final {
 public:
  ApacheRulesScope() { active_ = true; }
  ~ApacheRulesScope() { active_ = false; }
  ApacheRulesScope(const ApacheRulesScope&) = delete;
  ApacheRulesScope& operator=(const ApacheRulesScope&) = delete;

  static bool Active() { return active_; }

 private:
  static inline thread_local bool active_ = false;
};

}  // namespace orbitmq::client
