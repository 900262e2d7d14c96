// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/driver.h"

#include <algorithm>
#include <sstream>

#include "client/runtime/client_credentials.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/base/terminal_text.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/cli/contexts.h"
#include "tools/mqadmin/commands/help.h"
#include "tools/mqadmin/commands/registry.h"
#include "tools/mqadmin/session/connection_choice.h"

namespace orbitmq::tools {
namespace {

constexpr int kJavaExitUsage = 1;
constexpr char kLocalNameServerHost[] = "127.0.0.1";
constexpr uint16_t kLocalNameServerPort = 9876;

// Such a server may belong to another cluster than the local NameServer does.
bool HasServerOption(const CommandSpec& command, const Arguments& arguments) {
  return std::ranges::any_of(command.options, [&arguments](const CliOption& option) {
    return (option.kind == ValueKind::kAddress || option.kind == ValueKind::kServers) &&
           arguments.Has(option.name);
  });
}

// An error identifies its server only by the address in its text.
bool NamesServer(std::string_view text, const Endpoint& server) {
  const std::string address = server.ToString();
  const size_t at = text.find(address);
  return at != std::string_view::npos &&
         text.find_first_of("0123456789", at + address.size()) != at + address.size();
}

// Returns a remedy to append to the error text, or an empty string. `tls` is true if the connections used
// TLS.
std::string Remedy(const Status& status, bool tls, const std::vector<Endpoint>& name_servers) {
  if (status.reason() == Reason::kPlaintextCredentials)
    return "; use --tls, or --allow-plaintext on a network that you trust";
  if (AdminConnection::Unreachable(status)) {
    if (std::string tls_remedy = TlsRemedy(status, tls); !tls_remedy.empty()) return tls_remedy;
    if (status.reason() == Reason::kNoController)
      return "; check that the controller is running and its address is correct (-a, controllerAddr)";
    const auto is_named = [&status](const Endpoint& server) { return NamesServer(status.text(), server); };
    if (std::ranges::none_of(name_servers, is_named)) {
      return "; check that the server is running and reachable at this address; a broker advertises its "
             "brokerIP1 and advertisedPort (see mqadmin doctor)";
    }
    return "; check that the server is running and its address is correct (-n, NAMESRV_ADDR, mqadmin context "
           "list)";
  }
  if (status.wire_code() == proto::ResponseCode::kTopicNotExist) {
    if (status.text().find(names::kDlqPrefix) != std::string_view::npos) {
      return "; the group has no dead letters yet (the first one creates the topic), or the group name is "
             "wrong";
    }
    if (status.text().find(names::kRetryPrefix) != std::string_view::npos) {
      return "; the group has no retries yet (its first member creates the topic), or the group name is "
             "wrong";
    }
    return "; see mqadmin topicList";
  }
  if (status.wire_code() == proto::ResponseCode::kRequestCodeNotSupported) {
    return "; the server does not support this request";
  }
  return "";
}

std::string DenialRemedy(bool signed_requests) {
  if (signed_requests)
    return "; check the credentials, and the user's rights (mqadmin explainAccess, mqadmin grant)";
  return StrCat(
      "; the server may require credentials: use --credentials FILE, a context with credentials, or ",
      client::kCredentialsVariables);
}

// Users expect the current context to apply, but an explicit address or another context replaces all of it.
std::string UnusedContextRemedy(FileSystem& files, const std::string& contexts_path) {
  const auto contexts = Contexts::Load(files, contexts_path);
  if (!contexts.ok() || contexts->TlsOf(contexts->current).empty()) return "";
  return StrCat(
      "; with -n or NAMESRV_ADDR, the current context's TLS settings apply only if you add --context ",
      ShellWord(contexts->current));
}

// A NameServer returns the same error for a topic whose brokers are all down as for a topic that never
// existed. Listing the lost brokers lets the user distinguish the two cases.
Status WithLostBrokers(const Status& status, AdminConnection& admin) {
  if (status.wire_code() != proto::ResponseCode::kTopicNotExist || admin.options().name_servers.empty())
    return status;
  const auto view = admin.FetchCluster();
  const std::vector<std::string> lost = view.ok() ? LostBrokers(*view) : std::vector<std::string>();
  if (lost.empty()) return status;
  return Status(status.code(),
                StrCat(status.text(), "; the topic may be on a broker that is down: ", Join(lost, ", ")))
      .WithWireCode(status.wire_code());
}

}  // namespace

int ExitCodeOf(const Status& status) {
  if (status.ok()) return kExitSuccess;
  if (IsUsageError(status)) return kExitUsage;
  if (AdminConnection::Unreachable(status)) return kExitUnreachable;
  if (status.code() == StatusCode::kPermissionDenied) return kExitDenied;
  return kExitFailed;
}

void Driver::Error(std::string_view text) {
  const bool red = deps_.process.errors_are_terminal && deps_.process.colours_allowed;
  deps_.errors << (red ? "\033[31mmqadmin:\033[0m " : "mqadmin: ") << TerminalSafe(text) << "\n";
}

int Driver::Run(std::span<const std::string> words) {
  const auto given = [words](std::string_view flag) {
    return std::find(words.begin(), words.end(), flag) != words.end();
  };
  json_ = given("--json");
  java_exit_ = given("--java-exit");
  const int code = Dispatch(words);
  deps_.out.flush();
  if (!deps_.out.fail()) return code;
  // A command that failed because of the write error has already reported it.
  if (code == kExitSuccess) Error(kOutputWriteError);
  return code == kExitSuccess ? kExitFailed : code;
}

int Driver::Dispatch(std::span<const std::string> words) {
  if (words.empty()) return Help(words);
  const std::string& first = words[0];
  if (first == "help" || first == "-h" || first == "--help") return Help(words.subspan(1));
  if (first == "__complete") return Complete(words.subspan(1));
  if (first == "version" || first == "-v" || first == "-version" || first == "--version") return Version();
  if (first.size() > 1 && first[0] == '-') {
    const auto ordered = MoveCommandToFront(words);
    if (!ordered.ok()) return ReportUsageError(nullptr, ordered.status().text());
    if (ordered->empty()) {
      return ReportUsageError(nullptr,
                              "missing command; usage: mqadmin COMMAND [OPTIONS] (see 'mqadmin help')");
    }
    return Dispatch(*ordered);
  }
  const CommandSpec* command = FindCommand(first);
  if (command == nullptr) return UnknownCommand(words);
  const auto arguments = Arguments::Parse(*command, words.subspan(1));
  if (!arguments.ok()) return ReportUsageError(command, arguments.status().text());
  if (arguments->Has("help")) return ShowHelp(*command);
  return RunCommand(*command, *arguments);
}

int Driver::Version() {
  if (json_) {
    deps_.out << Json::Object({{"version", ORBITMQ_VERSION}}).text() << "\n";
  } else {
    deps_.out << "mqadmin version " << ORBITMQ_VERSION << "\n";
  }
  return kExitSuccess;
}

// Hidden command that the shell completion scripts call.
int Driver::Complete(std::span<const std::string> words) {
  const auto candidates = Completions(words, [this](std::span<const std::string> command) {
    ProcessEnvironment process = deps_.process;
    process.output_is_terminal = false;
    std::ostringstream printed;
    std::ostringstream errors;
    Driver({deps_.env, std::move(process), printed, errors, deps_.input}).Run(command);
    return printed.str();
  });
  if (!candidates) return kExitFailed;
  deps_.out << *candidates;
  return kExitSuccess;
}

int Driver::Help(std::span<const std::string> words) {
  bool all = java_exit_;  // Scripts for Apache's tool may search the list.
  for (size_t i = 0; i < words.size(); ++i) {
    if (words[i] == "all" || words[i] == "--all") {
      all = true;
    } else if (!words[i].starts_with('-')) {
      const CommandSpec* command = FindCommand(words[i]);
      return command == nullptr ? UnknownCommand(words.subspan(i)) : ShowHelp(*command);
    }
  }
  deps_.out << (json_ ? HelpListJson().text() + "\n" : all ? HelpList() : EverydayHelp());
  return kExitSuccess;
}

int Driver::ShowHelp(const CommandSpec& command) {
  deps_.out << (json_ ? HelpPageJson(command).text() + "\n" : HelpPage(command));
  return kExitSuccess;
}

int Driver::UnknownCommand(std::span<const std::string> words) {
  const std::string text = StrCat("The sub command ", Printable(words.front()), " not exist.");
  const CommandSpec* nearest = IntendedCommand(words);
  if (java_exit_ && !json_) {
    deps_.out << text << "\n";
    return kExitSuccess;
  }
  const std::string advice = nearest == nullptr ? " Run 'mqadmin help' for a list of commands."
                                                : StrCat(" Did you mean ", nearest->name,
                                                         "? For example: ", SimplestExample(*nearest));
  const int code = ReportUsageError(nullptr, text + advice);
  return java_exit_ ? kExitSuccess : code;
}

int Driver::ReportUsageError(const CommandSpec* command, std::string_view text) {
  Error(command == nullptr ? std::string(text) : StrCat(command->name, ": ", text));
  ErrorObject(text);
  if (java_exit_ && !json_ && command != nullptr) deps_.out << HelpPage(*command);
  return java_exit_ ? kJavaExitUsage : kExitUsage;
}

void Driver::ErrorObject(std::string_view text) {
  if (json_) deps_.out << Json::Object({{"error", text}}).text() << "\n";
}

Result<AdminConnection::Options> Driver::ResolveConnection(const CommandSpec& command,
                                                           const Arguments& arguments) {
  if (command.needs == ServerRequirement::kNoServer) return AdminConnection::Options();
  auto options = ChooseConnection(deps_.env, deps_.process, arguments,
                                  [&](std::string_view text) { Error(StrCat(command.name, ": ", text)); });
  if (!options.ok() || !options->name_servers.empty()) return options;
  uses_local_name_server_ =
      command.needs == ServerRequirement::kNameServer || !HasServerOption(command, arguments);
  if (uses_local_name_server_) options->name_servers = {{kLocalNameServerHost, kLocalNameServerPort}};
  return options;
}

int Driver::RunCommand(const CommandSpec& command, const Arguments& arguments) {
  auto options = ResolveConnection(command, arguments);
  if (!options.ok()) return Reject(command, options.status());
  const int64_t timeout = arguments.Number("rpc-timeout", 5000);
  const int64_t watch = arguments.Number("watch", 0);
  if (timeout < 1) return Reject(command, UsageError("--rpc-timeout must be at least 1"));
  if (arguments.Has("watch") && watch < 1) {
    return Reject(command, UsageError("--watch must be at least 1 second"));
  }
  options->timeout = Millis(timeout);
  options->on_notice = [this, &command](std::string_view text) { Error(StrCat(command.name, ": ", text)); };
  name_servers_ = options->name_servers;
  tls_ = options->tls.enabled;
  signed_ = !options->credentials.access_key.empty();
  AdminConnection admin(deps_.env, *std::move(options));
  while (true) {
    const int code = RunOnce(command, arguments, admin);
    if (watch == 0 || code == kExitUsage) return code;
    if (!WaitUnlessInterrupted(deps_.process, admin, std::chrono::seconds(watch))) {
      // Terminate the line on which the terminal echoed ^C.
      if (deps_.process.errors_are_terminal) deps_.errors << "\n";
      return code;
    }
  }
}

int Driver::RunOnce(const CommandSpec& command, const Arguments& arguments, AdminConnection& admin) {
  Output out(deps_.out, arguments.Has("json") ? OutputForm::kJson : OutputForm::kText);
  if (deps_.process.output_is_terminal) {
    out.set_terminal();
    if (deps_.process.colours_allowed) out.set_bold_headings();
  }
  if (arguments.Has("watch") && deps_.process.output_is_terminal && !out.json()) {
    out.ClearScreen();
    out.set_columns(deps_.process.columns());
    out.Line(StrCat(HumanSeconds(deps_.env.clock().WallMillis()), "  mqadmin ", command.name, ", every ",
                    arguments.Text("watch"), " s"));
  }
  Session session({.env = deps_.env,
                   .process = deps_.process,
                   .command = command,
                   .arguments = arguments,
                   .out = out,
                   .errors = deps_.errors,
                   .input = deps_.input},
                  admin);
  Status status = session.RunCommand();
  if (status.ok()) {
    status = session.server_failure();
  } else if (status.text().find(session.server_failure().text()) == std::string_view::npos) {
    session.Warn(session.server_failure());
  }
  if (!status.ok()) {
    status = WithLostBrokers(status, admin);
    // The error names one of the addresses behind a NameServer's host name.
    if (AdminConnection::Unreachable(status)) name_servers_ = admin.name_servers();
    out.JsonField("error", WithRemedy(status));
  }
  out.Finish();
  if (!status.ok()) return Fail(command, status);
  return session.negative_result() ? kExitNegativeResult : kExitSuccess;
}

std::string Driver::WithRemedy(const Status& why) const {
  if (client::IsAccessDenial(why)) return StrCat(why.text(), DenialRemedy(signed_));
  if (uses_local_name_server_ && AdminConnection::Unreachable(why) &&
      NamesServer(why.text(), name_servers_.front()))
    return StrCat(why.text(), "; ", kNoNameServer);
  const bool may_need_tls = !tls_ && why.reason() == Reason::kClosedByPeer;
  return StrCat(why.text(), Remedy(why, tls_, name_servers_),
                may_need_tls ? UnusedContextRemedy(deps_.env.files(), deps_.process.contexts_path) : "");
}

int Driver::Reject(const CommandSpec& command, const Status& why) {
  ErrorObject(WithRemedy(why));
  return Fail(command, why);
}

int Driver::Fail(const CommandSpec& command, const Status& why) {
  Error(StrCat(command.name, ": ", WithRemedy(why)));
  const int code = ExitCodeOf(why);
  if (!java_exit_) return code;
  return code == kExitUsage ? kJavaExitUsage : kExitSuccess;
}

}  // namespace orbitmq::tools
