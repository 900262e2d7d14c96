// SPDX-License-Identifier: Apache-2.0
// The command for tiered storage (an OrbitMQ extension).
#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "tools/admin/query/cluster/archive_report.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kArchiveFormat[] = "%-20s %-22s %-8s %-22s %-15s %-13s %-13s %-13s %s%n";
constexpr TableFormat kArchiveTable = {
    "brokers", kArchiveFormat, kArchiveFormat,
    "#Broker Name|#Address|#Master|#State|#Bytes|#Lag Bytes|#Lag Seconds|#Gap Bytes|#Directory"};
constexpr char kArchiveTopicFormat[] = "%-20s %-40s %-13s %-15s %s%n";
constexpr TableFormat kArchiveTopicTable = {"topics", kArchiveTopicFormat, kArchiveTopicFormat,
                                            "#Broker Name|#Topic|#Messages|#Bytes|#Oldest Message"};
constexpr char kLaterTopicFormat[] = "%-20s %-40s %-13s %-15s %s%n";
constexpr TableFormat kLaterTopicTable = {
    "laterTopics", kLaterTopicFormat, kLaterTopicFormat,
    "#Broker Name|#Topic|#Recoverable|#Not In Backup|#Deleted Or Purged"};

struct ArchiveReplica {
  Endpoint address;
  proto::ArchiveReportBody report;
};
struct ArchiveGroup {
  std::vector<ArchiveReplica> replicas{};  // Those that responded, beginning with the master.
  std::vector<Status> failures{};
};
using ArchiveGroups = std::map<std::string, ArchiveGroup>;

void AddArchiveReplica(const Endpoint& address, const Result<proto::ArchiveReportBody>& report,
                       ArchiveGroup& group) {
  if (!report.ok()) return group.failures.push_back(report.status());
  group.replicas.push_back({address, *report});
  // A deposed master also claims the role, so the NameServers' order decides between two.
  std::stable_partition(group.replicas.begin(), group.replicas.end(),
                        [](const ArchiveReplica& one) { return one.report.master; });
}

Result<ArchiveGroups> FetchArchiveGroups(Session& session, int32_t topics_max) {
  const proto::GetArchiveReportRequestHeader query{.topics_max = topics_max};
  ArchiveGroups groups;
  if (session.args().Has("brokerAddr")) {
    const auto address = session.Address("brokerAddr");
    if (!address.ok()) return address.status();
    const auto report = session.admin().Call(&net::ArchiveStub::GetReport, *address, query);
    if (!report.ok()) return report.status();
    AddArchiveReplica(*address, report, groups[report->broker_name]);
    return groups;
  }
  const auto view = session.cluster().View();
  if (!view.ok()) return view.status();
  const auto selected = [&args = session.args()](const proto::BrokerData& broker) {
    return !args.Has("clusterName") || args.Text("clusterName") == broker.cluster;
  };
  std::vector<Endpoint> addresses;
  std::vector<ArchiveGroup*> owners;
  for (const auto& [name, broker] : view->broker_addr_table) {
    if (!selected(broker)) continue;
    for (const auto& [id, text] : broker.broker_addrs) {
      const auto address = ParseEndpoint(text);
      if (!address.ok()) return address.status();
      addresses.push_back(*address);
      owners.push_back(&groups[name]);
    }
  }
  const auto reports = session.admin().CallAll(&net::ArchiveStub::GetReport, addresses, query);
  for (size_t i = 0; i < reports.size(); ++i) AddArchiveReplica(addresses[i], reports[i], *owners[i]);
  if (view->lost_broker_table) {
    for (const auto& [name, broker] : *view->lost_broker_table) {
      if (!selected(broker) || groups.contains(name)) continue;
      groups[name].failures.emplace_back(StatusCode::kUnavailable,
                                         StrCat("replica group ", Printable(name), " is down"));
    }
  }
  if (groups.empty())
    return Status(StatusCode::kNotFound, "the cluster has no broker; see mqadmin clusterList");
  return groups;
}

