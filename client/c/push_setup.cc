// SPDX-License-Identifier: Apache-2.0
#include "client/c/push_setup.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "client/c/apache_offsets.h"
#include "client/c/client_settings.h"
#include "client/group/consumer_options.h"
#include "client/group/offset_directory.h"
#include "client/runtime/name_space.h"
#include "common/base/strings.h"
#include "common/env/platform.h"
#include "common/env/real_file_system.h"

namespace orbitmq::client::c {
namespace {

// Lets a broadcasting consumer continue from the offsets in the directory of rocketmq-client-cpp.
Status PrepareBroadcasting(const PushConsumerOptions& options) {
  if (Status valid = CheckConsumerGroup("PushConsumerOptions", options.group); !valid.ok()) return valid;
  if (Status valid = Namespace::Check(options.client.name_space); !valid.ok()) return valid;
  const std::string group = Namespace(options.client.name_space).Qualify(options.group);
  const auto files = NewRealFileSystem();
  const auto to = MakeOffsetDirectory(*files, {options.client, group, ExecutableName()});
  if (!to.ok()) return to.status();
  const auto root = PathInHome(".rocketmq_offsets");
  if (!root.ok()) return root.status();
  const std::string instance = options.client.unit_name.empty() ? "DEFAULT" : options.client.unit_name;
  const auto from = FindOffsetDirectory(*files, *root, StrCat(instance, "/", group));
  return from.ok() ? ImportOffsets(*files, {.from = *from, .to = *to}) : from.status();
}

}  // namespace

int DefaultConsumeThreads() {
  return static_cast<int>(std::clamp<long>(OnlineProcessorCount(), 1, kConsumeThreadsMax));
}

Status AddSubscription(PushConsumerOptions& options, PushConsumer* running,
                       const Subscription& subscription) {
  if (const auto parsed = ParseSubscription(subscription); !parsed.ok()) return parsed.status();
  if (running != nullptr) {
    if (Status added = running->Subscribe(subscription); !added.ok()) return added;
  }
  std::erase_if(options.subscriptions,
                [&](const Subscription& old) { return old.topic == subscription.topic; });
  options.subscriptions.push_back(subscription);
  return {};
}

Result<std::shared_ptr<PushConsumer>> StartListening(PushConsumerOptions options,
                                                     const MessageListener& listener) {
  if (options.model == MessageModel::kBroadcasting) {
    if (Status prepared = PrepareBroadcasting(options); !prepared.ok()) return prepared;
  }
  auto consumer = PushConsumer::Start(std::move(options), listener);
  if (!consumer.ok()) return consumer.status();
  return std::make_shared<PushConsumer>(*std::move(consumer));
}

}  // namespace orbitmq::client::c
