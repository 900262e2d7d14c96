// SPDX-License-Identifier: Apache-2.0
#include <sstream>
#include <string>
#include <vector>

#include "orbitmq/allocation.h"
#include "test/interop/sdk_command.h"

namespace orbitmq::interop {
namespace {

std::vector<std::string> ItemsOf(const std::string& list) {
  std::vector<std::string> items;
  std::istringstream stream(list);
  for (std::string item; std::getline(stream, item, ',');) items.push_back(item);
  return items;
}

std::vector<MessageQueue> QueuesNamed(const std::string& list) {
  std::vector<MessageQueue> queues;
  for (const std::string& item : ItemsOf(list)) {
    const size_t colon = item.find(':');
    queues.push_back({"T", item.substr(0, colon), std::stoi(item.substr(colon + 1))});
  }
  return queues;
}

Allocation StrategyOf(const Command& command) {
  const std::string name = command.Text("strategy");
  if (name == "MACHINE_ROOM") return Allocation::MachineRoom(ItemsOf(command.Text("rooms")));
  if (name == "CONFIG") return Allocation::Config(QueuesNamed(command.Text("config")));
  const auto nodes = static_cast<int>(command.Number("nodes", 0));
  return nodes > 0 ? Allocation::ConsistentHash(nodes) : Allocation::Named(name);
}

}  // namespace

void AllocateQueues(Command& command) {
  Allocation strategy = StrategyOf(command);
  if (command.Text("nearby") == "on") {
    strategy = Allocation::Nearby(
        strategy, {.of_queue = [](const MessageQueue& queue) { return queue.broker_name.substr(0, 1); },
                   .of_member = [](const std::string& id) { return id.substr(0, 1); }});
  }
  const std::vector<std::string> members = ItemsOf(command.Text("members"));
  std::string shares;
  for (const std::string& member : members) {
    const auto share = strategy.Allocate({"G", member, QueuesNamed(command.Text("queues")), members});
    if (!share.ok()) return command.Fail(share.status().ToString());
    shares += "[";
    for (const MessageQueue& queue : *share)
      shares += queue.broker_name + ":" + std::to_string(queue.queue_id) + " ";
    shares += "]";
  }
  command.Print("done", {{"name", strategy.name()}, {"shares", shares}});
}

}  // namespace orbitmq::interop
