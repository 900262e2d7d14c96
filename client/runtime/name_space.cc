// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/name_space.h"

#include <memory>
#include <utility>

#include "client/message/received_rep.h"
#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::client {
namespace {

constexpr size_t kNamespaceBytesMax = 64;

// Returns the index at which a name has, or would have, its namespace.
size_t NamespacePosition(std::string_view name) {
  if (IsRetryTopic(name)) return names::kRetryPrefix.size();
  return IsDlqTopic(name) ? names::kDlqPrefix.size() : 0;
}

}  // namespace

Namespace::Namespace(std::string_view name) : prefix_(name.empty() ? "" : StrCat(name, "%")) {}

Status Namespace::Check(std::string_view name) {
  const bool valid = name.size() <= kNamespaceBytesMax && name.find('%') == std::string_view::npos &&
                     (name.empty() || CheckGroupName(name).ok());
  if (valid) return {};
  return {StatusCode::kInvalidArgument,
          StrCat("ClientOptions::name_space is '", Printable(name), "'; it must have at most ",
                 kNamespaceBytesMax, " characters from [A-Za-z0-9_|-]")};
}

bool Namespace::Contains(std::string_view name) const {
  return name.substr(NamespacePosition(name)).starts_with(prefix_);
}

std::string Namespace::Qualify(std::string name) const {
  if (name.empty() || Contains(name)) return name;
  // Brokers recognize a light message queue by its prefix, so a namespace would make it an ordinary topic.
  if (IsSystemTopic(name) || IsSystemGroup(name) || IsLightQueue(name)) return name;
  return name.insert(NamespacePosition(name), prefix_);
}

std::string Namespace::Strip(std::string name) const {
  if (!empty() && Contains(name)) name.erase(NamespacePosition(name), prefix_.size());
  return name;
}

MessageQueue Namespace::Qualify(MessageQueue queue) const {
  queue.topic = Qualify(std::move(queue.topic));
  return queue;
}

MessageQueue Namespace::Strip(MessageQueue queue) const {
  queue.topic = Strip(std::move(queue.topic));
  return queue;
}

std::vector<MessageQueue> Namespace::Qualify(std::vector<MessageQueue> queues) const {
  for (MessageQueue& queue : queues) queue = Qualify(std::move(queue));
  return queues;
}

std::vector<MessageQueue> Namespace::Strip(std::vector<MessageQueue> queues) const {
  for (MessageQueue& queue : queues) queue = Strip(std::move(queue));
  return queues;
}

ReceivedMessage StripNamespace(const Namespace& name_space, const ReceivedMessage& message) {
  if (name_space.empty()) return message;
  ReceivedRep rep = ReceivedRep::Of(message);
  rep.qualified = std::make_shared<const QualifiedMessage>(
      QualifiedMessage{message, name_space.Strip(std::string(rep.topic)), name_space.Strip(message.queue())});
  rep.topic = rep.qualified->stripped_topic;
  rep.queue = &rep.qualified->stripped_queue;
  return ReceivedRep::Derive(message, std::move(rep));
}

void StripNamespace(const Namespace& name_space, std::span<ReceivedMessage> messages) {
  if (name_space.empty()) return;
  for (ReceivedMessage& message : messages) message = StripNamespace(name_space, message);
}

const ReceivedMessage& Qualified(const ReceivedMessage& message) {
  const auto& qualified = ReceivedRep::Of(message).qualified;
  return qualified ? qualified->message : message;
}

}  // namespace orbitmq::client
