// SPDX-License-Identifier: Apache-2.0
// A TestBroker for programs under Wine, which cannot start the Linux broker themselves. It prints each
// request for wine_cases.py, and reads the answer from standard input.
#include <cstdio>
#include <iostream>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "orbitmq/testing.h"

namespace orbitmq {
namespace {

std::string AskRunner(const std::string& fields) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  std::cout << "\n@broker\t" << fields << std::endl;
  std::string answer;
  std::getline(std::cin, answer);
  return answer;
}

}  // namespace

class client::ServerProcess final {
 public:
  explicit ServerProcess(const std::string& fields) : address(AskRunner("start" + fields)) {}
  ServerProcess(const ServerProcess&) = delete;
  ~ServerProcess() { (void)Do("kill"); }

  Status Do(const std::string& action) const {
    const std::string answer = AskRunner(action + "\t" + address);
    return answer == address ? Status() : Status(StatusCode::kUnavailable, action + " failed");
  }

  const std::string address;
};

Result<TestBroker> TestBroker::Start(TestBrokerOptions options) {
  std::string fields;
  for (const TestTopic& topic : options.topics)
    fields += "\t@" + topic.name + "=" + std::to_string(topic.queues);
  for (const auto& [name, value] : options.settings) fields += "\t" + name + "=" + value;
  return TestBroker(std::make_unique<client::ServerProcess>(fields));
}

TestBroker::TestBroker(std::unique_ptr<client::ServerProcess> server) : server_(std::move(server)) {}
TestBroker::TestBroker(TestBroker&&) noexcept = default;
TestBroker::~TestBroker() = default;

const std::string& TestBroker::namesrv_addr() const { return server_->address; }
Status TestBroker::Kill() { return server_->Do("kill"); }
Status TestBroker::Restart() { return server_->Do("restart"); }
Status TestBroker::Freeze() { return server_->Do("freeze"); }
Status TestBroker::Thaw() { return server_->Do("thaw"); }

}  // namespace orbitmq
