// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/retention_findings.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "tools/admin/diagnose/replica_findings.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

using RetentionEntry = proto::TopicRetentionEntry;

constexpr size_t kRetentionTopicsNamedMax = 5;

std::string RetentionSizeText(double bytes) {
  constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
  size_t unit = 0;
  for (; bytes >= 10 * 1024 && unit + 1 < std::size(kUnits); ++unit) bytes /= 1024;
  return StrCat(static_cast<int64_t>(std::clamp(bytes, 0.0, 1e15)), " ", kUnits[unit]);
}

// Keeps the topics with the largest `key`, and returns a note about the others.
std::string KeepLargestTopics(std::vector<RetentionEntry>& topics, int64_t RetentionEntry::*key) {
  std::ranges::stable_sort(topics, std::greater<>(), key);
  if (topics.size() <= kRetentionTopicsNamedMax) return {};
  const size_t omitted = topics.size() - kRetentionTopicsNamedMax;
  topics.resize(kRetentionTopicsNamedMax);
  return StrCat(" (and ", omitted, " more; see mqadmin topicRetention)");
}

using proto::ArchiveState;

constexpr Millis kUploadLagMax = std::chrono::minutes(15);
constexpr Millis kArchiveGapReportedFor = std::chrono::hours(24);
constexpr size_t kArchiveErrorBytesMax = 512;

std::string ArchiveErrorRemedy(const std::string& operation) {
  if (operation == "catalog") return "check that the master accepts sends, and see its log";
  return StrCat(
      operation == "upload" ? "if the error names a record or a queue, this broker's store is corrupt: move "
                              "the master with mqadmin electMaster, and run mqstore verify. Otherwise "
                            : "",
      "check the bucket, and this broker's tieredStore options and credentials",
      operation == "read" ? "; find missing or corrupt objects with mqadmin archive --verify --content" : "");
}

void ExamineArchiveReplica(const BrokerSnapshot& broker, FindingList& findings) {
  const proto::ArchiveReportBody& archive = *broker.archive;
  if (archive.state == ArchiveState::kNoUrl) {
    findings.push_back({archive.master ? Severity::kError : Severity::kWarning, LocationOf(broker),
                        "the replica group has an archive, but this broker has no tieredStoreUrl, so it can "
                        "neither read nor extend it",
                        "set tieredStoreUrl and restart the broker; to turn tiered storage off instead, see "
                        "mqadmin help archive for --discard"});
  }
  if (HasBucket(archive.state) && !broker.config.empty() && !HasController(broker) && broker.replication &&
      !broker.replication->ha_connection_info.empty()) {
    findings.push_back(
        {Severity::kWarning, LocationOf(broker),
         "uses tiered storage and has slaves, but no controllers; the slaves cannot read the archive",
         "move the replica group to controllers (enableControllerMode=true), or remove its slaves"});
  }
  // In the other states, the errors only repeat the finding about the state.
  if (!HasBucket(archive.state) || archive.state == ArchiveState::kWaitingForFormatLevel) return;
  for (const auto& [count, current, operation] : archive.errors) {
    if (current.empty()) continue;
    findings.push_back({archive.master && operation == "access" ? Severity::kError : Severity::kWarning,
                        LocationOf(broker),
                        StrCat("tiered storage: ", Pluralize(count, Printable(operation) + " error"),
                               ", most recently: ", Printable(current, kArchiveErrorBytesMax)),
                        ArchiveErrorRemedy(operation)});
  }
}

