// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/requesters.h"

#include <functional>
#include <iterator>

#include "common/base/strings.h"
#include "common/message/message_properties.h"

namespace orbitmq::broker {
namespace {

size_t RequestHash(const Requesters::Address& address) {
  return std::hash<std::string>()(StrCat(address.client_id, '\n', address.correlation_id));
}

}  // namespace

std::optional<Requesters::Address> Requesters::AddressOf(std::string_view properties) {
  const auto client_id = FindProperty(properties, property::kReplyToClient);
  if (!client_id) return std::nullopt;
  return Address{*client_id, FindProperty(properties, property::kCorrelationId).value_or("")};
}

void Requesters::Register(const ClientEntry& client) {
  const Name name(client.client_id, client.user());
  const MutexLock lock(mutex_);
  if (const auto existing = producers_.find(name); existing != producers_.end()) {
    if (existing->second.requester->peer == client.peer) return;
    Erase(existing->second.requester->peer->id());
  }
  Erase(client.peer->id());
  auto requester = std::make_shared<Requester>();
  requester->peer = client.peer;
  producers_.emplace(name, Producer{std::move(requester)});
  name_of_peer_.emplace(client.peer->id(), name);
}

Status Requesters::RecordRequest(const Address& address, std::string_view user) {
  const size_t hash = RequestHash(address);
  const Name first(address.client_id, "");
  const MutexLock lock(mutex_);
  // Null if the request precedes the first heartbeat, or if a service passes on another client's request.
  Producer* own = nullptr;
  for (auto at = producers_.lower_bound(first); at != producers_.end() && at->first.first == first.first;
       ++at) {
    if (at->first.second == user) {
      own = &at->second;
    } else if (at->second.owns_id) {
      return {StatusCode::kPermissionDenied,
              StrCat("another user already sends requests with the client id ", Printable(address.client_id),
                     "; give this client a unique instance name")};
    }
  }
  if (own != nullptr) own->owns_id = true;
  // The first sender keeps a request, because its correlation id is no secret from its consumers.
  if (!senders_.try_emplace(hash, user).second) return {};
  request_order_.push_back(hash);
  if (request_order_.size() <= limits::kRememberedRequestsMax) return {};
  senders_.erase(request_order_.front());
  request_order_.pop_front();
  return {};
}

void Requesters::Remove(uint64_t peer_id) {
  const MutexLock lock(mutex_);
  Erase(peer_id);
}

void Requesters::Erase(uint64_t peer_id) {
  if (const auto name = name_of_peer_.extract(peer_id)) producers_.erase(name.mapped());
}

Result<std::shared_ptr<Requesters::Requester>> Requesters::Find(const Address& address) const {
  const auto not_found = [&address](std::string_view why) {
    // The first sentence is Apache's; users and the OrbitMQ SDK match on it.
    return Status(StatusCode::kNotFound, StrCat("push reply message fail, channel of <",
                                                Printable(address.client_id), "> not found.", why));
  };
  const size_t hash = RequestHash(address);
  const MutexLock lock(mutex_);
  if (const auto sender = senders_.find(hash); sender != senders_.end()) {
    const auto found = producers_.find(Name(address.client_id, sender->second));
    if (found == producers_.end()) return not_found("");
    return found->second.requester;
  }
  // Apache's responders send a reply to any broker, which may not have seen the request.
  const auto end = producers_.end();
  const auto has_id = [&](auto at) { return at != end && at->first.first == address.client_id; };
  const auto first = producers_.lower_bound(Name(address.client_id, ""));
  if (!has_id(first)) return not_found("");
  if (has_id(std::next(first)))
    return not_found(" Several users have this client id; give the requester a unique instance name.");
  return first->second.requester;
}

}  // namespace orbitmq::broker