void ShowArchivedTopics(Session& session, const ArchiveGroups& groups) {
  session.out().TableHeader(kArchiveTopicTable);
  for (const auto& [name, group] : groups) {
    if (group.replicas.empty()) continue;
    const proto::ArchiveReportBody& report = group.replicas.front().report;
    for (const proto::ArchiveTopicEntry& topic : report.topics) {
      Json::Members members = ToJson(topic);
      members.emplace_back("brokerName", name);
      session.out().Row(kArchiveTopicTable,
                        {name, topic.topic, topic.messages, topic.bytes, Cell::Time(topic.oldest_ms)},
                        members);
    }
    if (report.topic_count > std::ssize(report.topics))
      session.ReportIncomplete(StrCat(name, " lists only the largest of ", report.topic_count, " topics"));
  }
}

std::string ArchiveStateText(const proto::ArchiveReportBody& report) {
  std::vector<std::string> failing;
  for (const auto& [count, current, operation] : report.errors) {
    if (!current.empty()) failing.push_back(operation);
  }
  return StrCat(proto::EnumName(report.state), failing.empty() ? "" : ",FAILING:", Join(failing, "+"));
}

std::string LaterUploadsText(const std::string& name, const proto::ArchiveReportBody& report) {
  return StrCat(name, ": ", FormatByteCount(report.later_bytes),
                " that were uploaded after the backup remain to be appended");
}

void ShowArchives(Session& session, const ArchiveGroups& groups) {
  Output& out = session.out();
  std::string errors;
  bool has_topics = false;
  out.TableHeader(kArchiveTable);
  for (const auto& [name, group] : groups) {
    for (const Status& failure : group.failures) session.ReportServerFailure(failure);
    for (const auto& [endpoint, report] : group.replicas) {
      const std::string address = endpoint.ToString();
      // A broker that lacks the request reports neither its name nor its role.
      const Cell master = report.broker_name.empty() ? Cell::Null() : Cell::YesNo(report.master);
      Json::Members members = ToJson(report);
      members.insert(members.begin(), {{"brokerName", name}, {"address", address}, {"master", master.json}});
      out.Row(kArchiveTable,
              {name, address, master, ArchiveStateText(report), report.bytes, report.lag_bytes,
               report.lag_ms / 1000, report.gap_bytes, report.directory.empty() ? "-" : report.directory},
              members);
      has_topics |= !report.topics.empty();
      if (report.master && report.state == proto::ArchiveState::kWaitingForFormatLevel)
        StrAppend(errors, name, ": to start tiered storage, run mqadmin raiseFormatLevel --level 2\n");
      if (report.master && report.later_bytes > 0) StrAppend(errors, LaterUploadsText(name, report), "\n");
      for (const auto& [count, current, operation] : report.errors) {
        StrAppend(errors, name, " ", address, ": ", Pluralize(count, operation + " error"),
                  current.empty() ? ", now resolved" : ", most recently: ", current, "\n");
      }
    }
  }
  if (has_topics || out.json()) {
    out.Line("");
    ShowArchivedTopics(session, groups);
  }
  if (!errors.empty()) out.Text("\n" + errors);
}

// Returns the masters that have an archive. A group that may have one, but has no master, is a failure.
std::vector<ArchiveReplica> MastersWithArchive(Session& session, const ArchiveGroups& groups) {
  std::vector<ArchiveReplica> masters;
  for (const auto& [name, group] : groups) {
    const ArchiveReplica* first = group.replicas.empty() ? nullptr : &group.replicas.front();
    if ((first == nullptr || !first->report.master) && !group.failures.empty()) {
      session.ReportServerFailure(group.failures.front());
    } else if (first == nullptr || !HasArchive(first->report.state)) {
      if (groups.size() > 1) session.Warn(StrCat("replica group ", name, " has no archive"));
    } else if (first->report.master) {
      masters.push_back(*first);
    } else {
      session.ReportServerFailure(
          {StatusCode::kFailedPrecondition,
           StrCat("this needs the master of ", name, ", but ", first->address.ToString(), " is a slave")});
    }
  }
  return masters;
}

