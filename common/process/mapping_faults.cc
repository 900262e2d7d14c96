// SPDX-License-Identifier: Apache-2.0
#include "common/process/mapping_faults.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <csignal>
#include <cstdint>
#include <span>
#include <string_view>

#include "common/env/platform.h"
#include "common/process/flags.h"

namespace orbitmq::process {
namespace {

constexpr size_t kMapsLineBytesMax = 4200;
constexpr int kHexadecimal = 16;

const char* faulting_program = "";

// The path in a line of /proc/self/maps, if that mapping contains `address`.
std::string_view PathIfMapped(std::string_view line, uintptr_t address) {
  const size_t path_at = line.find('/');
  if (path_at == std::string_view::npos) return {};
  uintptr_t begin = 0;
  uintptr_t end = 0;
  const char* const dash = std::from_chars(line.begin(), line.end(), begin, kHexadecimal).ptr;
  std::from_chars(dash + 1, line.end(), end, kHexadecimal);
  return begin <= address && address < end ? line.substr(path_at) : std::string_view();
}

// Runs in a signal handler, and so cannot allocate. The result points into `buffer`.
std::string_view FileMappedAt(uintptr_t address, std::span<char> buffer) {
  const int maps = ::open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
  size_t size = 0;
  while (size < buffer.size() && ::read(maps, &buffer[size], 1) == 1) {
    if (buffer[size++] != '\n') continue;
    if (const auto path = PathIfMapped({buffer.data(), size - 1}, address); !path.empty()) return path;
    size = 0;
  }
  return {};
}

void OnBusError(int signal, siginfo_t* details, void* /*context*/) {
  std::array<char, kMapsLineBytesMax> buffer{};
  const std::string_view path = details->si_code == BUS_ADRERR
                                    ? FileMappedAt(reinterpret_cast<uintptr_t>(details->si_addr), buffer)
                                    : std::string_view();
  if (path.empty()) {
    (void)std::signal(signal, SIG_DFL);
    (void)std::raise(signal);
    return;
  }
  const std::array<std::string_view, 4> parts{
      faulting_program, ": cannot read ", path,
      ": the disk reported an error, or another program has truncated the file\n"};
  for (const std::string_view part : parts) (void)WriteFully(STDERR_FILENO, part);
  ::_exit(kExitFailed);
}

}  // namespace

void ReportMappingFaults(const char* program) {
  faulting_program = program;
  struct sigaction action = {};
  action.sa_sigaction = OnBusError;
  action.sa_flags = SA_SIGINFO;
  ::sigaction(SIGBUS, &action, nullptr);
}

}  // namespace orbitmq::process
