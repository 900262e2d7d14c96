// SPDX-License-Identifier: Apache-2.0
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <utility>

#include <dlfcn.h>

#include "client/testing/server_process.h"
#include "orbitmq/admin_client.h"
#include "orbitmq/testing.h"
#include "remoting/protocol/codes.h"

namespace orbitmq {
namespace {

using client::ServerProcess;

constexpr char kProgram[] = "mqbroker";
constexpr size_t kTopicLengthMax = 127;
constexpr int32_t kQueuesMax = 4096;

bool IsExecutable(const std::filesystem::path& path) {
  std::error_code error;
  return std::filesystem::is_regular_file(path, error) && access(path.c_str(), X_OK) == 0;
}

// Finds <prefix>/bin/mqbroker. This library is in <prefix>/lib or <prefix>/lib/<architecture>.
std::string FindNearLibrary() {
  Dl_info library;
  if (dladdr(reinterpret_cast<const void*>(&FindNearLibrary), &library) == 0) return {};
  std::error_code error;
  std::filesystem::path directory = std::filesystem::canonical(library.dli_fname, error).parent_path();
  for (int up = 0; up < 2 && !error; ++up) {
    directory = directory.parent_path();
    if (IsExecutable(directory / "bin" / kProgram)) return (directory / "bin" / kProgram).string();
  }
  return {};
}

std::string FindInPath() {
  const char* const variable = std::getenv("PATH");
  std::string_view rest = variable == nullptr ? "" : variable;
  while (!rest.empty()) {
    const size_t length = std::min(rest.find(':'), rest.size());
    const std::filesystem::path path = std::filesystem::path(rest.substr(0, length)) / kProgram;
    if (length > 0 && IsExecutable(path)) return path.string();
    rest.remove_prefix(std::min(length + 1, rest.size()));
  }
  return {};
}

Result<std::string> FindProgram(const std::string& chosen) {
  if (!chosen.empty()) {
    if (IsExecutable(chosen)) return chosen;
    return Status(StatusCode::kNotFound, "TestBrokerOptions::program: executable not found: " + chosen);
  }
  if (const char* const directory = std::getenv("ORBITMQ_BIN"); directory != nullptr && *directory != '\0') {
    const std::filesystem::path path = std::filesystem::path(directory) / kProgram;
    if (IsExecutable(path)) return path.string();
    return Status(StatusCode::kNotFound, "executable not found: " + path.string() +
                                             "; set ORBITMQ_BIN to the directory that contains mqbroker");
  }
  if (std::string found = FindNearLibrary(); !found.empty()) return found;
  if (std::string found = FindInPath(); !found.empty()) return found;
  return Status(
      StatusCode::kNotFound,
      "cannot find mqbroker in the bin directory next to liborbitmq_testing or in PATH; install the OrbitMQ "
      "server (Debian package orbitmq-server), or set ORBITMQ_BIN to the directory that contains mqbroker");
}

Status CheckTopics(const std::vector<TestTopic>& topics) {
  for (const TestTopic& topic : topics) {
    const bool named =
        !topic.name.empty() && topic.name.size() <= kTopicLengthMax &&
        std::ranges::all_of(topic.name, [](unsigned char c) {
          return std::isalnum(c) || std::string_view("_%|-").find(char(c)) != std::string::npos;
        });
    if (!named) {
      return Status(StatusCode::kInvalidArgument, "TestBrokerOptions::topics: '" + topic.name +
                                                      "' must be 1..127 characters of [A-Za-z0-9_%|-]");
    }
    if (topic.queues < 1 || topic.queues > kQueuesMax) {
      return Status(StatusCode::kInvalidArgument, "TestBrokerOptions::topics: " + topic.name + " has " +
                                                      std::to_string(topic.queues) +
                                                      " queues; it must have 1..4096");
    }
  }
  return {};
}

// Builds the broker's topic table (docs/internals/store-format/config-files.md). The broker adds its system
// topics itself.
std::string TopicTable(const std::vector<TestTopic>& topics) {
  std::string table;
  for (const TestTopic& topic : topics) {
    const std::string queues = std::to_string(topic.queues);
    table += (table.empty() ? "\"" : ",\"") + topic.name + R"(":{"topicName":")" + topic.name +
             R"(","perm":6,"readQueueNums":)" + queues + R"(,"writeQueueNums":)" + queues + "}";
  }
  return "{\"topicConfigTable\":{" + table + "}}\n";
}

// Adds defaults that speed up startup and tolerate a nearly full disk. The test's own settings take
// precedence.
Result<std::string> Configuration(std::map<std::string, std::string> settings) {
  for (const char* const own : {"listenPort", "storePathRootDir"}) {
    if (settings.contains(own)) {
      return Status(StatusCode::kInvalidArgument,
                    std::string("TestBrokerOptions::settings: ") + own +
                        " is chosen by TestBroker so that several brokers can run concurrently");
    }
  }
  settings.emplace("brokerName", "test-broker");
  settings.emplace("grpcServerPort", "0");
  settings.emplace("mappedFileSizeCommitLog", "67108864");
  settings.emplace("diskSpaceWarningLevelRatio", "100");
  settings.emplace("clockJumpDelay", "86400000");  // So that AdvanceClock expires no messages.
  std::string text;
  for (const auto& [name, value] : settings) {
    if ((name + value).find('\n') != std::string::npos) {
      return Status(StatusCode::kInvalidArgument,
                    "TestBrokerOptions::settings: " + name + " contains a line break");
    }
    text += name + "=" + value + "\n";
  }
  return text;
}

Status WriteFile(const std::string& path, const std::string& text) {
  std::ofstream file(path);
  file << text << std::flush;
  return file ? Status::Ok() : Status(StatusCode::kIoError, "cannot write " + path);
}

Status Prepare(const ServerProcess& server, const TestBrokerOptions& options) {
  const auto configuration = Configuration(options.settings);
  if (!configuration.ok()) return configuration.status();
  if (Status written = WriteFile(server.directory() + "/broker.conf", *configuration); !written.ok()) {
    return written;
  }
  if (options.topics.empty()) return {};
  const std::string directory = server.directory() + "/data/config";
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  return WriteFile(directory + "/topics.json", TopicTable(options.topics));
}

// Returns an error if the object was moved from or inherited through fork().
Status CheckUsable(const std::unique_ptr<ServerProcess>& server) {
  if (server != nullptr && server->owned_by_this_process()) return {};
  return Status(StatusCode::kFailedPrecondition,
                server != nullptr ? "the broker was started before fork() and belongs to the parent process"
                                  : "this object was moved from and can no longer be used");
}

// Returns the response that a producer reports as `code`.
std::optional<int32_t> ResponseCodeOf(StatusCode code) {
  using proto::ResponseCode;
  constexpr std::pair<StatusCode, int32_t> kResponses[] = {
      {StatusCode::kBusy, ResponseCode::kSystemBusy},
      {StatusCode::kUnavailable, ResponseCode::kServiceNotAvailable},
      {StatusCode::kInternal, ResponseCode::kSystemError},
      {StatusCode::kNotFound, ResponseCode::kTopicNotExist},
      {StatusCode::kPermissionDenied, ResponseCode::kNoPermission},
      {StatusCode::kInvalidArgument, ResponseCode::kMessageIllegal}};
  for (const auto& [status, response] : kResponses) {
    if (status == code) return response;
  }
  return std::nullopt;
}

}  // namespace

