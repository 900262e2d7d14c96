// SPDX-License-Identifier: Apache-2.0
// mqstore dumps, verifies, repairs, backs up and restores a message store.
#include <sys/stat.h>
#include <unistd.h>

#include <cinttypes>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include <gflags/gflags.h>

#include "common/base/strings.h"
#include "common/base/terminal_text.h"
#include "common/env/log_sinks.h"
#include "common/env/real_file_system.h"
#include "common/process/flags.h"
#include "common/process/mapping_faults.h"
#include "remoting/transport/real_env.h"
#include "tools/json/json_value.h"
#include "tools/mqstore/backup_commands.h"
#include "tools/mqstore/dump.h"
#include "tools/mqstore/repair.h"
#include "tools/mqstore/verify.h"

DEFINE_bool(h, false, "print this help, then exit");
DEFINE_string(topic, "", "dump: only this topic");
DEFINE_int32(queue, -1, "dump: only this queue id");
DEFINE_string(from, "",
              "dump: only messages stored at or after this time: epoch ms, or UTC as 2026-01-31T13:45:10");
DEFINE_string(to, "", "dump: only messages stored before this time");
DEFINE_int64(from_offset, -1, "dump: only messages at or after this log offset");
DEFINE_int64(to_offset, -1, "dump: only messages before this log offset");
DEFINE_string(key, "", "dump: only messages with this key or unique key");
DEFINE_int64(limit, -1, "dump: maximum number of messages to print");
DEFINE_bool(text, false,
            "dump: print UTF-8 bodies as decompressed text instead of the stored bytes in base64");
DEFINE_bool(no_body, false, "dump: omit message bodies");
DEFINE_bool(json, false, "print one JSON object per line; for verify, the findings and then the totals");
DEFINE_bool(dry_run, false, "repair, restore, prune-backups: print the plan without changing anything");
DEFINE_bool(yes, false, "repair, restore, prune-backups: skip the confirmation prompt");
DEFINE_bool(rebuild, false, "repair: rebuild queues and index even if no corruption is found");
DEFINE_bool(accept_loss, false, "repair: also discard corrupt records that another replica may have");
DEFINE_int64(id, 0, "restore, verify-backups: the backup's number; 0 = restore the newest, verify all");
DEFINE_int64(keep, 0, "prune-backups: how many of the newest backups to keep");
DEFINE_bool(full, false, "backup: also rewrite the data that BACKUPS already holds, in case it is corrupt");
DEFINE_bool(take_over, false,
            "backup, prune-backups: become the one host that writes an s3:// prefix, and break its lock");
DEFINE_string(commit_log, "", "storePathCommitLog, if it is not DIR/commitlog");
DEFINE_string(linked_dirs, "",
              "comma-separated directories to which symbolic links in DIR may lead; others are errors");
DEFINE_int64(segment_bytes, 0, "mappedFileSizeCommitLog; 0 = use the size of the first log file");
DEFINE_int32(index_slots, 0, "maxHashSlotNum, if maxIndexNum is not four times this value");
DEFINE_bool(no_lock, false,
            "dump, verify: read the store while a broker is running; concurrent writes may appear corrupt");

namespace orbitmq::tools {
namespace {

constexpr int kExitCorruption = 1;
constexpr int kExitCannotRead = 3;

constexpr char kHelp[] =
    R"(inspect, repair and back up an OrbitMQ or Apache RocketMQ message store (4.9, or 5.x with the
default file formats). DIR is the broker's storePathRootDir. Only backup works while the broker runs.

