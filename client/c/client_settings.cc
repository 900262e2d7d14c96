// SPDX-License-Identifier: Apache-2.0
#include "client/c/client_settings.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "client/c/boundary.h"
#include "client/group/offset_directory.h"
#include "client/runtime/name_space.h"
#include "common/base/strings.h"
#include "common/config/config.h"
#include "common/config/text_file.h"
#include "common/env/platform.h"
#include "common/env/real_file_system.h"
#include "remoting/rpc/server_options.h"

namespace orbitmq::client::c {
namespace {

constexpr uint64_t kTlsFileBytesMax = 1 << 20;
constexpr int kLogFilesMax = 1000;

// As in rocketmq-client-cpp, the endpoint of a cloud instance is a URL whose host name starts with the
// namespace.
void ApplyAddresses(std::string_view addresses, ClientOptions& out) {
  constexpr std::string_view kScheme = "http://";
  if (addresses.starts_with(kScheme)) addresses.remove_prefix(kScheme.size());
  out.namesrv_addr = addresses;
  std::ranges::replace(out.namesrv_addr, ',', ';');
  if (addresses.starts_with("MQ_INST_")) out.name_space = addresses.substr(0, addresses.find_first_of(".:"));
}

Status ApplyTlsFile(const std::string& chosen_path, ClientTlsOptions& out) {
  out.enabled = true;
  net::TlsServerSettings written;
  out.verify_peer = net::VerifiesServers(written);
  const std::string path = chosen_path.empty() ? "/etc/rocketmq/tls.properties" : chosen_path;
  const auto text = ReadWholeFile(*NewRealFileSystem(), path, kTlsFileBytesMax);
  if (chosen_path.empty() && text.status().code() == StatusCode::kNotFound) return {};
  if (!text.ok()) return text.status();
  const auto entries = ParseProperties(*text, path);
  if (!entries.ok()) return entries.status();
  // Other keys are ignored, because servers read the same file.
  for (const ConfigEntry& entry : *entries) {
    constexpr std::string_view kClientKeys[] = {"tls.client.certPath", "tls.client.keyPath",
                                                "tls.client.keyPassword", "tls.client.trustCertPath",
                                                "tls.client.authServer"};
    if (AsciiLower(entry.key).starts_with("tls.client.") && std::ranges::count(kClientKeys, entry.key) == 0) {
      return {StatusCode::kInvalidArgument,
              StrCat(entry.origin, ": ", Printable(entry.key), ": unknown key; expected one of ",
                     Join(kClientKeys, ", "))};
    }
    if (entry.key.starts_with("tls.client.") && entry.key.ends_with("Path")) {
      if (Status literal = CheckLiteralValue(entry.value); !literal.ok())
        return literal.Annotate(StrCat(entry.origin, ": ", entry.key));
    }
    if (entry.key == "tls.client.certPath") out.certificate_path = entry.value;
    if (entry.key == "tls.client.keyPath") out.private_key_path = entry.value;
    if (entry.key == "tls.client.keyPassword") out.private_key_password = entry.value;
    if (entry.key == "tls.client.trustCertPath") out.trusted_ca_path = entry.value;
    if (entry.key == "tls.server.mode" && EqualsIgnoreCase(entry.value, "enforcing"))
      written.mode = net::TlsMode::kEnforcing;
    if (entry.key != "tls.client.authServer") continue;
    const auto verify = ParseBool(entry.value);
    if (!verify)
      return {StatusCode::kInvalidArgument, StrCat(entry.origin, ": ", entry.key, " must be true or false")};
    written.client_verify = *verify;
  }
  written.client_trusted_ca_path = out.trusted_ca_path;
  out.verify_peer = net::VerifiesServers(written);
  return {};
}

Status ApplyLog(const ClientSettings& settings, ClientOptions& out) {
  if (settings.log_off) {
    out.log_to_stderr = false;
    return {};
  }
  LogFileOptions file = settings.log;
  if (file.directory.empty()) file.directory = EnvironmentVariable("ROCKETMQ_CLIENT_LOG_DIR");
  if (file.directory.empty()) {
    if (!settings.log_requested) return {};
    const auto directory = PathInHome("logs/rocketmq-client");
    if (!directory.ok()) return directory.status();
    file.directory = *directory;
  }
  auto log = OpenLogFile(file);
  if (!log.ok()) return log.status();
  out.log = *std::move(log);
  out.log_level = settings.log_level;
  return {};
}

}  // namespace

Status CheckUnambiguous(std::string_view name_space, const std::string& name) {
  if (name_space.empty() || name.find(name_space) == std::string::npos) return {};
  const std::string qualified = Namespace(name_space).Qualify(name);
  if (qualified == name) return {};
  return {
      StatusCode::kInvalidArgument,
      StrCat("'", Printable(name), "' contains the namespace, so rocketmq-client-cpp would not prefix it; ",
             "to keep that name, set no namespace and write all names in full; otherwise write '",
             Printable(qualified), "'")};
}

Status ClientSettings::SetTrace(CTraceModel model) {
  Status valid = CheckArgument("trace", model, OPEN, CLOSE);
  if (valid.ok()) trace = model == OPEN;
  return valid;
}

Status ClientSettings::SetLogDirectory(std::string_view directory) {
  log.directory = directory;
  log_requested = true;
  return {};
}

Status ClientSettings::SetLogRotation(int count, long size) {
  constexpr uint64_t kMebibyte = 1 << 20;
  const uint64_t units = std::max(size, 1L);
  log.file_count = std::clamp(count, 1, kLogFilesMax);
  // The unit is MiB, but the Node.js binding passes bytes.
  log.file_bytes_max = units < kMebibyte ? units * kMebibyte : units;
  log_requested = true;
  return {};
}

Status ClientSettings::SetLogLevel(CLogLevel level) {
  if (Status valid = CheckArgument("level", level, E_LOG_LEVEL_FATAL, E_LOG_LEVEL_LEVEL_NUM); !valid.ok())
    return valid;
  log_off = level == E_LOG_LEVEL_FATAL;  // No line has that level.
  log_level = level <= E_LOG_LEVEL_ERROR  ? ClientLogLevel::kError
              : level == E_LOG_LEVEL_WARN ? ClientLogLevel::kWarn
              : level == E_LOG_LEVEL_INFO ? ClientLogLevel::kInfo
                                          : ClientLogLevel::kDebug;
  log_requested = true;
  return {};
}

Result<ClientOptions> ClientSettings::Resolve() const {
  // NAMESRV_ADDR may name another cluster than the domain.
  if (!domain.empty() && addresses.empty()) {
    return Status(
        StatusCode::kNotSupported,
        "looking up the NameServers over HTTP is not supported; set their addresses instead of a domain");
  }
  ClientOptions out;
  ApplyAddresses(addresses.empty() ? EnvironmentVariable("NAMESRV_ADDR") : addresses, out);
  if (out.namesrv_addr.empty()) {
    return Status(StatusCode::kInvalidArgument,
                  "no NameServer address: set it on the client, or in the environment variable NAMESRV_ADDR");
  }
  if (!name_space.empty()) out.name_space = name_space;
  // Not instance_name: rocketmq-client-cpp adds the pid to the name, so applications use one name in many
  // processes.
  out.unit_name = instance_name;
  out.credentials = credentials;
  // Programs written for Apache's library have no way to allow this, so they only get the warning.
  out.allow_plaintext_credentials = true;
  out.trace.enabled = trace;
  out.memory_bytes_max = memory_bytes_max;
  if (tls) {
    if (Status read = ApplyTlsFile(tls_file, out.tls); !read.ok()) return read.Annotate("TLS properties");
  }
  if (Status opened = ApplyLog(*this, out); !opened.ok()) return opened;
  return out;
}

}  // namespace orbitmq::client::c
