// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/session/connection_choice.h"

#include <algorithm>
#include <utility>

#include "client/runtime/client_credentials.h"
#include "common/base/strings.h"
#include "tools/mqadmin/cli/contexts.h"
#include "tools/mqadmin/cli/credentials_file.h"

namespace orbitmq::tools {
namespace {

// Reads the file at `path` or, if `path` is empty, uses the environment.
Result<ClientCredentials> ChooseCredentials(FileSystem& files, const std::string& path,
                                            const ClientCredentials& environment) {
  if (!path.empty()) return ReadCredentialsFile(files, path);
  const Status valid = client::CheckCredentials(environment);
  if (!valid.ok()) return valid.Annotate(client::kCredentialsVariables);
  return environment;
}

}  // namespace

Result<AdminConnection::Options> ChooseConnection(Env& env, const ProcessEnvironment& process,
                                                  const Arguments& arguments,
                                                  const std::function<void(std::string_view)>& warn) {
  TlsSources tls{.options = TlsSettingsOf(arguments),
                 .context = {},
                 .environment = process.tls,
                 .key_password = process.tls_key_password};
  std::string credentials_path = arguments.Text("credentials");
  if (arguments.Has("credentials") && credentials_path.empty())
    return UsageError("--credentials requires a file name");
  std::string name = arguments.Text("context");
  std::string addresses = arguments.Text("namesrvAddr");
  const bool from_env = addresses.empty() && name.empty() && !process.namesrv_addr.empty();
  if (from_env) addresses = process.namesrv_addr;
  if (addresses.empty() || !name.empty()) {
    const auto contexts = Contexts::Load(env.files(), process.contexts_path);
    if (!contexts.ok()) return contexts.status();
    if (name.empty()) name = contexts->current;
    if (!name.empty()) {
      auto servers = contexts->Find(name);
      if (!servers.ok()) return servers.status();
      if (addresses.empty()) addresses = *std::move(servers);
      tls.context = contexts->TlsOf(name);
      if (credentials_path.empty()) credentials_path = contexts->CredentialsOf(name);
    }
  }
  AdminConnection::Options options;
  if (!addresses.empty()) {
    auto servers = ParseEndpoints(WithNameServerPorts(addresses));
    if (!servers.ok()) return from_env ? servers.status().Annotate("NAMESRV_ADDR") : servers.status();
    for (Endpoint& server : *servers) {
      auto& all = options.name_servers;
      if (std::find(all.begin(), all.end(), server) == all.end()) all.push_back(std::move(server));
    }
  }
  auto credentials = ChooseCredentials(env.files(), credentials_path, process.credentials);
  if (!credentials.ok()) return credentials.status();
  const std::string& exported_user = process.credentials.access_key;
  if (!arguments.Has("credentials") && !exported_user.empty() &&
      (exported_user != credentials->access_key ||
       process.credentials.secret_key != credentials->secret_key)) {
    warn(StrCat("ignoring ", client::kCredentialsVariables, ", because the context ", name,
                " has credentials (user ", Printable(credentials->access_key),
                "); override them with --credentials FILE"));
  }
  options.credentials = *std::move(credentials);
  options.credentials_path = credentials_path;
  options.allow_plaintext = AllowsPlaintext(tls);
  auto chosen = ChooseTls(tls);
  if (!chosen.ok()) return chosen.status();
  auto context = client::NewClientTls(*chosen);
  // An interrupted rotateSecrets may have replaced the private key, but not yet its certificate.
  if (ClientTlsOptions pending = *chosen; !context.ok() && !pending.certificate_path.empty()) {
    pending.certificate_path += ".tmp";
    if (auto resumed = client::NewClientTls(pending); resumed.ok()) {
      chosen = pending;
      context = std::move(resumed);
    }
  }
  // Not a usage error: the command line can be valid even though a TLS file is unusable.
  if (!context.ok()) return Status(StatusCode::kFailedPrecondition, context.status().text());
  options.tls = *std::move(chosen);
  options.tls_context = *std::move(context);
  return options;
}

Result<AdminConnection::Options> ConnectionOfContext(Session& session, const std::string& name) {
  if (Status valid = CheckContextName(name); !valid.ok()) return valid;
  const std::string words[] = {StrCat("--context=", name)};
  const auto arguments = Arguments::Parse(CommandSpec{}, words);
  if (!arguments.ok()) return arguments.status();
  auto options = ChooseConnection(session.env(), session.process(), *arguments,
                                  [&session](std::string_view text) { session.Warn(text); });
  if (!options.ok()) return options;
  options->timeout = session.admin().options().timeout;
  options->on_notice = session.admin().options().on_notice;
  return options;
}

}  // namespace orbitmq::tools
