// SPDX-License-Identifier: Apache-2.0
#include "broker/routing/nameserver_list.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/message/message_codec.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kLookupInterval = std::chrono::seconds(10);

// A server may have an IPv4 and an IPv6 address, as localhost does, so only one family counts: the one with
// more addresses, or else the one that the resolver prefers.
std::set<std::string> HostsOfOneFamily(const std::vector<std::string>& hosts) {
  const auto is_ipv6 = [](const std::string& host) { return host.find(':') != std::string::npos; };
  std::set<std::string> preferred;
  std::set<std::string> other;
  for (const std::string& host : hosts)
    (is_ipv6(host) == is_ipv6(hosts.front()) ? preferred : other).insert(host);
  return other.size() > preferred.size() ? other : preferred;
}

}  // namespace

NameserverList::NameserverList(Dependencies deps) : deps_(std::move(deps)) {
  ReadOption();
  endpoints_ = CollectEndpoints();
}

void NameserverList::ReadOption() {
  // The option has been validated, so this fails only if it is empty.
  const auto configured = ParseEndpoints(deps_.options.Get()->namesrv_addr);
  std::vector<Entry> entries;
  for (const Endpoint& endpoint : configured.ok() ? *configured : std::vector<Endpoint>()) {
    if (std::ranges::count(entries, endpoint, &Entry::configured) > 0) continue;
    const auto known = std::ranges::find(entries_, endpoint, &Entry::configured);
    entries.push_back(known == entries_.end() ? Entry{endpoint} : *known);
  }
  entries_ = std::move(entries);
}

void NameserverList::Refresh() {
  CHECK_ON(deps_.loop);
  if (stopped_) return;
  ReadOption();
  bool has_host_name = false;
  for (Entry& entry : entries_) {
    if (ParseHostAddress(entry.configured.host, 0).ok()) continue;
    has_host_name = true;
    if (std::exchange(entry.resolving, true)) continue;
    deps_.env.network().LookUp(
        entry.configured.host, deps_.loop,
        lifetime_.Guard([this, configured = entry.configured](const Result<std::vector<std::string>>& hosts) {
          OnResolved(configured, hosts);
        }));
  }
  if (has_host_name)
    refresh_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + kLookupInterval, [this] { Refresh(); });
  ReportChange();
}

void NameserverList::Stop() {
  CHECK_ON(deps_.loop);
  stopped_ = true;
  refresh_.Cancel();
  lifetime_.Renew();
}

void NameserverList::OnResolved(const Endpoint& configured, const Result<std::vector<std::string>>& hosts) {
  const auto entry = std::ranges::find(entries_, configured, &Entry::configured);
  if (entry == entries_.end()) return;
  entry->resolving = false;
  if (!hosts.ok()) return;
  std::set<std::string> current = HostsOfOneFamily(*hosts);
  if (current.size() < 2 && entry->addresses.empty()) return;
  for (const Endpoint& known : entry->addresses) {
    if (deps_.accepts_registrations(known)) current.insert(known.host);
  }
  entry->addresses.clear();
  for (const std::string& host : current) entry->addresses.push_back({host, configured.port});
  ReportChange();
}

std::vector<Endpoint> NameserverList::CollectEndpoints() const {
  std::vector<Endpoint> all;
  for (const Entry& entry : entries_) {
    for (const Endpoint& endpoint :
         entry.addresses.empty() ? std::vector{entry.configured} : entry.addresses) {
      if (std::ranges::count(all, endpoint) == 0) all.push_back(endpoint);
    }
  }
  return all;
}

void NameserverList::ReportChange() {
  std::vector<Endpoint> current = CollectEndpoints();
  if (current == endpoints_) return;
  endpoints_ = std::move(current);
  std::vector<std::string> texts;
  for (const Endpoint& endpoint : endpoints_) texts.push_back(endpoint.ToString());
  deps_.env.log().Info("the NameServers' addresses changed", {{"addresses", Join(texts, ";")}});
  deps_.on_change(endpoints_);
}

std::string NameserverList::HostNameOf(const Endpoint& endpoint) const {
  for (const Entry& entry : entries_) {
    if (std::ranges::count(entry.addresses, endpoint) > 0) return entry.configured.host;
  }
  return endpoint.host;
}

}  // namespace orbitmq::broker