Result<TestBroker> TestBroker::Start(TestBrokerOptions options) {
  if (Status checked = CheckTopics(options.topics); !checked.ok()) return checked;
  if (options.start_timeout < Millis(1) || options.start_timeout > std::chrono::hours(24)) {
    return Status(StatusCode::kInvalidArgument, "TestBrokerOptions::start_timeout must be 1 ms .. 1 day");
  }
  auto program = FindProgram(options.program);
  if (!program.ok()) return program.status();
  auto server = std::make_unique<ServerProcess>(*program, options);
  if (Status created = server->CreateDirectory(); !created.ok()) return created;
  if (Status prepared = Prepare(*server, options); !prepared.ok()) return prepared;
  if (Status started = server->Start(); !started.ok()) return started;
  return TestBroker(std::move(server));
}

TestBroker::TestBroker(std::unique_ptr<ServerProcess> server) : server_(std::move(server)) {}
TestBroker::TestBroker(TestBroker&&) noexcept = default;

TestBroker& TestBroker::operator=(TestBroker&& other) noexcept {
  if (this == &other) return *this;
  const TestBroker ended(std::move(*this));
  server_ = std::move(other.server_);
  return *this;
}

TestBroker::~TestBroker() {
  // A forked child must not stop the server, and it lacks the thread that the destructor would join.
  if (server_ != nullptr && !server_->owned_by_this_process()) (void)server_.release();
}

