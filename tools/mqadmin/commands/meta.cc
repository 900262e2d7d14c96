// SPDX-License-Identifier: Apache-2.0
// Commands for mqadmin itself: contexts, shell completion and man pages.
#include "common/base/strings.h"
#include "tools/mqadmin/cli/contexts.h"
#include "tools/mqadmin/cli/credentials_file.h"
#include "tools/mqadmin/commands/help.h"
#include "tools/mqadmin/commands/registry.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kContextFormat[] = "%-9s %-24s %-40s %-32s %s%n";
constexpr TableFormat kContexts = {"contexts", kContextFormat, kContextFormat,
                                   "#Current|#Name|#NameServers=nameServers|#Credentials|#TLS",
                                   "CURRENT|NAME|NAMESERVERS|CREDENTIALS|TLS"};

Status ListContexts(Session& session, const Contexts& contexts) {
  session.out().TableHeader(kContexts);
  for (const auto& [name, servers] : contexts.name_servers) {
    const bool current = name == contexts.current;
    const std::string tls = TlsSettingsText(contexts.TlsOf(name));
    const std::string credentials = contexts.CredentialsOf(name);
    session.out().Row(kContexts, {Cell(current ? "*" : "", current), name, servers,
                                  credentials.empty() ? Cell::Null() : Cell(credentials),
                                  tls.empty() ? Cell::Null() : Cell(tls)});
  }
  return {};
}

// Checks that the settings are complete and that their files can be used.
Status CheckTls(const TlsSettings& settings) {
  const auto chosen = ChooseTls({.options = settings});
  return chosen.ok() ? client::NewClientTls(*chosen).status() : chosen.status();
}

// A context must work from any directory, and its line must not be cut short by a comment.
Result<std::string> ContextPath(Session& session, std::string_view option) {
  std::string path = session.args().Text(option);
  if (path.empty()) return UsageError(StrCat("--", option, " requires a file name"));
  const std::string& directory = session.process().working_directory;
  if (!path.starts_with('/') && !directory.empty()) path = StrCat(directory, "/", path);
  if (!path.starts_with('/') || path.find_first_of("#\n") != std::string::npos)
    return UsageError(StrCat("--", option, " of a context must be an absolute path without '#'"));
  return path;
}

// Replaces the whole context, so that old credentials are never sent to a new address by accident.
Result<std::string> SetContext(Session& session, Contexts& contexts) {
  const std::string& name = session.args().words()[1];
  const std::string addresses = WithNameServerPorts(session.args().words()[2]);
  if (Status valid = CheckContextName(name); !valid.ok()) return valid;
  if (const auto servers = ParseEndpoints(addresses); !servers.ok()) return servers.status();
  TlsSettings tls = TlsSettingsOf(session.args());
  for (const char* option : {"tls-ca", "tls-cert", "tls-key"}) {
    if (!tls.contains(option)) continue;
    auto path = ContextPath(session, option);
    if (!path.ok()) return path.status();
    tls[option] = *std::move(path);
  }
  if (Status usable = CheckTls(tls); !usable.ok()) return usable;
  std::vector<std::string> removed;
  if (session.args().Has("credentials")) {
    const auto path = ContextPath(session, "credentials");
    if (!path.ok()) return path.status();
    if (const auto read = ReadCredentialsFile(session.env().files(), *path); !read.ok()) return read.status();
    contexts.credentials[name] = *path;
  } else if (contexts.credentials.contains(name)) {
    removed.push_back(StrCat("credentials=", contexts.CredentialsOf(name)));
    contexts.credentials.erase(name);
  }
  TlsSettings removed_tls = contexts.TlsOf(name);
  std::erase_if(removed_tls, [&tls](const auto& setting) { return tls.contains(setting.first); });
  if (!removed_tls.empty()) removed.push_back(TlsSettingsText(removed_tls));
  contexts.name_servers[name] = addresses;
  contexts.tls.erase(name);
  if (!tls.empty()) contexts.tls[name] = tls;
  if (contexts.current.empty()) contexts.current = name;
  return StrCat("context ", name, " set to ", addresses, tls.empty() ? "" : " ", TlsSettingsText(tls),
                removed.empty() ? "" : "; removed the settings that were not repeated: ", Join(removed, " "));
}