// All replicas read these facts from the log, so one of them speaks for the group.
void ExamineArchiveProgress(const BrokerSnapshot& broker, int64_t now_ms, FindingList& findings) {
  const proto::ArchiveReportBody& archive = *broker.archive;
  const std::string waiting = StrCat(FormatByteCount(archive.lag_bytes), " await their upload");
  if (archive.state == ArchiveState::kWaitingForFormatLevel) {
    findings.push_back({Severity::kWarning, broker.name, "tiered storage needs format level 2; " + waiting,
                        "once you no longer need to roll back: mqadmin raiseFormatLevel --level 2"});
  } else if (archive.state == ArchiveState::kPaused) {
    findings.push_back(
        {Severity::kWarning, broker.name,
         archive.restored ? "tiered storage is paused after a restore; a resume recovers the later uploads"
                          : "tiered storage is paused; " + waiting,
         StrCat("unless this is a restored copy whose original still exists: mqadmin archive --resume -b ",
                ShellWord(broker.address))});
  } else if (archive.state == ArchiveState::kOn && UploadsAreOverdue(broker)) {
    findings.push_back({Severity::kWarning, broker.name,
                        StrCat("tiered storage is ", archive.lag_ms / 60'000, " minutes behind; ", waiting),
                        "none if mqadmin archive shows that the lag is shrinking; otherwise check the bucket "
                        "and the bandwidth to it before the disks fill"});
  }
  if (archive.gap_bytes > 0 && archive.last_gap_ms > now_ms - kArchiveGapReportedFor.count()) {
    findings.push_back(
        {Severity::kWarning, broker.name,
         StrCat(
             "tiered storage has a gap from the last 24 hours: segments were deleted before their upload, ",
             FormatByteCount(archive.gap_bytes), " in total"),
         "their messages are lost; add disk space, or set cleanFileForciblyEnable=false to reject sends "
         "instead"});
  }
}

std::string RetentionOptionOf(const BrokerSnapshot& broker, std::string_view key) {
  const auto found = broker.config.find(std::string(key));
  return found == broker.config.end() ? "" : Printable(Trim(found->second));
}

std::string RuntimeValueOf(const BrokerSnapshot& broker, const std::string& key) {
  const auto found = broker.runtime.find(key);
  return found == broker.runtime.end() ? "" : found->second;
}

// Both show the same fileReservedTime, but only one of them has it written.
void CompareUnreadHold(const BrokerSnapshot& slave, const BrokerSnapshot& master, FindingList& findings) {
  const std::string own = RuntimeValueOf(slave, "keepsUnread");
  const std::string theirs = RuntimeValueOf(master, "keepsUnread");
  if (own.empty() || theirs.empty() || own == theirs ||
      RetentionOptionOf(slave, "fileReservedTime") != RetentionOptionOf(master, "fileReservedTime"))
    return;
  findings.push_back({Severity::kWarning, LocationOf(slave),
                      StrCat("a retention time is set only ", own == "true" ? "on the master" : "here",
                             ", so only the other replica keeps unread messages and dead letters beyond it"),
                      "set fileReservedTime and tieredStoreFileReservedTime on all replicas or on none"});
}

// An entry has the group, the topic, the age of the oldest message in hours, and the bytes of log from there.
void ExamineUnreadHolders(const BrokerSnapshot& broker, FindingList& findings) {
  // Slaves keep the same messages as their master.
  for (size_t rank = 0; broker.id == kMasterId && rank < kRetentionTopicsNamedMax; ++rank) {
    const std::string entry = RuntimeValueOf(broker, StrCat("unreadHolder_", rank));
    const auto words = Split(entry, ' ');
    if (words.size() != 4) return;
    const bool dead = IsDlqTopic(words[1]);
    const bool more =
        rank + 1 == kRetentionTopicsNamedMax && broker.runtime.contains(StrCat("unreadHolder_", rank + 1));
    findings.push_back(
        {Severity::kWarning, broker.name,
         StrCat("group ", Printable(words[0]), " has ",
                dead ? "dead letters" : StrCat("unread messages in topic ", Printable(words[1])),
                " that are up to ", Printable(words[2]), " hours old; they keep ",
                RetentionSizeText(ParseDouble(words[3]).value_or(0)),
                " of commit log from expiring, and are deleted once they have expired and the disk is short "
                "of space",
                more ? " (and more; see the metric rocketmq_unread_held_bytes)" : ""),
         dead ? StrCat("resend or export them (mqadmin deadLetters -g ", ShellWord(words[0]),
                       "), then run mqadmin purgeTopic -t ", ShellWord(words[1]))
              : StrCat("start its consumers; if the group is abandoned: mqadmin deleteSubGroup -c ",
                       ShellWord(broker.cluster), " -g ", ShellWord(words[0]), " -r true")});
  }
}

void ExamineClockJump(const BrokerSnapshot& broker, FindingList& findings) {
  const auto minutes = ParseInt<int64_t>(RuntimeValueOf(broker, "clockJumpMinutes"));
  const auto wait = ParseInt<int64_t>(RuntimeValueOf(broker, "clockJumpWaitMinutes"));
  if (!minutes || !wait) return;
  findings.push_back(
      {Severity::kWarning, LocationOf(broker),
       StrCat("the clock has jumped forward by ",
              *minutes < 120 ? Pluralize(*minutes, "minute") : Pluralize(*minutes / 60, "hour"),
              "; retention keeps the messages that have expired by it for another ",
              Pluralize(*wait, "minute")),
       "if the clock is wrong, correct it before then; none if it is right, as after a suspend"});
}

// Reports where `broker` differs from `other`, which is its master or that of another group.
void CompareRetention(const BrokerSnapshot& broker, const BrokerSnapshot& other, FindingList& findings) {
  for (const std::string_view key : proto::kRetentionOptions) {
    const std::string own = RetentionOptionOf(broker, key);
    const std::string theirs = RetentionOptionOf(other, key);
    if (own.empty() || theirs.empty() || own == theirs) continue;
    const bool same_group = broker.name == other.name;
    findings.push_back(
        {Severity::kWarning, same_group ? LocationOf(broker) : broker.name,
         StrCat(key, " is ", own, " here and ", theirs, " on ",
                same_group ? "the master: after a failover, consumers may skip messages"
                           : other.name + ": a topic on both keeps only a part of its older messages"),
         StrCat(same_group ? "set" : "unless this is intended, set",
                " one value: mqadmin updateBrokerConfig -c ", ShellWord(broker.cluster), " -k ",
                ShellWord(key), " -v VALUE")});
  }
}

void ExamineOverriddenRetention(const std::vector<const BrokerSnapshot*>& replicas, FindingList& findings) {
  for (const std::string_view key : proto::kRetentionOptions) {
    for (const BrokerSnapshot* replica : replicas) {
      const std::string value = RetentionOptionOf(*replica, key);
      const std::string configured = RetentionOptionOf(*replica, StrCat(key, proto::kConfiguredSuffix));
      if (configured.empty() || configured == value) continue;
      findings.push_back({Severity::kHint, replica->name,
                          StrCat(key, "=", value, " was set for the replica group and is in effect; ",
                                 replica->address, " is configured with ", configured),
                          "put the value that you want into the configuration files, for new replica groups, "
                          "and set it with mqadmin "
                          "updateBrokerConfig -c"});
      break;
    }
  }
}

}  // namespace

