// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/nameserver_list.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <utility>

#include "common/message/message_codec.h"

namespace orbitmq::net {
namespace {

constexpr Duration kNameLookupInterval = std::chrono::seconds(10);
constexpr Duration kFamilyProbeTimeout = std::chrono::seconds(1);

bool IsIpv6Host(const std::string& host) { return host.find(':') != std::string::npos; }

std::vector<std::string> HostsOfFamily(std::vector<std::string> hosts, bool ipv6) {
  std::erase_if(hosts, [ipv6](const std::string& host) { return IsIpv6Host(host) != ipv6; });
  return hosts;
}

}  // namespace

NameserverList::NameserverList(Dependencies deps, const std::vector<Endpoint>& configured)
    : deps_(std::move(deps)) {
  SetEntries(configured);
  endpoints_ = CollectEndpoints();
}

void NameserverList::SetEntries(const std::vector<Endpoint>& configured) {
  std::vector<Entry> entries;
  for (const Endpoint& endpoint : configured) {
    if (std::ranges::count(entries, endpoint, &Entry::configured) > 0) continue;
    const auto known = std::ranges::find(entries_, endpoint, &Entry::configured);
    entries.push_back(known == entries_.end() ? Entry{endpoint} : *known);
  }
  entries_ = std::move(entries);
}

void NameserverList::Configure(const std::vector<Endpoint>& configured) {
  SetEntries(configured);
  Refresh();
}

void NameserverList::Refresh() {
  if (stopped_) return;
  started_ = true;
  bool has_host_name = false;
  for (Entry& entry : entries_) {
    if (orbitmq::ParseHostAddress(entry.configured.host, 0).ok()) continue;
    has_host_name = true;
    if (std::exchange(entry.resolving, true)) continue;
    deps_.env.network().LookUp(
        entry.configured.host, deps_.loop,
        lifetime_.Guard([this, configured = entry.configured](const Result<Hosts>& hosts) {
          ChooseFamily(configured, hosts.ok() ? *hosts : Hosts());
        }));
  }
  if (has_host_name)
    refresh_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + kNameLookupInterval, [this] { Refresh(); });
  ReportChange();
}

void NameserverList::WhenResolved(Duration timeout, Completion<std::vector<Endpoint>> done) {
  if (!started_) Refresh();
  waiters_.push_back(std::move(done));
  ReleaseWaiters();
  if (waiters_.size() != 1) return;
  wait_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + timeout, [this] {
    for (Entry& entry : entries_) entry.awaited = true;
    ReleaseWaiters();
  });
}

void NameserverList::ReleaseWaiters() {
  const auto is_due = [](const Entry& entry) { return entry.resolving && !entry.awaited; };
  if (!stopped_ && std::ranges::any_of(entries_, is_due)) return;
  for (auto& done : std::exchange(waiters_, {})) done(endpoints_);
}

void NameserverList::Stop() {
  stopped_ = true;
  refresh_.Cancel();
  wait_.Cancel();
  lifetime_.Renew();
  ReleaseWaiters();
}

// A server may have an IPv4 and an IPv6 address, as localhost does, so only one family counts: the one with
// more addresses, or else the one that works.
void NameserverList::ChooseFamily(const Endpoint& configured, const Hosts& hosts) {
  const auto ipv6_count = std::ranges::count_if(hosts, IsIpv6Host);
  const auto ipv4_count = std::ssize(hosts) - ipv6_count;
  if (ipv6_count != ipv4_count) return OnResolved(configured, HostsOfFamily(hosts, ipv6_count > ipv4_count));
  const auto entry = std::ranges::find(entries_, configured, &Entry::configured);
  if (entry != entries_.end() && !entry->addresses.empty())
    return OnResolved(configured, HostsOfFamily(hosts, IsIpv6Host(entry->addresses.front().host)));
  if (ipv4_count < 2) return OnResolved(configured, {});
  deps_.env.network().Connect(
      configured, deps_.loop, kFamilyProbeTimeout,
      lifetime_.Guard([this, configured, hosts](Result<std::unique_ptr<Connection>> probe) {
        OnResolved(configured,
                   probe.ok() ? HostsOfFamily(hosts, IsIpv6Host((*probe)->remote().host)) : Hosts());
      }));
}

void NameserverList::OnResolved(const Endpoint& configured, const Hosts& hosts) {
  const auto entry = std::ranges::find(entries_, configured, &Entry::configured);
  if (entry == entries_.end()) return;
  entry->resolving = false;
  entry->awaited = true;
  std::set<std::string> current(hosts.begin(), hosts.end());
  if (current.size() >= (entry->addresses.empty() ? 2 : 1)) {
    for (const Endpoint& known : std::exchange(entry->addresses, {})) {
      if (deps_.keeps && deps_.keeps(known)) current.insert(known.host);
    }
    for (const std::string& host : current) entry->addresses.push_back({host, configured.port});
    ReportChange();
  }
  ReleaseWaiters();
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
  deps_.on_change(endpoints_);
}

std::string NameserverList::HostNameOf(const Endpoint& endpoint) const {
  for (const Entry& entry : entries_) {
    if (std::ranges::count(entry.addresses, endpoint) > 0) return entry.configured.host;
  }
  return endpoint.host;
}

}  // namespace orbitmq::net