const std::string& TestBroker::namesrv_addr() const {
  static const std::string none;
  return server_ != nullptr ? server_->namesrv_addr() : none;
}
const std::string& TestBroker::console_url() const {
  static const std::string none;
  return server_ != nullptr ? server_->console_url() : none;
}

Status TestBroker::SetUpLiteTopics(const std::string& parent, const std::string& group) {
  if (Status usable = CheckUsable(server_); !usable.ok()) return usable;
  AdminClientOptions options;
  options.client.namesrv_addr = namesrv_addr();
  auto admin = AdminClient::Start(std::move(options));
  if (!admin.ok()) return admin.status();
  const TopicOptions topic{.queues = TestTopic().queues, .attributes = {{"message.type", "LITE"}}};
  if (Status created = admin->CreateTopic(parent, topic); !created.ok()) return created;
  return admin->CreateGroup(group, {.attributes = {{"lite.bind.topic", parent}}});
}

Status TestBroker::Stop() {
  const Status usable = CheckUsable(server_);
  return usable.ok() ? server_->Stop() : usable;
}
Status TestBroker::Kill() {
  const Status usable = CheckUsable(server_);
  return usable.ok() ? server_->Kill() : usable;
}
Status TestBroker::Restart() {
  const Status usable = CheckUsable(server_);
  return usable.ok() ? server_->Start() : usable;
}
Status TestBroker::Freeze() {
  const Status usable = CheckUsable(server_);
  return usable.ok() ? server_->Signal(SIGSTOP) : usable;
}
Status TestBroker::Thaw() {
  const Status usable = CheckUsable(server_);
  return usable.ok() ? server_->Signal(SIGCONT) : usable;
}

Status TestBroker::AdvanceClock(Millis span) {
  const Status usable = CheckUsable(server_);
  return usable.ok() ? server_->AdvanceClock(span).Annotate("TestBroker::AdvanceClock") : usable;
}

WallTime TestBroker::Now() const {
  return Timestamp(std::chrono::system_clock::now()) +
         (server_ != nullptr ? server_->clock_lead() : Millis(0));
}

Status TestBroker::FailNextSends(int32_t count, StatusCode code) {
  if (Status usable = CheckUsable(server_); !usable.ok()) return usable;
  const std::optional<int32_t> response = ResponseCodeOf(code);
  Status status;
  if (count < 0) {
    status = {StatusCode::kInvalidArgument, "count is " + std::to_string(count) + "; it must be 0 or more"};
  } else if (!response) {
    status = {
        StatusCode::kInvalidArgument,
        "a broker cannot respond with " + std::string(StatusCodeName(code)) +
            "; use kBusy, kUnavailable, kInternal, kNotFound, kPermissionDenied or kInvalidArgument, or "
            "call Freeze to cause a timeout"};
  } else {
    status = server_->Command("fail " + std::to_string(count) + " " + std::to_string(*response));
  }
  return status.Annotate("TestBroker::FailNextSends");
}

std::string TestBroker::output() const { return server_ != nullptr ? server_->output() : std::string(); }

}  // namespace orbitmq
