// SPDX-License-Identifier: Apache-2.0
#include "remoting/http/process_metrics.h"

#include <unistd.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "common/base/strings.h"
#include "common/metrics/exposition.h"

namespace orbitmq::net {
namespace {

// ReadWholeFile does not work here, because the kernel reports a size of 0 for these files.
std::string ReadProcFile(FileSystem& files, const std::string& path) {
  std::string text;
  const auto file = files.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return text;
  std::array<char, 16384> buffer;
  while (true) {
    const auto count = (*file)->ReadAt(text.size(), buffer);
    if (!count.ok()) return {};
    text.append(buffer.data(), *count);
    if (*count < buffer.size()) return text;
  }
}

// The first number on the line that begins with `label`.
std::optional<int64_t> NumberAfterLabel(std::string_view text, std::string_view label) {
  for (const std::string_view line : Split(text, '\n')) {
    if (!line.starts_with(label)) continue;
    const std::string_view rest = Trim(line.substr(label.size()));
    return ParseInt<int64_t>(rest.substr(0, rest.find(' ')));
  }
  return std::nullopt;
}

}  // namespace

std::string ProcessMetrics(FileSystem& files) {
  // The fields of /proc/self/stat, numbered as in proc(5).
  enum Field : size_t {
    kState = 3,
    kUserTicks = 14,
    kSystemTicks = 15,
    kThreads = 20,
    kStartTicks = 22,
    kVirtualBytes = 23,
    kResidentPages = 24
  };
  const std::string stat = ReadProcFile(files, "/proc/self/stat");
  // The program name precedes kState, and may itself contain spaces and parentheses.
  const size_t name_end = stat.rfind(") ");
  if (name_end == std::string::npos) return {};
  const std::vector<std::string_view> fields = Split(std::string_view(stat).substr(name_end + 2), ' ');
  if (fields.size() <= kResidentPages - kState) return {};
  const auto field = [&fields](Field number) {
    return ParseInt<int64_t>(fields[number - kState]).value_or(0);
  };
  const int64_t ticks_per_second = sysconf(_SC_CLK_TCK);

  Exposition scrape;
  const auto add = [&scrape](std::string_view name, auto value, std::string_view help) {
    scrape.Family(name, name.ends_with("_total") ? Exposition::Type::kCounter : Exposition::Type::kGauge,
                  help);
    scrape.Sample({}, value);
  };
  const double cpu_seconds =
      static_cast<double>(field(kUserTicks) + field(kSystemTicks)) / static_cast<double>(ticks_per_second);
  add("process_cpu_seconds_total", cpu_seconds, "Total user and system CPU time, in seconds.");
  add("process_resident_memory_bytes", field(kResidentPages) * sysconf(_SC_PAGESIZE),
      "Resident memory in bytes, including the resident pages of mapped store files.");
  add("process_virtual_memory_bytes", field(kVirtualBytes), "Virtual memory in bytes.");
  add("process_threads", field(kThreads), "Number of operating system threads.");
  if (const auto boot = NumberAfterLabel(ReadProcFile(files, "/proc/stat"), "btime")) {
    add("process_start_time_seconds", *boot + field(kStartTicks) / ticks_per_second,
        "Start time of the process, in seconds since the Unix epoch.");
  }
  if (const auto limit = NumberAfterLabel(ReadProcFile(files, "/proc/self/limits"), "Max open files")) {
    add("process_max_fds", *limit, "Maximum number of open file descriptors.");
  }
  if (const auto open = files.List("/proc/self/fd"); open.ok()) {
    add("process_open_fds", static_cast<int64_t>(open->size()), "Number of open file descriptors.");
  }
  return scrape.Take();
}

}  // namespace orbitmq::net
