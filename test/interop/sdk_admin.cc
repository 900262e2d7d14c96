// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <string>
#include <vector>

#include "orbitmq/admin_client.h"
#include "test/interop/sdk_command.h"

namespace orbitmq::interop {
namespace {

Status PrintNames(const Command& command, const Result<std::vector<std::string>>& names) {
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) command.Print("row", {{"value", name}});
  return {};
}

Status PrintReset(const Command& command, const Result<std::map<MessageQueue, int64_t>>& offsets) {
  if (!offsets.ok()) return offsets.status();
  for (const auto& [queue, offset] : *offsets) command.Print("row", {{"value", offset}});
  return {};
}

Status CallAdmin(const Command& command, AdminClient& admin) {
  const std::string call = command.Text("call");
  const std::string topic = command.Text("topic");
  const std::string group = command.Text("group");
  if (call == "CreateTopic")
    return admin.CreateTopic(topic, {.queues = static_cast<int32_t>(command.Number("queues", 1))});
  if (call == "DeleteTopic") return admin.DeleteTopic(topic);
  if (call == "ListTopics") return PrintNames(command, admin.ListTopics());
  if (call == "CreateGroup") return admin.CreateGroup(group);
  if (call == "DeleteGroup") return admin.DeleteGroup(group);
  if (call == "ListGroups") return PrintNames(command, admin.ListGroups());
  if (call == "ResetToBegin") return PrintReset(command, admin.ResetToBegin(group, topic));
  if (call == "ResetToEnd") return PrintReset(command, admin.ResetToEnd(group, topic));
  if (call == "ResetToTime")
    return PrintReset(command,
                      admin.ResetToTime(group, topic, FromEpochMillis(command.Number("time_ms", 0))));
  if (call == "BrokerVersions") {
    const auto versions = admin.BrokerVersions();
    if (!versions.ok()) return versions.status();
    for (const auto& [name, version] : *versions)
      command.Print("row", {{"value", "level " + std::to_string(version.format_level)}});
    return {};
  }
  if (call != "Progress") return {StatusCode::kNotSupported, "unknown call " + call};
  const auto progress = admin.Progress(group, topic);
  if (!progress.ok()) return progress.status();
  for (const auto& [queue, in] : progress->queues) {
    const std::string committed = in.committed ? std::to_string(*in.committed) : "none";
    command.Print("row", {{"value", "end " + std::to_string(in.stored.end) + ", committed " + committed +
                                        ", lag " + std::to_string(in.lag)}});
  }
  return {};
}

}  // namespace

void Administer(Command& command) {
  AdminClientOptions options{.client = command.Client("admin")};
  options.client.request_timeout = Millis(30'000);  // A JVM is slow to serve its first request of each kind.
  auto admin = AdminClient::Start(options);
  const Status status = admin.ok() ? CallAdmin(command, *admin) : admin.status();
  command.Print("done",
                {{"code", std::string(StatusCodeName(status.code()))}, {"text", std::string(status.text())}});
}

}  // namespace orbitmq::interop