// Applies the set, use or delete subcommand. Returns a message that describes the change.
Result<std::string> ChangeContexts(Session& session, Contexts& contexts) {
  const std::vector<std::string>& words = session.args().words();
  if (words[0] == "set" && words.size() == 3) return SetContext(session, contexts);
  if ((words[0] != "use" && words[0] != "delete") || words.size() != 2) {
    return UsageError("expected one of: list, use NAME, set NAME ADDRESSES, delete NAME");
  }
  if (const auto found = contexts.Find(words[1]); !found.ok()) return found.status();
  if (words[0] == "use") {
    contexts.current = words[1];
    return StrCat("switched to context ", words[1]);
  }
  contexts.name_servers.erase(words[1]);
  contexts.tls.erase(words[1]);
  if (contexts.current == words[1]) contexts.current.clear();
  return StrCat("deleted context ", words[1]);
}

Status RunContext(Session& session) {
  const std::string& path = session.process().contexts_path;
  if (path.empty())
    return UsageError("cannot locate the contexts file: neither XDG_CONFIG_HOME nor HOME is set");
  auto contexts = Contexts::Load(session.env().files(), path);
  if (!contexts.ok()) return contexts.status();
  const std::vector<std::string>& words = session.args().words();
  if (words.empty() || words[0] == "list") return ListContexts(session, *contexts);
  const auto changed = ChangeContexts(session, *contexts);
  if (!changed.ok()) return changed.status();
  if (!session.dry_run()) {
    if (Status saved = contexts->Save(session.env().files(), path); !saved.ok()) return saved;
  }
  session.out().Message(session.dry_run() ? StrCat("would write ", path, ": ", *changed) : *changed);
  return {};
}

Status RunCompletion(Session& session) {
  const std::vector<std::string>& words = session.args().words();
  const std::string_view script = words.size() == 1 ? CompletionScript(words[0]) : "";
  if (script.empty()) return UsageError("specify a shell: bash, zsh or fish");
  session.out().Text(script);
  return {};
}

Status RunMan(Session& session) {
  const std::vector<std::string>& words = session.args().words();
  if (words.empty()) {
    session.out().Text(ManPage(ORBITMQ_VERSION));
    return {};
  }
  const CommandSpec* command = FindCommand(words[0]);
  if (command == nullptr) {
    return UsageError(StrCat("unknown command '", Printable(words[0]), "' (see 'mqadmin help')"));
  }
  session.out().Text(ManPage(*command, ORBITMQ_VERSION));
  return {};
}

constexpr WordSpec kContextWords[] = {{ValueKind::kChoice, "list|use|set|delete"}, {ValueKind::kContext}};
constexpr WordSpec kCompletionWords[] = {{ValueKind::kChoice, "bash|zsh|fish"}};
constexpr WordSpec kManWords[] = {{ValueKind::kCommand}};

constexpr CommandSpec kMetaCommands[] = {
    {"context",
     "Utilities",
     "Manage contexts: named NameServer addresses, credentials and TLS settings",
     {},
     "mqadmin context set prod 'ns1:9876;ns2:9876' --tls-ca /etc/ssl/mq-ca.pem",
     ServerRequirement::kNoServer,
     RunContext,
     "[list | use NAME | set NAME ADDRESSES [--credentials FILE] [TLS options] | delete NAME]",
     kContextWords},
    {"completion",
     "Utilities",
     "Print the completion script for a shell",
     {},
     "source <(mqadmin completion bash)",
     ServerRequirement::kNoServer,
     RunCompletion,
     "bash|zsh|fish",
     kCompletionWords},
    {"man",
     "Utilities",
     "Print the man page for mqadmin or for one command",
     {},
     "mqadmin man topicStatus | man -l -",
     ServerRequirement::kNoServer,
     RunMan,
     "[COMMAND]",
     kManWords},
};

}  // namespace

std::span<const CommandSpec> MetaCommands() { return kMetaCommands; }

}  // namespace orbitmq::tools
