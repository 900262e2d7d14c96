// SPDX-License-Identifier: Apache-2.0
// Merges the audit logs of the brokers and the controllers.
#include <functional>
#include <list>
#include <map>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/query/cluster/broker_details.h"
#include "tools/admin/query/cluster/controller_search.h"
#include "tools/console/api/paging.h"

namespace orbitmq::tools::console {
namespace {

// A search of the audit logs ends its page after this many reads, besides the first of each server.
constexpr int kAuditReadsPerPageMax = 16;

// Reads one server's audit log backwards.
struct AuditReader {
  bool at_end() const { return before == 0 && lines.empty(); }
  bool needs_read() const { return before != 0 && lines.empty(); }
  Status Read(Cluster& cluster) {
    auto page = FetchAuditLog(cluster, broker, before);
    if (!page.ok()) return page.status();
    before = page->begin;
    lines = std::move(page->lines);
    return {};
  }
  int64_t NextTimeMs() const {
    const auto event = proto::JsonDocument::Parse(lines.back());
    return event.ok() ? event->root()["time"].Int64().value_or(INT64_MAX) : INT64_MAX;
  }
  // Where a later request continues.
  int64_t Position() const {
    int64_t position = before.value_or(0);
    for (const std::string& unread : lines) position += std::ssize(unread) + 1;
    return position;
  }

  Endpoint broker;
  std::optional<int64_t> before{};  // The file offset of `lines`; nullopt for the end of the file.
  std::vector<std::string> lines{};
};

std::optional<Json> AuditEventToJson(const std::string& line, const Endpoint& broker) {
  const auto event = proto::JsonDocument::Parse(line);
  if (!event.ok() || !event->root().is_object()) return std::nullopt;
  Json::Members members = {{"timeMs", event->root()["time"].Int64()},
                           {"broker", broker.ToString()},
                           {"droppedBefore", event->root()["droppedBefore"].Int64()}};
  for (const char* name : {"user", "address", "request", "action", "resource", "result", "detail"})
    members.emplace_back(name, event->root()[name].Text().value_or(""));
  return Json::Object(members);
}

// Returns the next matching events of all readers, newest first. A reader that fails is reported and removed;
// the result is the error if that leaves none.
Result<std::vector<Json>> MergeAuditEvents(ApiCall& call, std::list<AuditReader>& readers) {
  const std::string wanted = AsciiLower(call.parameters().Text("q"));
  const auto count_max = static_cast<size_t>(call.parameters().Integer("limit").value_or(50));
  std::multimap<int64_t, std::list<AuditReader>::iterator, std::greater<>> by_time;
  Status failure;
  const auto enqueue = [&](std::list<AuditReader>::iterator reader) {
    if (Status read = reader->needs_read() ? reader->Read(call.cluster()) : Status(); !read.ok()) {
      readers.erase(reader);
      failure = read;
      if (!readers.empty()) call.report().ReportServerFailure(read);
    } else if (!reader->lines.empty()) {
      by_time.emplace(reader->NextTimeMs(), reader);
    }
  };
  for (auto next = readers.begin(); next != readers.end();) enqueue(next++);
  std::vector<Json> events;
  for (int reads = 0; !by_time.empty();) {
    const auto reader = by_time.extract(by_time.begin()).mapped();
    if (AsciiLower(reader->lines.back()).find(wanted) != std::string::npos) {
      if (auto event = AuditEventToJson(reader->lines.back(), reader->broker))
        events.push_back(*std::move(event));
    }
    reader->lines.pop_back();
    if (events.size() == count_max || (reader->needs_read() && ++reads > kAuditReadsPerPageMax)) break;
    enqueue(reader);
  }
  if (readers.empty() && !failure.ok()) return failure;
  return events;
}

ApiResult GetAuditEventsOfBroker(ApiCall& call) {
  const auto broker = call.RegisteredBroker();
  if (!broker.ok()) return broker.status();
  std::list<AuditReader> readers = {{*broker, call.parameters().Integer("cursor")}};
  const auto events = MergeAuditEvents(call, readers);
  if (!events.ok()) return events.status();
  return Json::Members{
      {"items", Json::Array(*events)},
      {"cursor", readers.front().at_end() ? Json() : Json(StrCat(readers.front().Position()))}};
}

// Hand-overs are requests to the controllers, so only their logs have them.
std::vector<Endpoint> AuditedServers(ApiCall& call, const proto::ClusterInfo& view) {
  std::vector<Endpoint> servers;
  if (const auto listed = ControllerAddresses(call.cluster(), {}); listed.ok()) {
    for (const ControllerState& controller : QueryControllers(call.admin(), *listed)) {
      if (controller.is_orbitmq() || !controller.probe_status.ok()) servers.push_back(controller.address);
    }
  } else if (listed.status().code() != StatusCode::kNotFound) {
    call.report().ReportServerFailure(listed.status().Annotate("the controllers' events are unknown"));
  }
  for (const auto& [name, group] : view.broker_addr_table) {
    for (const auto& [id, address] : group.broker_addrs) {
      if (auto broker = ParseEndpoint(address); broker.ok()) servers.push_back(*std::move(broker));
    }
  }
  return servers;
}

// The cursor has "offset.address in hex" for each server with more events, joined by underscores.
ApiResult GetAuditEvents(ApiCall& call) {
  const auto view = call.cluster().View();
  if (!view.ok()) return view.status();
  std::map<std::string, int64_t> positions;
  const std::string cursor = CursorText(call.parameters());
  for (const std::string_view entry : cursor.empty() ? std::vector<std::string_view>() : Split(cursor, '_')) {
    const auto offset = ParseInt<int64_t>(entry.substr(0, entry.find('.')));
    const auto address = FromHex(entry.substr(entry.find('.') + 1));
    if (offset.value_or(-1) < 0 || !address) return InvalidCursor();
    positions[*address] = *offset;
  }
  std::list<AuditReader> readers;
  for (const Endpoint& server : AuditedServers(call, *view)) {
    if (cursor.empty()) readers.push_back({server});
    if (positions.contains(server.ToString())) readers.push_back({server, positions[server.ToString()]});
  }
  const auto events = MergeAuditEvents(call, readers);
  if (!events.ok()) return events.status();
  std::vector<std::string> unread;
  for (const AuditReader& reader : readers) {
    if (!reader.at_end()) unread.push_back(StrCat(reader.Position(), ".", ToHex(reader.broker.ToString())));
  }
  return Json::Members{{"items", Json::Array(*events)}, {"cursor", NextCursor(call, Join(unread, "_"))}};
}

}  // namespace

std::vector<Route> AuditRoutes() {
  using enum Route::Kind;
  return {{"GET",
           "/audit",
           kQuery,
           GetAuditEvents,
           {TextParameter("q"), TextParameter("cursor"), IntParameter("limit", 1, 500)},
           "Reading the audit log"},
          {"GET",
           "/brokers/{broker}/audit",
           kQuery,
           GetAuditEventsOfBroker,
           {TextParameter("q"), IntParameter("cursor"), IntParameter("limit", 1, 500)},
           "Reading the audit log"}};
}

}  // namespace orbitmq::tools::console
