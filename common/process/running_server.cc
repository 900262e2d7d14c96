// SPDX-License-Identifier: Apache-2.0
#include "common/process/running_server.h"

#include <arpa/inet.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <system_error>

#include <gflags/gflags.h>
#include <grp.h>

#include "common/base/strings.h"

namespace orbitmq::process {
namespace {

// Empty if the file cannot be read.
std::vector<std::string> ReadPieces(const std::string& path, char separator) {
  std::ifstream file(path);
  std::vector<std::string> pieces;
  for (std::string piece; std::getline(file, piece, separator);) pieces.push_back(piece);
  return pieces;
}

std::vector<std::string> WordsOf(const std::string& line) {
  std::istringstream stream(line);
  std::vector<std::string> words;
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

uint32_t HexNumber(std::string_view digits) {
  uint32_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number, 16);
  return number;
}

// The kernel prints an address as 32-bit words in the machine's byte order, such as 0100007F:2A9F.
Endpoint ParseKernelAddress(std::string_view text) {
  const size_t digits = text.find(':');
  std::array<uint32_t, 4> words{};
  for (size_t i = 0; i < std::min(digits / 8, words.size()); ++i) words[i] = HexNumber(text.substr(8 * i, 8));
  char host[INET6_ADDRSTRLEN] = "";
  inet_ntop(digits == 8 ? AF_INET : AF_INET6, words.data(), host, sizeof(host));
  return {host, static_cast<uint16_t>(HexNumber(text.substr(digits + 1)))};
}

std::vector<Endpoint> ListenersOf(const std::string& proc) {
  std::set<std::string> opened;
  std::error_code error;
  for (std::filesystem::directory_iterator at(proc + "/fd", error), end; !error && at != end;
       at.increment(error)) {
    std::error_code closed_meanwhile;
    opened.insert(std::filesystem::read_symlink(at->path(), closed_meanwhile));
  }
  constexpr size_t kAddress = 1, kState = 3, kInode = 9;
  constexpr std::string_view kListening = "0A";
  std::vector<Endpoint> listeners;
  for (const char* table : {"/net/tcp", "/net/tcp6"}) {
    for (const std::string& line : ReadPieces(proc + table, '\n')) {
      const std::vector<std::string> row = WordsOf(line);
      if (row.size() > kInode && row[kState] == kListening &&
          opened.contains(StrCat("socket:[", row[kInode], "]")))
        listeners.push_back(ParseKernelAddress(row[kAddress]));
    }
  }
  return listeners;
}

// Root could read a key that the server cannot, and must not open files that a less trusted process names.
Status TakeAccount(const std::string& proc) {
  if (geteuid() != 0) return {};
  std::vector<id_t> users, groups, more_groups;
  for (const std::string& line : ReadPieces(proc + "/status", '\n')) {
    for (const std::string& word : WordsOf(line)) {
      const auto id = ParseInt<id_t>(word);
      if (id && line.starts_with("Uid:")) users.push_back(*id);
      if (id && line.starts_with("Gid:")) groups.push_back(*id);
      if (id && line.starts_with("Groups:")) more_groups.push_back(*id);
    }
  }
  if (users.empty() || groups.empty()) return {StatusCode::kNotFound, "it has exited"};
  if (users[0] == 0) return {};
  if (setgroups(more_groups.size(), more_groups.data()) == 0 && setgid(groups[0]) == 0 &&
      setuid(users[0]) == 0)
    return {};
  return {StatusCode::kPermissionDenied,
          StrCat("cannot use its account: ", std::generic_category().message(errno))};
}

// Other variables could make this process load code.
void TakeEnvironment(const std::vector<std::string>& variables) {
  constexpr std::string_view kPrefixes[] = {"ORBITMQ_",
                                            "NAMESRV_ADDR=", "ROCKETMQ_HOME=", "HOME=", "SSL_CERT_"};
  clearenv();
  for (const std::string& variable : variables) {
    const size_t equals = variable.find('=');
    const auto matches = [&variable](std::string_view prefix) { return variable.starts_with(prefix); };
    if (equals != std::string::npos && std::ranges::any_of(kPrefixes, matches))
      setenv(variable.substr(0, equals).c_str(), variable.c_str() + equals + 1, 1);
  }
}

Status TakeFlags(const Program& program, std::vector<std::string> words) {
  const std::vector<std::string>& own = gflags::GetArgvs();
  words.insert(words.end(), own.begin() + 1, own.end());
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  if (!ReadFlags(program, static_cast<int>(arguments.size()), arguments.data())) return {};
  return {StatusCode::kInvalidArgument, "this release would not start with its command line"};
}

Result<std::vector<Endpoint>> Imitate(const Program& program, const std::string& proc) {
  const std::vector<std::string> words = ReadPieces(proc + "/cmdline", '\0');
  if (words.empty() || std::filesystem::path(words[0]).filename() != program.name)
    return Status(StatusCode::kInvalidArgument, StrCat("it is not a running ", program.name));
  std::error_code error;
  const std::filesystem::path directory = std::filesystem::read_symlink(proc + "/cwd", error);
  if (error) {
    return Status(StatusCode::kPermissionDenied,
                  StrCat("cannot inspect it: ", error.message(), "; run this as root or as its user"));
  }
  std::vector<Endpoint> listeners = ListenersOf(proc);
  if (listeners.empty())
    return Status(StatusCode::kUnavailable, "it listens on no port; wait until it has started");
  TakeEnvironment(ReadPieces(proc + "/environ", '\0'));
  std::filesystem::current_path(directory, error);
  if (error)
    return Status(StatusCode::kIoError, StrCat("its directory ", directory.string(), ": ", error.message()));
  if (Status taken = TakeAccount(proc); !taken.ok()) return taken;
  if (Status taken = TakeFlags(program, words); !taken.ok()) return taken;
  return listeners;
}

}  // namespace

Result<std::vector<Endpoint>> ImitateServer(const Program& program, int32_t pid) {
  auto listeners = Imitate(program, StrCat("/proc/", pid));
  if (!listeners.ok()) return listeners.status().Annotate(StrCat("process ", pid));
  return listeners;
}

}  // namespace orbitmq::process
