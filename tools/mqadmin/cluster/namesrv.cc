// SPDX-License-Identifier: Apache-2.0
// Commands that inspect and configure NameServers.
#include "common/base/strings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/print/properties_printer.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

const auto kQuiet = [](const Endpoint&) {};

Status RunUpdateKvConfig(Session& session) {
  const proto::PutKVConfigRequestHeader header{session.args().Text("namespace"), session.args().Text("key"),
                                               session.args().Text("value")};
  const Status put =
      session.ChangeAll(StrCat("set ", header.ns, " ", header.key, " to ", header.value),
                        session.admin().name_servers(), kQuiet, &net::NamesrvStub::PutKv, header);
  if (put.ok()) session.ReportSuccess("create or update kv config to namespace success.");
  return put;
}

Status RunDeleteKvConfig(Session& session) {
  const proto::DeleteKVConfigRequestHeader header{session.args().Text("namespace"),
                                                  session.args().Text("key")};
  const std::string what = StrCat("delete ", header.ns, " ", header.key);
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  const Status deleted =
      session.ChangeAll(what, session.admin().name_servers(), kQuiet, &net::NamesrvStub::DeleteKv, header);
  if (deleted.ok()) session.ReportSuccess("delete kv config from namespace success.");
  return deleted;
}

Status RunGetNamesrvConfig(Session& session) {
  return ShowConfigs(session, &net::NamesrvStub::GetConfig, session.admin().name_servers());
}

Status RunUpdateNamesrvConfig(Session& session) {
  return UpdateConfigs(session, &net::NamesrvStub::UpdateConfig, session.admin().name_servers(),
                       "name server");
}

// Implements wipeWritePerm and addWritePerm. Reports the number of affected topics for each NameServer.
Status ChangeWritePerm(Session& session, std::string_view verb,
                       void (net::NamesrvStub::*method)(const Endpoint&, const std::string&, Duration,
                                                        Completion<int32_t>)) {
  const std::string broker = session.args().Text("brokerName");
  Status failure;
  for (const Endpoint& server : session.admin().name_servers()) {
    const std::string what = StrCat(verb, " write perm of broker[", broker, "]");
    const auto topics = session.Change(what, method, server, broker);
    const std::string head = StrCat(what, " in name server[", server.ToString(), "] ");
    if (topics.ok()) {
      session.ReportSuccess(StrCat(head, "OK, ", *topics));
      continue;
    }
    session.ReportSuccess(head + "Failed");
    if (!failure.ok()) session.Warn(topics.status());
    if (failure.ok()) failure = topics.status();
  }
  return failure;
}

Status RunWipeWritePerm(Session& session) {
  return ChangeWritePerm(session, "wipe", &net::NamesrvStub::WipeWritePerm);
}
Status RunAddWritePerm(Session& session) {
  return ChangeWritePerm(session, "add", &net::NamesrvStub::AddWritePerm);
}

constexpr CliOption kNamespace = {"s", "namespace", ValueKind::kText, Need::kRequired,
                                  "namespace of the key"};
constexpr CliOption kKey = {"k", "key", ValueKind::kText, Need::kRequired, "configuration key"};
constexpr CliOption kValue = {"v", "value", ValueKind::kText, Need::kRequired, "new value"};
constexpr CliOption kUpdateKvConfig[] = {kNamespace, kKey, kValue};
constexpr CliOption kDeleteKvConfig[] = {kNamespace, kKey};
constexpr CliOption kUpdateNamesrvConfig[] = {kKey, kValue};
constexpr CliOption kBrokerName[] = {{"b", "brokerName", ValueKind::kBroker, Need::kRequired, "broker name"}};

constexpr CommandSpec kNamesrvCommands[] = {
    {"updateKvConfig", "NameServers", "Set an entry in the NameServers' key-value store", kUpdateKvConfig,
     "mqadmin updateKvConfig -s ORDER_TOPIC_CONFIG -k orders -v broker-a:4", ServerRequirement::kNameServer,
     RunUpdateKvConfig},
    {"deleteKvConfig", "NameServers", "Delete an entry from the NameServers' key-value store",
     kDeleteKvConfig, "mqadmin deleteKvConfig -s ORDER_TOPIC_CONFIG -k orders",
     ServerRequirement::kNameServer, RunDeleteKvConfig},
    {"wipeWritePerm", "NameServers", "Revoke write permission in a broker's routes before maintenance",
     kBrokerName, "mqadmin wipeWritePerm -b broker-a", ServerRequirement::kNameServer, RunWipeWritePerm},
    {"addWritePerm", "NameServers", "Restore write permission in a broker's routes", kBrokerName,
     "mqadmin addWritePerm -b broker-a", ServerRequirement::kNameServer, RunAddWritePerm},
    {"getNamesrvConfig",
     "NameServers",
     "Show the configuration of each NameServer",
     {},
     "mqadmin getNamesrvConfig -n ns1:9876",
     ServerRequirement::kNameServer,
     RunGetNamesrvConfig},
    {"updateNamesrvConfig", "NameServers", "Update a setting on each NameServer", kUpdateNamesrvConfig,
     "mqadmin updateNamesrvConfig -k orderMessageEnable -v true", ServerRequirement::kNameServer,
     RunUpdateNamesrvConfig},
};

}  // namespace

std::span<const CommandSpec> NamesrvCommands() { return kNamesrvCommands; }

}  // namespace orbitmq::tools