void VerifyArchiveOf(Session& session, const ArchiveReplica& master) {
  const bool content = session.args().Has("content");
  const ArchiveCheck check = CheckArchive(session.cluster(), master.address, {.content = content});
  session.ClearProgress();
  const std::string& name = master.report.broker_name;
  Output& out = session.out();
  for (const auto& [bytes, key] : check.orphans)
    out.Line(StrCat(name, ": orphan ", key, ", ", FormatByteCount(bytes)));
  for (const std::string& problem : check.problems) out.Line(StrCat(name, ": problem: ", problem));
  out.Line(StrCat(name, check.status.ok() ? ": checked" : ": INCOMPLETE: checked only", " the ",
                  content ? "content" : "presence", " of ", Pluralize(check.objects, "object"), " with ",
                  FormatByteCount(check.bytes), "; ", Pluralize(std::ssize(check.problems), "problem"), ", ",
                  Pluralize(std::ssize(check.orphans), "orphan")));
  Json::Members members = ToJson(check);
  members.emplace_back("brokerName", name);
  out.Append("verifications", Json::Object(members));
  if (!check.problems.empty()) session.ReportNegativeResult();
  if (!check.status.ok())
    session.ReportServerFailure(
        check.status.Annotate(StrCat("the verification of ", name, " is incomplete")));
}

struct ArchiveAction {
  std::string_view name;  // Of the option, and on the wire.
  std::string_view past{};
  std::string_view warning{};
};
constexpr ArchiveAction kArchiveActions[] = {
    {"verify"},
    {"pause", "paused", "segments accumulate on the local disks until you resume"},
    {"resume", "resumed",
     "if this cluster was restored from a backup, the original must be gone for good, or each will delete "
     "the other's objects"},
    {"discard", "discarded",
     "all messages that are not on the local disks will be lost; the objects stay in the bucket until you "
     "delete them"}};

// A replica with a bucket would create another archive as soon as it became the master.
Status CheckNoReplicaHasBucket(const ArchiveGroup& group) {
  for (const auto& [address, report] : group.replicas) {
    if (!HasBucket(report.state)) continue;
    return {StatusCode::kFailedPrecondition,
            StrCat("nothing was changed: ", address.ToString(),
                   " has a bucket; remove tieredStoreUrl from all replicas and restart them first")};
  }
  return group.failures.empty() ? Status() : group.failures.front().Annotate("nothing was changed");
}

std::string_view ArchiveAccessError(const proto::ArchiveReportBody& report) {
  for (const auto& [count, current, operation] : report.errors) {
    if (operation == "access") return current;
  }
  return {};
}

// A master that finds its bucket emptied would give up the messages.
Status CheckNoSlaveFindsTheArchive(const ArchiveGroup& group) {
  if (group.replicas.empty()) return {};
  const proto::ArchiveReportBody& master = group.replicas.front().report;
  if (master.state != proto::ArchiveState::kOn || ArchiveAccessError(master).empty()) return {};
  for (const auto& [address, report] : group.replicas) {
    if (!HasBucket(report.state) || !ArchiveAccessError(report).empty()) continue;
    return {StatusCode::kFailedPrecondition, StrCat("nothing was changed: ", address.ToString(),
                                                    " still finds the archive; correct the master's "
                                                    "tieredStoreUrl or credentials, or retry in a minute")};
  }
  return group.failures.empty() ? Status() : group.failures.front().Annotate("nothing was changed");
}

void WarnOfDiscardedContent(Session& session, const proto::ArchiveReportBody& report) {
  int64_t messages = 0;
  for (const proto::ArchiveTopicEntry& topic : report.topics) messages += topic.messages;
  session.Warn(StrCat("the archive of ", report.broker_name, " holds ",
                      report.topic_count > std::ssize(report.topics) ? "more than " : "",
                      Pluralize(messages, "message"), " in ", Pluralize(report.topic_count, "topic"), ", ",
                      FormatByteCount(report.bytes), "; its objects remain in ", report.directory,
                      " under the former tieredStoreUrl"));
}

void WarnOfArchiveAccess(Session& session, const proto::ArchiveReportBody& report) {
  if (const std::string_view error = ArchiveAccessError(report); !error.empty())
    session.Warn(StrCat("the master of ", report.broker_name, " cannot access the archive: ", error));
}

void PrintLaterUploads(Session& session, const std::string& name,
                       const proto::ArchiveVerificationBody& later) {
  session.out().Line(StrCat(name, " uploaded ", Pluralize(later.later_segments, "segment"),
                            " after the backup, with about this many messages:"));
  session.out().TableHeader(kLaterTopicTable);
  for (const auto& [emptied, messages, skipped, topic] : later.later_topics)
    session.out().Row(kLaterTopicTable, {name, topic, messages, skipped, Cell::YesNo(emptied)});
}

