// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <iosfwd>
#include <span>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

inline constexpr int kExitSuccess = 0;
inline constexpr int kExitFailed = 1;
inline constexpr int kExitUsage = 2;
inline constexpr int kExitUnreachable = 3;
inline constexpr int kExitDenied = 4;
inline constexpr int kExitNegativeResult = 5;

// Runs one mqadmin invocation. Each error is written as one line to `errors`, never to `out`.
class Driver final {
 public:
  struct Dependencies {
    Env& env;
    ProcessEnvironment process;
    std::ostream& out;
    std::ostream& errors;
    std::istream& input;
  };
  explicit Driver(Dependencies deps) : deps_(std::move(deps)) {}

  // `words` is the command line without the executable name. Returns the exit code.
  int Run(std::span<const std::string> words);

 private:
  // Parses and executes the command line. Run then checks that the output was written.
  int Dispatch(std::span<const std::string> words);
  int Version();
  int Complete(std::span<const std::string> words);
  int Help(std::span<const std::string> words);
  int ShowHelp(const CommandSpec& command);
  // `words` begins with the unknown name.
  int UnknownCommand(std::span<const std::string> words);
  int ReportUsageError(const CommandSpec* command, std::string_view text);
  int RunCommand(const CommandSpec& command, const Arguments& arguments);
  int RunOnce(const CommandSpec& command, const Arguments& arguments, AdminConnection& admin);
  // Resolves the NameServer addresses, the credentials and the TLS settings.
  Result<AdminConnection::Options> ResolveConnection(const CommandSpec& command, const Arguments& arguments);
  int Fail(const CommandSpec& command, const Status& why);
  // Like Fail, for errors that occur before the command has printed anything.
  int Reject(const CommandSpec& command, const Status& why);
  // Returns the error text followed by a suggested remedy.
  std::string WithRemedy(const Status& why) const;
  void ErrorObject(std::string_view text);
  void Error(std::string_view text);

  Dependencies deps_;
  bool json_ = false;       // True if --json occurs anywhere in the command line.
  bool java_exit_ = false;  // True if --java-exit occurs anywhere in the command line.
  bool tls_ = false;        // Whether this run's connections use TLS.
  bool signed_ = false;     // Whether this run's requests are signed.
  std::vector<Endpoint> name_servers_;
  bool uses_local_name_server_ = false;  // The user has named no NameServer.
};

// Maps the final status of a command to the exit code.
int ExitCodeOf(const Status& status);

}  // namespace orbitmq::tools