  mqstore dump DIR     print messages as JSON, one per line, in log order
  mqstore verify DIR   check all records, queues, index, checkpoints and config/*.json (read-only)
  mqstore repair DIR   truncate a torn tail, skip corrupt ranges, rebuild queues and index from the log;
                       keep all other records and back up replaced data to DIR/orbitmq/repair-TIME

  mqstore backup DIR BACKUPS       add an incremental backup to BACKUPS
  mqstore restore BACKUPS DIR      verify a backup and restore it; move an existing store to DIR/replaced-TIME
  mqstore list-backups BACKUPS     list the backups
  mqstore verify-backups BACKUPS   check the backups against their checksums
  mqstore prune-backups BACKUPS    remove all but the newest --keep backups

BACKUPS is a directory, or s3://BUCKET[/PREFIX][?endpoint=URL&region=REGION&caFile=PATH] with credentials from
the standard AWS_* environment variables, a credentials file, or the machine's role.

exit code: 0 success, 1 corruption found (repair: remains), 2 usage error, 3 store unreadable or in use

examples:
  mqstore dump ./data --topic orders --key 4711 --text
  mqstore dump ./data --from '2026-01-31 12:00' --no-body | wc -l
  mqstore verify ./data --json > findings.jsonl
  mqstore repair ./data --dry-run
  mqstore backup ./data /backup/broker-a
  mqstore backup ./data 's3://backups/broker-a?region=eu-west-1'
  mqstore restore /backup/broker-a ./data --id 7)";

void PrintJson(const Json& object) { std::printf("%s\n", TerminalSafeJson(object.text()).c_str()); }

void PrintJsonError(std::string_view text) {
  if (FLAGS_json) PrintJson(Json::Object({{"error", text}}));
}

int Fail(int code, const Status& why) {
  PrintJsonError(why.text());
  std::fflush(stdout);  // Keeps the error last if both streams go to one file.
  std::fprintf(stderr, "mqstore: %s\n", TerminalSafe(why.text()).c_str());
  return code;
}

int Usage(std::string_view what) {
  PrintJsonError(what);
  std::fprintf(stderr, "mqstore: %s; see mqstore -h\n", TerminalSafe(what).c_str());
  return process::kExitUsage;
}

Result<DumpFilter> FilterFromFlags() {
  DumpFilter filter;
  if (!FLAGS_topic.empty()) filter.topic = FLAGS_topic;
  if (FLAGS_queue >= 0) filter.queue = FLAGS_queue;
  if (FLAGS_from_offset >= 0) filter.from_offset = LogOffset{FLAGS_from_offset};
  if (FLAGS_to_offset >= 0) filter.to_offset = LogOffset{FLAGS_to_offset};
  if (!FLAGS_key.empty()) filter.key = FLAGS_key;
  if (FLAGS_limit >= 0) filter.limit = FLAGS_limit;
  for (const auto& [flag, target] :
       {std::pair{&FLAGS_from, &filter.from}, std::pair{&FLAGS_to, &filter.to}}) {
    if (flag->empty()) continue;
    auto time = ParseDumpTime(*flag);
    if (!time.ok()) return time.status();
    *target = *time;
  }
  if (FLAGS_text && FLAGS_no_body)
    return Status(StatusCode::kInvalidArgument, "--text and --no-body are mutually exclusive");
  return filter;
}

int Dump(StoreDirectory& store, const DumpFilter& filter) {
  const BodyForm form = FLAGS_no_body ? BodyForm::kNone : FLAGS_text ? BodyForm::kText : BodyForm::kBase64;
  auto dumped = DumpStore(store, filter, form, stdout);
  if (!dumped.ok()) return Fail(kExitCannotRead, dumped.status());
  if (dumped->printed == 0) std::fputs("mqstore: no matching messages\n", stderr);
  return dumped->corrupt_ranges > 0 ? kExitCorruption : 0;
}

void PrintJsonFindings(const VerifyResult& result) {
  for (const Finding& finding : result.findings.list()) PrintJson(FindingJson(finding));
  PrintJson(Json::Object({{"messages", result.messages},
                          {"records", result.records},
                          {"queues", result.queues},
                          {"queueEntries", result.queue_entries},
                          {"indexEntries", result.index_entries},
                          {"logBegin", result.log_begin.value},
                          {"logEnd", result.log_end.value},
                          {"corruptions", result.findings.corruption_count()},
                          {"notes", result.findings.note_count()}}));
}

void PrintFindings(const VerifyResult& result) {
  if (FLAGS_json) return PrintJsonFindings(result);
  for (const Finding& finding : result.findings.list()) std::printf("%s\n", FindingText(finding).c_str());
  for (const auto& [kind, count] : result.findings.omitted()) {
    std::printf("and %" PRId64 " more findings of kind: %s\n", count, kind.c_str());
  }
  std::printf("%" PRId64 " messages in %" PRId64 " records from log offset %" PRId64 " to %" PRId64
              ", %" PRId64 " queues with %" PRId64 " entries, %" PRId64 " index entries: %" PRId64
              " corrupt, %" PRId64 " notes%s\n",
              result.messages, result.records, result.log_begin.value, result.log_end.value, result.queues,
              result.queue_entries, result.index_entries, result.findings.corruption_count(),
              result.findings.note_count(),
              result.crashed ? " (the broker is running, or did not shut down cleanly)" : "");
}

int Verify(StoreDirectory& store) {
  auto result = VerifyStore(store);
  if (!result.ok()) return Fail(kExitCannotRead, result.status());
  PrintFindings(*result);
  return result->findings.corruption_count() > 0 ? kExitCorruption : 0;
}

// With --json, standard output has only JSON.
std::FILE* TextOutput() { return FLAGS_json ? stderr : stdout; }

bool Confirm() {
  if (FLAGS_yes) return true;
  std::fprintf(TextOutput(), "Proceed? [y/N] ");
  std::fflush(stdout);
  char answer[16] = {};
  return std::fgets(answer, sizeof(answer), stdin) != nullptr && (answer[0] == 'y' || answer[0] == 'Y');
}

int Repair(Env& env, std::unique_ptr<StoreDirectory> store, const StoreLocation& location) {
  auto found = VerifyStore(*store);
  if (!found.ok()) return Fail(kExitCannotRead, found.status());
  PrintFindings(*found);
  StoreRepair repair(env, location, *found);
  auto plan =
      repair.Plan(*store, FLAGS_rebuild ? StoreRepair::Rebuild::kAlways : StoreRepair::Rebuild::kIfNeeded);
  if (!plan.ok()) return Fail(kExitCorruption, plan.status());
  if (plan->empty()) {
    std::fprintf(TextOutput(), "nothing that repair can fix\n");
    return found->findings.corruption_count() > 0 ? kExitCorruption : 0;
  }
  if (Status s = repair.CheckNoAvoidableLoss(*store); !s.ok() && !FLAGS_accept_loss)
    return Fail(kExitCorruption, s);
  std::fprintf(TextOutput(), "repair will:\n");
  for (const std::string& step : *plan) std::fprintf(TextOutput(), "  - %s\n", TerminalSafe(step).c_str());
  if (!found->log_corruption.empty()) {
    std::fprintf(TextOutput(),
                 "warning: a repair does not recover the corrupt messages; prefer an intact replica\n");
  }
  if (FLAGS_dry_run) return found->findings.corruption_count() > 0 ? kExitCorruption : 0;
  if (!FLAGS_yes && isatty(STDIN_FILENO) != 1)
    return Usage("repair needs confirmation, but standard input is not a terminal: pass --yes");
  if (!Confirm()) {
    std::fprintf(TextOutput(), "nothing was changed\n");
    return found->findings.corruption_count() > 0 ? kExitCorruption : 0;
  }
  Status done = repair.Run(*store);
  store.reset();
  if (!done.ok())
    return Fail(kExitCannotRead,
                done.Annotate(
                    "repair did not complete; fix the cause, and run it again before you start the broker"));
  std::fprintf(TextOutput(), "done; the original data is backed up in %s\n",
               repair.backup_directory().c_str());
  auto again = StoreDirectory::Open(env.files(), env.log(), location);
  if (!again.ok()) return Fail(kExitCannotRead, again.status());
  const int code = Verify(**again);
  int64_t discarded = 0;
  for (const LogWalk::Corruption& range : found->log_corruption) discarded += range.end - range.begin;
  if (discarded > 0)
    std::fprintf(TextOutput(), "the messages in %" PRId64 " bytes of the log were discarded\n", discarded);
  return code;
}

std::string WithoutTrailingSlashes(std::string_view directory) {
  while (directory.size() > 1 && directory.ends_with('/')) directory.remove_suffix(1);
  return std::string(directory);
}

void PrintLogLine(LogLevel, std::string_view line) {
  std::fprintf(stderr, "mqstore: %.*s\n", static_cast<int>(line.size()), line.data());
}

// mqstore often runs as root, and the broker's account could plant a link to any file.
LinkRules LinkRulesFor(std::vector<std::string> directories) {
  directories.push_back(WithoutTrailingSlashes(FLAGS_commit_log));
  LinkRules rules{.untrusted_directories = std::move(directories),
                  .remedy =
                      "if you have linked this directory to another disk, pass the link's exact target as "
                      "--linked-dirs; otherwise remove the link"};
  for (const std::string_view target : Split(FLAGS_linked_dirs, ','))
    rules.allowed_targets.emplace_back(target);
  return rules;
}

int RunBackup(const std::vector<std::string_view>& args) {
  umask(077);  // A store holds messages and credentials.
  BackupCommand command{.name = std::string(args[0]),
                        .commit_log_dir = WithoutTrailingSlashes(FLAGS_commit_log),
                        .id = FLAGS_id,
                        .keep = FLAGS_keep,
                        .full = FLAGS_full,
                        .take_over = FLAGS_take_over,
                        .json = FLAGS_json,
                        .dry_run = FLAGS_dry_run,
                        .yes = FLAGS_yes};
  for (size_t i = 1; i < args.size(); ++i) command.directories.push_back(WithoutTrailingSlashes(args[i]));
  CallbackLogger log(LogLevel::kWarn, &PrintLogLine);
  const Status done = RunBackupCommand(*net::NewRealEnv(log, LinkRulesFor(command.directories)), command);
  if (done.ok()) return 0;
  if (done.code() == StatusCode::kInvalidArgument) return Usage(done.text());
  return Fail(done.code() == StatusCode::kCorrupt ? kExitCorruption : kExitCannotRead, done);
}

int Run(std::string_view command, std::string_view directory) {
  if (command != "dump" && command != "verify" && command != "repair") {
    return Usage(StrCat("unknown command '", command, "'"));
  }
  auto filter = FilterFromFlags();
  if (!filter.ok()) return Usage(filter.status().text());
  if (FLAGS_no_lock && command == "repair")
    return Usage("--no-lock applies only to dump and verify; repair needs the lock");
  CallbackLogger log(LogLevel::kWarn, &PrintLogLine);
  StoreLocation location;
  location.root = WithoutTrailingSlashes(directory);
  const std::unique_ptr<Env> env = net::NewRealEnv(log, LinkRulesFor({location.root}));
  location.commit_log_dir = FLAGS_commit_log;
  location.segment_bytes = FLAGS_segment_bytes;
  location.index_slots = FLAGS_index_slots;
  if (FLAGS_no_lock) location.locking = StoreLocation::Locking::kNone;
  auto store = StoreDirectory::Open(env->files(), log, location);
  if (!store.ok()) return Fail(kExitCannotRead, store.status());
  if (command == "dump") return Dump(**store, *filter);
  if (command == "verify") return Verify(**store);
  return Repair(*env, *std::move(store), location);
}

}  // namespace
}  // namespace orbitmq::tools

int main(int argc, char** argv) {
  std::vector<std::string_view> positional_args;
  const auto exit_code = orbitmq::process::ReadFlags({.name = "mqstore",
                                                      .source = "mqstore/main",
                                                      .description = orbitmq::tools::kHelp,
                                                      .version = "OrbitMQ " ORBITMQ_VERSION,
                                                      .positional_args = &positional_args},
                                                     argc, argv);
  if (exit_code) return *exit_code;
  orbitmq::process::ReportMappingFaults("mqstore");
  if (!positional_args.empty() && orbitmq::tools::IsBackupCommand(positional_args[0])) {
    return orbitmq::tools::RunBackup(positional_args);
  }
  if (positional_args.size() != 2) return orbitmq::tools::Usage("expected a command and the store directory");
  return orbitmq::tools::Run(positional_args[0], positional_args[1]);
}