// Returns the report with the uploads after the backup, which has none unless the master was restored.
Result<proto::ArchiveVerificationBody> PreviewLaterUploads(Session& session, const ArchiveReplica& master) {
  if (!master.report.restored) return proto::ArchiveVerificationBody();
  const std::string& name = master.report.broker_name;
  auto later = FindLaterUploads(session.cluster(), master.address);
  if (!later.ok()) {
    return later.status().Annotate(
        StrCat("cannot list what ", name, " uploaded after the backup, which --skip-later abandons"));
  }
  if (later->later_segments > 0) PrintLaterUploads(session, name, *later);
  return later;
}

void WarnOfSkippedUploads(Session& session, const ArchiveReplica& master) {
  const proto::ArchiveReportBody& report = master.report;
  const auto later = PreviewLaterUploads(session, master);
  if (!later.ok()) session.Warn(later.status().text());
  if (report.later_bytes > 0) session.Warn(LaterUploadsText(report.broker_name, report));
  if (report.later_bytes > 0 || (later.ok() && later->later_segments > 0))
    session.Warn(StrCat("--skip-later abandons these messages of ", report.broker_name, " permanently"));
}

// Returns whether the master has anything to append.
Result<bool> WarnOfAppendedUploads(Session& session, const ArchiveReplica& master) {
  const auto later = PreviewLaterUploads(session, master);
  if (!later.ok()) return later.status().Annotate("nothing was changed");
  if (std::ranges::any_of(later->later_topics, &proto::LaterTopicEntry::skipped_messages)) {
    session.Warn(
        "messages of queues that the backup lacks are skipped; to keep them, first create their topics or "
        "add queues, until --dry-run shows none");
  }
  if (std::ranges::any_of(later->later_topics, &proto::LaterTopicEntry::emptied))
    session.Warn("a topic that was deleted or purged since the backup lacks the messages sent in between");
  return later->later_segments > 0 || master.report.later_bytes > 0;
}

// The master needs no client for this, and its successor continues.
Status AwaitLaterUploads(Session& session, const ArchiveReplica& master) {
  const std::string& name = master.report.broker_name;
  for (;; session.admin().Pause(Millis(500))) {
    const auto report = session.admin().Call(&net::ArchiveStub::GetReport, master.address,
                                             proto::GetArchiveReportRequestHeader{.topics_max = 0});
    if (!report.ok()) return report.status().Annotate("the group continues by itself; see mqadmin archive");
    if (report->later_bytes > 0 && report->state == proto::ArchiveState::kOn) {
      session.ReportProgress(StrCat(LaterUploadsText(name, *report), " (", ArchiveStateText(*report), ")"));
      continue;
    }
    session.ClearProgress();
    if (report->later_bytes > 0) return {StatusCode::kFailedPrecondition, name + " was paused meanwhile"};
    if (report->gap_bytes > master.report.gap_bytes) {
      return {StatusCode::kCorrupt,
              StrCat(name, " skipped ", FormatByteCount(report->gap_bytes - master.report.gap_bytes),
                     " of messages whose objects are missing or corrupt; its log names them")};
    }
    session.out().Message(StrCat(name, " has appended the messages that were uploaded after the backup"));
    return {};
  }
}

