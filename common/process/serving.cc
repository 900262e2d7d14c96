// SPDX-License-Identifier: Apache-2.0
#include "common/process/serving.h"

#include <sys/resource.h>

#include <cstdio>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/process/flags.h"
#include "common/process/service_notify.h"

namespace orbitmq::process {
namespace {

// Enough for a broker with a few thousand clients and a terabyte of log.
constexpr rlim_t kDescriptorsRecommended = 8192;
// The minimum: half of the descriptors are for connections, and a server itself needs up to 50.
constexpr rlim_t kDescriptorsMin = 256;
constexpr std::string_view kHowToRaise =
    "raise the hard limit (ulimit -Hn, systemd LimitNOFILE, or --ulimit nofile for containers)";

bool IsSecretOption(std::span<const OptionBinding> tables, std::string_view key) {
  for (const OptionBinding& table : tables) {
    for (const OptionSpec& spec : table.rows->options) {
      if (spec.secret && spec.name == key) return true;
    }
  }
  return false;
}

}  // namespace

Result<std::vector<ConfigEntry>> ReadConfigEntries(FileSystem& files, const std::string& path,
                                                   std::string_view settings,
                                                   std::span<const OptionBinding> tables) {
  std::vector<ConfigEntry> entries;
  if (!path.empty()) {
    auto text = ReadWholeFile(files, path, limits::kConfigFileBytesMax);
    if (!text.ok()) {
      return Status(StatusCode::kInvalidArgument, StrCat("-c ", path, ": ", text.status().text()));
    }
    auto parsed = ParseProperties(*text, path);
    if (!parsed.ok()) return parsed.status();
    entries = *std::move(parsed);
  }
  for (const std::string_view setting : Split(settings, ',')) {
    if (setting.empty()) continue;
    auto entry = ParseSetting(setting, "--set");
    if (!entry.ok()) return entry.status();
    if (IsSecretOption(tables, entry->key)) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("--set ", entry->key,
                           ": the process list would show this secret; put it into the configuration file"));
    }
    entries.push_back(*std::move(entry));
  }
  return entries;
}

Status ReadOptions(FileSystem& files, const OptionSources& sources, std::span<const OptionBinding> tables,
                   Logger& log) {
  const auto entries = ReadConfigEntries(files, sources.path, sources.settings, tables);
  if (!entries.ok()) return entries.status();
  const ConfigReport report =
      ApplyConfig(tables, *entries, sources.strict ? ApplyMode::kStrictStart : ApplyMode::kStart);
  for (const std::string& warning : report.warnings) log.Warn(warning);
  for (const std::string& note : report.notes) log.Info(note);
  return report.status();
}

int Fail(std::string_view program, const Status& why, FileLogger* log) {
  if (log != nullptr) log->Flush();
  std::fputs(StrCat(program, ": ", why.text(), "\n").c_str(), stderr);
  return ExitCodeOf(why);
}

Status RaiseDescriptorLimit(Logger& log) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return {};
  if (limit.rlim_cur < limit.rlim_max) {
    const rlimit raised{limit.rlim_max, limit.rlim_max};
    if (setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
  }
  if (limit.rlim_cur >= kDescriptorsRecommended) return {};
  if (limit.rlim_cur < kDescriptorsMin) {
    return Status(StatusCode::kResourceExhausted,
                  StrCat("open file limit is ", limit.rlim_cur, ", but a server needs at least ",
                         kDescriptorsMin, " (", kDescriptorsRecommended, " recommended): ", kHowToRaise));
  }
  log.Warn(StrCat("open file limit is low; ", kHowToRaise),
           {{"limit", static_cast<uint64_t>(limit.rlim_cur)},
            {"recommended", static_cast<uint64_t>(kDescriptorsRecommended)}});
  return {};
}

Result<std::unique_ptr<FileLogger>> OpenLog(FileSystem& files, const std::string& path,
                                            std::string_view level) {
  auto min_level = ParseLogLevel(level);
  if (!min_level.ok()) return min_level.status().Annotate("--log-level");
  if (path.empty() || path == "-") return FileLogger::Open({{}, *min_level});
  const size_t slash = path.rfind('/');
  const std::string directory = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  if (!files.Exists(directory)) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("--log ", path, ": directory ", directory, " does not exist; create it first"));
  }
  return FileLogger::Open({path, *min_level});
}

void WaitForStop(FileLogger& log) {
  NotifyServiceManager("READY=1");
  for (;;) {
    const auto signal = WaitForSignal(std::chrono::hours(24));
    if (signal == Signal::kStop) break;
    if (signal != Signal::kReopenLogs) continue;
    if (Status reopened = log.Reopen(); !reopened.ok()) log.Error(reopened.text());
  }
  NotifyServiceManager("STOPPING=1");
}

}  // namespace orbitmq::process
