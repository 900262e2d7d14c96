// SPDX-License-Identifier: Apache-2.0
#include "client/c/push_setup.h"

#include <unistd.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "client/c/apache_offsets.h"
#include "client/c/client_settings.h"
#include "client/group/consumer_options.h"
#include "client/runtime/name_space.h"
#include "common/base/strings.h"
#include "common/env/posix_file_system.h"

namespace orbitmq::client::c {
namespace {

// The maximum number of broadcasting consumers on a machine that have the same group and instance name.
constexpr int kOffsetFilesMax = 1024;

// Uses the directory of rocketmq-client-cpp, but the Java client's format. Processes that would share a
// file each take the first one that is not locked. Even the first has a number, so that its name differs from
// Apache's on a file system that ignores case.
Result<PushConsumer> StartBroadcasting(PushConsumerOptions options, const MessageListener& listener) {
  if (Status valid = CheckConsumerGroup("PushConsumerOptions", options.group); !valid.ok()) return valid;
  if (Status valid = Namespace::Check(options.client.name_space); !valid.ok()) return valid;
  const std::string instance = options.client.unit_name.empty() ? "DEFAULT" : options.client.unit_name;
  const std::string name = StrCat(instance, "/", Namespace(options.client.name_space).Qualify(options.group));
  const auto root = PathInHome(".rocketmq_offsets");
  if (!root.ok()) return root.status();
  const auto files = NewPosixFileSystem();
  const auto directory = FindOffsetDirectory(*files, *root, name);
  if (!directory.ok()) return directory.status();
  for (int number = 1;; ++number) {
    options.offset_file = StrCat(*directory, "/offsets-", number, ".json");
    const Status imported = SeedOffsetFile(*files, options.offset_file);
    auto consumer = imported.ok() ? PushConsumer::Start(options, listener) : imported;
    if (consumer.status().code() != StatusCode::kAlreadyExists || number == kOffsetFilesMax) return consumer;
  }
}

}  // namespace

int DefaultConsumeThreads() {
  return static_cast<int>(std::clamp<long>(sysconf(_SC_NPROCESSORS_ONLN), 1, kConsumeThreadsMax));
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
  auto consumer = options.model == MessageModel::kBroadcasting
                      ? StartBroadcasting(std::move(options), listener)
                      : PushConsumer::Start(std::move(options), listener);
  if (!consumer.ok()) return consumer.status();
  return std::make_shared<PushConsumer>(*std::move(consumer));
}

}  // namespace orbitmq::client::c