void ExamineRetentionOptions(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::map<std::string, std::vector<const BrokerSnapshot*>> groups;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (!broker.config.empty()) groups[broker.name].push_back(&broker);
  }
  std::map<std::string, const BrokerSnapshot*> first_of_cluster;
  for (const auto& [name, replicas] : groups) {
    ExamineOverriddenRetention(replicas, findings);
    const BrokerSnapshot& master = *replicas.front();  // They are sorted by id.
    if (master.id != kMasterId) continue;
    for (const BrokerSnapshot* replica : replicas) {
      CompareRetention(*replica, master, findings);
      CompareUnreadHold(*replica, master, findings);
    }
    CompareRetention(master, *first_of_cluster.try_emplace(master.cluster, &master).first->second, findings);
  }
}

std::vector<RetentionFinding> ExamineTopicRetention(const proto::TopicRetentionBody& broker) {
  // A log that is younger than an hour counts as an hour old, so that a first burst is not extrapolated.
  const double log_hours = std::max(1.0, static_cast<double>(broker.log_age_ms) / 3'600'000);
  const double bytes_per_hour = static_cast<double>(broker.log_bytes) / log_hours;
  const auto bytes_max = static_cast<double>(broker.log_bytes_max);
  const auto needed_bytes = [bytes_per_hour](const RetentionEntry& topic) {
    return bytes_per_hour * static_cast<double>(topic.reserve_hours);
  };
  std::vector<RetentionEntry> at_risk;
  std::vector<RetentionEntry> holding;
  for (const RetentionEntry& topic : broker.topics) {
    const bool longer = !topic.tiered && topic.reserve_hours > broker.file_reserved_hours;
    if (longer && topic.oldest_age_ms && needed_bytes(topic) > bytes_max) at_risk.push_back(topic);
    if (topic.held_bytes > 0) holding.push_back(topic);
  }
  const std::string outcome = broker.limit_option == "cleanFileForciblyEnable"
                                  ? "the disk is nearly full"
                                  : StrCat(Printable(broker.limit_option), " deletes its messages");
  std::vector<RetentionFinding> findings;
  std::string more = KeepLargestTopics(at_risk, &RetentionEntry::reserve_hours);
  for (const RetentionEntry& topic : at_risk) {
    findings.push_back(
        {true,
         StrCat("topic ", Printable(topic.topic), " needs ", RetentionSizeText(needed_bytes(topic)),
                " of commit log for reserve.time=", topic.reserve_hours, " at ",
                RetentionSizeText(bytes_per_hour), " per hour, but ", outcome, " when the log reaches ",
                RetentionSizeText(bytes_max), "; it has ",
                RetentionSizeText(static_cast<double>(broker.log_bytes)),
                &topic == &at_risk.back() ? more : ""),
         "add disk space or raise that limit, lower reserve.time with mqadmin updateTopic, or move the topic "
         "to a broker with less traffic"});
  }
  more = KeepLargestTopics(holding, &RetentionEntry::held_bytes);
  for (const RetentionEntry& topic : holding) {
    findings.push_back(
        {false,
         StrCat("topic ", Printable(topic.topic), " holds ",
                RetentionSizeText(static_cast<double>(topic.held_bytes)),
                " of commit log beyond fileReservedTime, because of reserve.time=", topic.reserve_hours,
                &topic == &holding.back() ? more : ""),
         "none if this is intended; to free the space, lower reserve.time with mqadmin updateTopic"});
  }
  return findings;
}