Status ChangeArchives(Session& session, const std::vector<ArchiveReplica>& masters,
                      const ArchiveAction& action) {
  std::vector<Endpoint> addresses;
  std::vector<std::string> names;
  std::vector<ArchiveReplica> appending;
  const bool skips_later = session.args().Has("skip-later");
  for (const auto& [address, report] : masters) {
    addresses.push_back(address);
    names.push_back(report.broker_name);
    if (action.name == "discard") WarnOfDiscardedContent(session, report);
    if (action.name != "resume") continue;
    WarnOfArchiveAccess(session, report);
    if (skips_later) {
      WarnOfSkippedUploads(session, {address, report});
      continue;
    }
    const Result<bool> appends = WarnOfAppendedUploads(session, {address, report});
    if (!appends.ok()) return appends.status();
    if (*appends) appending.push_back({address, report});
  }
  session.Warn(action.warning);
  const std::string what = StrCat(action.name, " the archive");
  const std::string_view later = skips_later         ? ", and give up the uploads after the backup"
                                 : appending.empty() ? ""
                                                     : ", and append these messages again at new offsets";
  if (Status confirmed = session.Confirm(StrCat(what, " of ", Join(names, ", "), later)); !confirmed.ok())
    return confirmed;
  const auto report = [&](const Endpoint& master) {
    session.ReportSuccess(StrCat(action.past, " the archive on ", master.ToString()));
  };
  if (!appending.empty()) session.admin().set_timeout(kArchiveRequestTimeoutMin);
  Status status = session.ChangeAll(what, addresses, report, &net::ArchiveStub::Change,
                                    std::string(skips_later ? "resumeSkippingLater" : action.name));
  for (const ArchiveReplica& master : appending) {
    if (status.ok() && !session.dry_run()) status = AwaitLaterUploads(session, master);
  }
  return status;
}

Status RunArchive(Session& session) {
  const Arguments& args = session.args();
  const ArchiveAction* action = nullptr;
  for (const ArchiveAction& candidate : kArchiveActions) {
    if (args.Has(candidate.name) && std::exchange(action, &candidate) != nullptr)
      return UsageError("specify only one of --verify, --pause, --resume and --discard");
  }
  if (args.Has("content") && !args.Has("verify")) return UsageError("option --content needs --verify");
  if (args.Has("skip-later") && !args.Has("resume")) return UsageError("option --skip-later needs --resume");
  if ((args.Has("resume") || args.Has("discard")) && !args.Has("brokerAddr") && !args.Has("clusterName"))
    return UsageError(StrCat("option --", action->name, " needs --brokerAddr or --clusterName"));
  const auto groups = FetchArchiveGroups(
      session, action == nullptr || args.Has("discard") ? proto::kArchiveTopicsListedMax : 0);
  if (!groups.ok()) return groups.status();
  if (action == nullptr) {
    ShowArchives(session, *groups);
    return {};
  }
  const std::vector<ArchiveReplica> masters = MastersWithArchive(session, *groups);
  if (masters.empty()) {
    if (!session.server_failure().ok()) return session.server_failure();
    return {
        StatusCode::kFailedPrecondition,
        "there is no archive; tiered storage needs OrbitMQ brokers with tieredStoreUrl, at format level 2"};
  }
  if (args.Has("verify")) {
    for (const ArchiveReplica& master : masters) VerifyArchiveOf(session, master);
    return {};
  }
  for (const auto& [name, group] : *groups) {
    if (Status s = args.Has("discard") ? CheckNoReplicaHasBucket(group) : Status(); !s.ok()) return s;
    if (Status s = args.Has("resume") ? CheckNoSlaveFindsTheArchive(group) : Status(); !s.ok()) return s;
  }
  return ChangeArchives(session, masters, *action);
}

constexpr CliOption kArchiveOptions[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of one broker (default: all brokers)"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional, "cluster name"},
    {"", "verify", ValueKind::kFlag, Need::kOptional,
     "check that every object exists, and list orphans; exit with 5 if an object is missing or corrupt"},
    {"", "content", ValueKind::kFlag, Need::kOptional,
     "with --verify: download every object and check its checksums"},
    {"", "pause", ValueKind::kFlag, Need::kOptional, "stop uploading and deleting objects"},
    {"", "resume", ValueKind::kFlag, Need::kOptional,
     "with -b or -c: end a pause or a restore, or else give up the messages of an emptied bucket"},
    {"", "skip-later", ValueKind::kFlag, Need::kOptional,
     "with --resume: do not append the messages again that were uploaded after the restored backup"},
    {"", "discard", ValueKind::kFlag, Need::kOptional,
     "with -b or -c: forget the archive and its messages, once no replica has tieredStoreUrl"}};

constexpr CommandSpec kArchiveCommands[] = {
    {"archive", "Clusters", "Show, verify, pause, resume or discard the archive of tiered storage",
     kArchiveOptions, "mqadmin archive -c DefaultCluster", ServerRequirement::kNameServerOptional,
     RunArchive}};

}  // namespace

std::span<const CommandSpec> ArchiveCommands() { return kArchiveCommands; }

}  // namespace orbitmq::tools