void ExamineLiteExpiration(const BrokerSnapshot& broker, const proto::TopicRetentionBody& log,
                           FindingList& findings) {
  using std::chrono::hours;
  using std::chrono::minutes;
  if (!broker.archive || !HasBucket(broker.archive->state)) return;
  std::pair<minutes, std::string> longest;
  for (const auto& [name, topic] : broker.topics) {
    if (!proto::IsLiteParent(topic)) continue;
    const minutes retained = proto::ReserveTimeOf(topic).value_or(hours(log.file_reserved_hours));
    longest =
        std::max(longest, {std::min(retained, proto::LiteExpirationOf(topic).value_or(retained)), name});
  }
  // The local log is short, so only its first minutes count as a burst.
  const double log_minutes = std::max(10.0, static_cast<double>(log.log_age_ms) / 60'000);
  const double needed =
      static_cast<double>(log.log_bytes) / log_minutes * static_cast<double>(longest.first.count());
  if (needed <= static_cast<double>(log.log_bytes_max)) return;
  findings.push_back({Severity::kWarning, LocationOf(broker),
                      StrCat("the lite topics of ", Printable(longest.second),
                             " keep the log on the local disk for at least ", longest.first.count(),
                             " minutes, which needs ", RetentionSizeText(needed), ", but there is space for ",
                             RetentionSizeText(static_cast<double>(log.log_bytes_max))),
                      "set a shorter lite.topic.expiration with mqadmin updateTopic, or add disk space"});
}

void ExamineLogHolder(const BrokerSnapshot& broker, FindingList& findings) {
  ExamineUnreadHolders(broker, findings);
  ExamineClockJump(broker, findings);
  const auto holder = broker.runtime.find("commitLogHeldBy");
  if (holder == broker.runtime.end()) return;
  findings.push_back(
      {Severity::kHint, LocationOf(broker),
       StrCat("the oldest segment is due for deletion, but is kept for ", Printable(holder->second, 512)),
       "none while the disk has space; otherwise see the broker's log, or purge the topic"});
}

bool UploadsAreOverdue(const BrokerSnapshot& broker) {
  return broker.archive && broker.archive->lag_ms > kUploadLagMax.count();
}

void ExamineArchives(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::map<std::string, std::vector<const BrokerSnapshot*>> groups;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (broker.archive) groups[broker.name].push_back(&broker);
  }
  for (const auto& [name, replicas] : groups) {
    ExamineArchiveProgress(*replicas.front(), snapshot.collected_ms, findings);  // They are sorted by id.
    const auto with_bucket = std::ranges::find_if(
        replicas, [](const auto* replica) { return HasBucket(replica->archive->state); });
    for (const BrokerSnapshot* replica : replicas) {
      ExamineArchiveReplica(*replica, findings);
      if (with_bucket == replicas.end() || replica->archive->state != ArchiveState::kOff) continue;
      findings.push_back({Severity::kWarning, LocationOf(*replica),
                          StrCat("has no tieredStoreUrl, unlike ", (*with_bucket)->address),
                          "set the same tieredStoreUrl on all replicas, and restart them one at a time"});
    }
  }
}

}  // namespace orbitmq::tools
