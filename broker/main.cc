// SPDX-License-Identifier: Apache-2.0
// mqbroker: the broker process. With --standalone it also runs a NameServer.
#include <sys/sysinfo.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <gflags/gflags.h>

#include "broker/admin/broker_admin.h"
#include "broker/broker.h"
#include "broker/config/advertised_address.h"
#include "broker/config/level_defaults.h"
#include "broker/config/restart_check.h"
#include "broker/test_controls.h"
#include "common/base/strings.h"
#include "common/config/config_file.h"
#include "common/env/real_file_system.h"
#include "common/env/time_zone.h"
#include "common/process/child_process.h"
#include "common/process/control_socket.h"
#include "common/process/cpu_quota.h"
#include "common/process/file_logger.h"
#include "common/process/flags.h"
#include "common/process/mapping_faults.h"
#include "common/process/running_server.h"
#include "common/process/serving.h"
#include "common/process/signals.h"
#include "namesrv/namesrv.h"
#include "remoting/access/security_warnings.h"
#include "remoting/transport/address_list.h"
#include "remoting/transport/real_env.h"
#include "remoting/transport/unauthenticated_peers.h"
#include "store/api/store_files.h"
#include "store/api/unsupported_content.h"

DEFINE_string(c, "", "configuration file; an Apache broker.conf works unchanged");
DEFINE_string(n, "", "NameServer addresses as host:port, separated by ';' (overrides namesrvAddr)");
DEFINE_bool(p, false, "print all options with their values, then exit");
DEFINE_bool(m, false, "print the important options with their values, then exit");
DEFINE_bool(h, false, "print this help, then exit");
DEFINE_string(set, "",
              "override options of the configuration file: key=value[,key=value...]; may be repeated");
DEFINE_int32(check_restart, 0, orbitmq::process::kCheckRestartHelp);
DEFINE_bool(strict, false, "treat unknown options as errors instead of warnings");
DEFINE_bool(
    standalone, false,
    "also run a NameServer in this process; both listen on loopback unless an option names another address");
DEFINE_bool(enable_proxy, false, "serve gRPC clients, on port 8081 unless grpcServerPort names another");
DEFINE_int32(namesrv_port, 9876, "NameServer port for --standalone; 0 picks any free port");
DEFINE_int32(namesrv_external_port, 0,
             "second NameServer port for --standalone, on which clients get externalAddress; 0 means none");
DEFINE_string(console, "127.0.0.1:8080",
              "host:port of the web console of --standalone, or off; port 0 picks any free port; "
              "needs mqadmin in the same directory");
DEFINE_bool(console_allow_anonymous, false, "like allowAnonymous=true, but only for the web console");
DEFINE_string(data_dir, "", "data directory (overrides storePathRootDir); ./data if neither is set");
DEFINE_bool(
    accept_missing, false,
    "start even if the commit log or config/ is missing from the data directory, accepting the data loss");
DEFINE_string(log, "", "log file; standard error if empty or -");
DEFINE_string(log_level, "info", "log level: debug, info, warn, error or off");

namespace orbitmq::broker {
namespace {

constexpr Duration kStartupRegistrationTimeout = std::chrono::seconds(1);
constexpr Duration kConsoleStartTimeout = std::chrono::seconds(10);
constexpr Duration kShutdownTimeout = std::chrono::seconds(10);
constexpr const char* kLoopback = "127.0.0.1";

// The options that -m prints: the supported fields that Apache 5.x marks with @ImportantField
// (BrokerIdentity, BrokerConfig, MessageStoreConfig), plus the listen address.
constexpr std::string_view kImportantOptions[] = {
    "brokerName",
    "brokerClusterName",
    "brokerId",
    "namesrvAddr",
    "listenPort",
    "brokerIP1",
    "bindAddress",
    "autoCreateTopicEnable",
    "autoCreateSubscriptionGroup",
    "msgTraceTopicName",
    "traceTopicEnable",
    "rejectTransactionMessage",
    "storePathRootDir",
    "storePathCommitLog",
    "flushIntervalCommitLog",
    "deleteWhen",
    "fileReservedTime",
    "maxTransferBytesOnMessageInMemory",
    "maxTransferCountOnMessageInMemory",
    "maxTransferBytesOnMessageInDisk",
    "maxTransferCountOnMessageInDisk",
    "accessMessageInMemoryMaxRatio",
    "messageIndexEnable",
    "haMasterAddress",
    "brokerRole",
    "flushDiskType",
    "totalReplicas",
    "inSyncReplicas",
    "minInSyncReplicas",
    "allAckInSyncStateSet",
    "enableAutoInSyncReplicas",
};

// Prints all options, or only the important ones, in configuration file syntax.
void PrintOptions(BrokerOptions& options, bool important_only) {
  for (const OptionBinding& binding : BindBrokerOptions(options)) {
    for (const OptionSpec& spec : binding.rows->options) {
      if (important_only && std::ranges::find(kImportantOptions, spec.name) == std::end(kImportantOptions)) {
        continue;
      }
      std::fputs(RenderProperty(spec, binding.object).c_str(), stdout);
    }
  }
}

int Fail(const Status& why) { return process::Fail("mqbroker", why); }
int Fail(process::FileLogger& log, const Status& why) { return process::Fail("mqbroker", why, &log); }

struct LoadedConfig {
  BrokerOptions options;
  ConfigReport report;
  std::vector<ConfigEntry> overrides;
  bool data_directory_is_default = false;
};

bool SetsAny(std::span<const ConfigEntry> entries, std::initializer_list<std::string_view> keys) {
  return std::ranges::any_of(
      entries, [keys](const ConfigEntry& entry) { return std::ranges::find(keys, entry.key) != keys.end(); });
}

void SetStandaloneDefaults(BrokerOptions& options) {
  options.grpc_server_port = kStandardGrpcPort;
  options.namesrv_addr.clear();
}

// Precedence: command line, then environment, then configuration file, then defaults.
Result<LoadedConfig> ReadOptions(FileSystem& files) {
  LoadedConfig config;
  BrokerOptions& options = config.options;
  const auto bindings = BindBrokerOptions(options);
  auto entries = process::ReadConfigEntries(files, FLAGS_c, FLAGS_set, bindings);
  if (!entries.ok()) return entries.status();
  config.overrides = process::ReadOverrides(FLAGS_set, bindings);
  if (const char* from_environment = std::getenv("NAMESRV_ADDR")) options.namesrv_addr = from_environment;
  if (FLAGS_standalone) SetStandaloneDefaults(options);
  options.lmq_follows_level = !SetsAny(*entries, {"enableLmq", "enableMultiDispatch"});
  if (FLAGS_namesrv_port < 0 || FLAGS_namesrv_port > 65535) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("--namesrv-port: ", FLAGS_namesrv_port, " not in range 0..65535"));
  }
  if (FLAGS_namesrv_external_port < 0 || FLAGS_namesrv_external_port > 65535) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("--namesrv-external-port: ", FLAGS_namesrv_external_port, " not in range 0..65535"));
  }
  if (FLAGS_namesrv_external_port != 0 && !FLAGS_standalone) {
    return Status(
        StatusCode::kInvalidArgument,
        "--namesrv-external-port requires --standalone; set externalListenPort on mqnamesrv instead");
  }
  config.report = ApplyConfig(bindings, *entries, FLAGS_strict ? ApplyMode::kStrictStart : ApplyMode::kStart);
  if (Status applied = config.report.status(); !applied.ok()) return applied;
  if (const Status zone = CheckTimeZone(files); !zone.ok())
    config.report.warnings.push_back(StrCat(zone.text(), "; using UTC, also for deleteWhen"));
  if (!FLAGS_n.empty()) {
    if (auto parsed = ParseEndpoints(FLAGS_n); !parsed.ok()) return parsed.status().Annotate("-n");
    options.namesrv_addr = FLAGS_n;
    config.overrides.push_back({"namesrvAddr", FLAGS_n, "-n"});
  }
  options.access.in_container = process::InContainerImage();
  if (FLAGS_enable_proxy && options.grpc_server_port == 0) options.grpc_server_port = kStandardGrpcPort;
  options.config_file = FLAGS_c;
  options.accept_missing = FLAGS_accept_missing;
  options.serves_alone = options.namesrv_addr.empty();
  if (FLAGS_standalone && !options.namesrv_addr.empty()) {
    config.report.warnings.push_back(
        StrCat("--standalone: the broker registers with its own NameServer and also with ",
               options.namesrv_addr, " (from ", FLAGS_n.empty() ? "namesrvAddr" : "-n", ")"));
  }
  if (!FLAGS_data_dir.empty()) options.store_path_root_dir = FLAGS_data_dir;
  config.data_directory_is_default = options.store_path_root_dir.empty();
  if (config.data_directory_is_default) options.store_path_root_dir = "./data";
  if (get_phys_pages() > 0) options.machine_memory_bytes = int64_t{get_phys_pages()} * getpagesize();
  const int32_t processors = std::max(1, get_nprocs());
  options.processor_count = std::min(processors, process::CgroupCpuLimit(files).value_or(processors));
  if (options.server_selector_threads == 0)
    options.server_selector_threads = std::min(options.processor_count, 4);
  return config;
}

// Applies the saved run-time changes. Broker::Start reports it if they are unreadable.
BrokerOptions WithSavedChanges(FileSystem& files, const LoadedConfig& config) {
  BrokerOptions started = config.options;
  if (auto saved = ReadSavedOptions(files, OptionFilesOf(started), BindBrokerOptions(started)); saved.ok()) {
    saved->insert(saved->end(), config.overrides.begin(), config.overrides.end());
    (void)ApplyConfig(BindBrokerOptions(started), *saved, ApplyMode::kStart);
  }
  return started;
}

// Broker::Start checks the exposure too, but only after the data directory was created and an embedded
// NameServer has begun to listen.
Status ChooseBindAddress(FileSystem& files, LoadedConfig& config) {
  BrokerOptions started = WithSavedChanges(files, config);  // A run-time change may have named a peer.
  if (started.bind_address.empty()) {
    net::Exposure broker = ExposureOf(started);
    broker.prefers_loopback = FLAGS_standalone;
    started.bind_address = net::DefaultBindAddress(broker);
  }
  if (Status s = ResolveDefaults(net::NewRealEnv(NullLogger())->identity(), started); !s.ok()) return s;
  if (Status s = net::CheckAccessOptions(started.tls, started.access); !s.ok()) return s;
  config.options.bind_address = started.bind_address;
  if (FLAGS_standalone && net::IsWildcard(started.bind_address) && config.options.broker_ip1.empty()) {
    config.report.notes.push_back(
        "--standalone: advertising this machine's first non-loopback address; in a container or behind NAT, "
        "set brokerIP1 to an address that clients can reach");
  }
  return net::CheckExposure(ExposureOf(started));
}

std::string AbsolutePathOf(std::string_view path) {
  char working_directory[PATH_MAX];
  if (path.starts_with('/') || getcwd(working_directory, sizeof(working_directory)) == nullptr)
    return std::string(path);
  if (path.starts_with("./")) path.remove_prefix(2);
  return StrCat(working_directory, std::string_view(working_directory) == "/" ? "" : "/", path);
}

// Whether a broker, Apache's or OrbitMQ's, has left a commit log or metadata in `root`.
bool HoldsStore(FileSystem& files, const std::string& root) {
  for (const auto part : {store::StoreFile::kCommitLog, store::StoreFile::kConfigDirectory}) {
    const auto listed = files.List(store::PathOf(root, part));
    if (listed.ok() && !std::ranges::all_of(*listed, &DirEntry::is_directory)) return true;
  }
  return false;
}

// A broker that looks for its store in the wrong place starts empty, and clients see no error. Adds the
// location to the report, as a warning if the store is new. Fails if Apache's broker would have opened an
// existing store with this configuration.
Status LocateStore(FileSystem& files, LoadedConfig& config) {
  const std::string& root = config.options.store_path_root_dir;
  const std::string path = AbsolutePathOf(root);
  if (HoldsStore(files, root)) {
    config.report.notes.push_back(StrCat("using the data directory ", path));
    return {};
  }
  if (const char* home = std::getenv("HOME");
      home != nullptr && config.data_directory_is_default && !FLAGS_standalone) {
    if (const std::string apache = StrCat(home, "/store"); HoldsStore(files, apache)) {
      return {StatusCode::kInvalidArgument,
              StrCat("storePathRootDir is not set, and ", apache,
                     ", the default of Apache's broker, holds a store. Set storePathRootDir (or --data-dir) "
                     "to that directory to use the store, or to ",
                     path, " to create an empty one")};
    }
  }
  config.report.warnings.push_back(
      StrCat("creating an empty store in the data directory ", path,
             "; if this broker already has one, stop it and set storePathRootDir to that store's path"));
  return {};
}

// Runs before the broker writes to the data directory or binds a port, so that a second broker on the same
// directory reports the lock rather than the port, and an unwritable directory is reported as such. The lock
// is released on return; the store acquires it again later.
Status CheckDataDirectory(FileSystem& files, const std::string& root) {
  const std::string context = StrCat("data directory ", root, " (--data-dir or storePathRootDir)");
  if (Status created = CreateDirectoriesDurably(files, root); !created.ok()) return created.Annotate(context);
  const auto lock = files.Lock(store::PathOf(root, store::StoreFile::kLock));
  if (lock.ok()) return {};
  if (lock.status().code() != StatusCode::kAlreadyExists) return lock.status().Annotate(context);
  return lock.status().Annotate(
      StrCat(context, ": in use by another broker; stop that broker or choose another directory"));
}

Endpoint OwnAddress(const namesrv::Namesrv& nameserver) {
  Endpoint own = nameserver.local();
  if (net::IsWildcard(own.host)) own.host = kLoopback;
  return own;
}

Result<std::unique_ptr<namesrv::Namesrv>> StartNamesrv(Env& env, BrokerOptions& options) {
  namesrv::NamesrvOptions settings;
  settings.bind_address = options.bind_address;
  settings.listen_port = FLAGS_namesrv_port;
  settings.port_option = "--namesrv-port N";
  settings.external_listen_port = FLAGS_namesrv_external_port;
  settings.external_port_option = "--namesrv-external-port N";
  settings.io_threads = 1;
  settings.kv_config_path = store::PathOf(options.store_path_root_dir, store::StoreFile::kNamesrvConfig);
  settings.tls = options.tls;
  options.access.unauthenticated_peers = std::make_shared<net::UnauthenticatedPeers>();
  settings.access = options.access;
  settings.access.audit_log_file.clear();  // The broker writes that file.
  auto started = namesrv::Namesrv::Start(env, std::move(settings));
  if (!started.ok()) return started.status();
  options.embedded_namesrv_addr = OwnAddress(**started).ToString();
  return started;
}

// Returns the arguments with which mqadmin serves the console, or none if there is to be no console.
Result<std::vector<std::string>> ReadConsoleFlags(const BrokerOptions& broker) {
  std::vector<std::string> arguments;
  if (FLAGS_console == "off") return arguments;
  if (!FLAGS_standalone) {
    if (gflags::GetCommandLineFlagInfoOrDie("console").is_default && !FLAGS_console_allow_anonymous)
      return arguments;
    return Status(StatusCode::kInvalidArgument,
                  "--console requires --standalone; use mqadmin console instead");
  }
  const auto address = ParseListenAddress(FLAGS_console);
  if (!address.ok()) return address.status().Annotate("--console");
  // This only makes the error fatal and early. The console checks the address that it has actually bound.
  const bool anonymous = broker.access.allow_anonymous || FLAGS_console_allow_anonymous;
  if (!net::IsLoopback(address->host) && !broker.access.enforced() && !anonymous)
    return net::AnonymousAccessError(ExposureOf(broker), StrCat("--console ", FLAGS_console));
  arguments = {"console", StrCat("--listen=", FLAGS_console),
               broker.access.enforced() ? "--access-control=true" : "--access-control=false"};
  if (anonymous) arguments.emplace_back("--allow-anonymous");
  // The peer is this process. The server's certificate is not presented, because it may carry rights.
  // Passwords need TLS too, because the broker may advertise an address of another machine.
  const bool serves_tls = broker.tls.mode != net::TlsMode::kDisabled &&
                          (broker.tls.test_mode || !broker.tls.certificate_path.empty());
  if (broker.tls.mode == net::TlsMode::kEnforcing ||
      (broker.access.enforced() && serves_tls && !broker.tls.asks_for_client_certificate()))
    arguments.emplace_back("--tls-insecure");
  return arguments;
}

// Returns the URL that `mqadmin console` prints once it serves.
Result<std::string> AwaitConsoleUrl(Env& env, process::ChildProcess& console) {
  constexpr std::string_view kServing = "The console is at ";
  constexpr size_t kMessagesMax = 5;
  const MonoTime deadline = env.clock().Monotonic() + kConsoleStartTimeout;
  std::vector<std::string> messages;
  for (;;) {
    const auto line = console.ReadLine(deadline);
    if (!line.ok()) return messages.empty() ? line.status() : line.status().Annotate(Join(messages, ": "));
    if (line->starts_with(kServing)) {
      for (const std::string& text : messages) env.log().Warn("the web console warns", {{"warning", text}});
      return line->substr(kServing.size(), line->find(' ', kServing.size()) - kServing.size());
    }
    // The advice after a semicolon refers to mqadmin's options, which this program does not have.
    if (messages.size() < kMessagesMax) messages.push_back(line->substr(0, line->find("; ")));
  }
}

// The console is a child process, so that the broker needs none of the tools' code (decision 0168). The
// broker is useful without it, so a failure is only a warning. Returns null in that case.
std::unique_ptr<process::ChildProcess> StartConsole(Env& env, std::vector<std::string> arguments,
                                                    const namesrv::Namesrv& nameserver) {
  arguments.push_back(StrCat("--namesrvAddr=", OwnAddress(nameserver).ToString()));
  auto console = process::ChildProcess::Start(env, "mqadmin", std::move(arguments));
  if (!console.ok()) {
    env.log().Warn("the web console is not available; install mqadmin beside mqbroker, or pass --console off",
                   {{"error", console.status().text()}});
    return nullptr;
  }
  const auto url = AwaitConsoleUrl(env, **console);
  if (!url.ok()) {
    env.log().Warn(
        "the web console is not available; choose another address with --console host:port, "
        "or check that mqadmin has the same version as mqbroker",
        {{"error", url.status().text()}});
    return nullptr;
  }
  (*console)->LogOutput("the web console has exited; run mqadmin console, or restart the broker");
  // Scripts rely on the two lines of standard output.
  std::fprintf(stderr, "The web console is at %s\n", url->c_str());
  return *std::move(console);
}

// New controllers take a few seconds to accept a cluster's users, which the first master waits for.
Duration StartupRegistrationTimeout(const BrokerOptions& options) {
  const bool awaits_users = options.enable_controller_mode && !options.access.cluster_key_file.empty();
  return kStartupRegistrationTimeout + std::chrono::seconds(awaits_users ? 4 : 0);
}

// Serves until a termination signal arrives. A second signal (process::kDuplicateSignalWindow) terminates the
// process immediately.
int Serve(process::FileLogger& log, BrokerOptions options, std::vector<ConfigEntry> overrides) {
  const std::unique_ptr<Env> env = net::NewRealEnv(log);
  const auto console_arguments = ReadConsoleFlags(options);
  if (!console_arguments.ok()) return Fail(log, console_arguments.status());
  std::unique_ptr<namesrv::Namesrv> nameserver;
  if (FLAGS_standalone) {
    auto started = StartNamesrv(*env, options);
    if (!started.ok()) return Fail(log, started.status());
    nameserver = *std::move(started);
  }
  net::WarnIfOpenToNetwork(log, ExposureOf(options));
  const std::string loopback_notice = net::LoopbackNotice(ExposureOf(options));
  net::WarnOfExposedSecrets(*env, {options.access, options.tls, options.config_file});
  const Duration registration_timeout = StartupRegistrationTimeout(options);
  options.request_exit = process::RaiseStopSignal;  // The failed store then makes the shutdown fail.
  auto control_socket = FLAGS_standalone ? process::ControlSocket::Inherit(*env) : nullptr;
  const auto controls =
      control_socket ? std::make_unique<TestControls>(*env, options.store_path_root_dir) : nullptr;
  const auto run_command = std::bind_front(&TestControls::Run, controls.get());
  if (controls) control_socket->RunOne(run_command);  // Sets the clock, which a restart must not set back.
  auto broker = Broker::Start(controls ? controls->env() : *env, std::move(options), std::move(overrides),
                              controls.get());
  if (!broker.ok()) return Fail(log, broker.status());
  if (controls) control_socket->Serve(run_command);
  // Scripts wait for "boot success" and then start sending. Print both lines only after both servers are
  // serving and registration with the NameServers has succeeded or failed.
  (*broker)->AwaitRegistration(registration_timeout);
  auto console = console_arguments->empty() ? nullptr : StartConsole(*env, *console_arguments, *nameserver);
  std::fputs(loopback_notice.c_str(), stderr);
  if (nameserver != nullptr) {
    if (const auto grpc = (*broker)->grpc_address())
      std::fprintf(stderr, "gRPC clients can connect to %s\n", grpc->ToString().c_str());
    std::printf("The Name Server boot success. serializeType=JSON, address %s\n",
                nameserver->local().ToString().c_str());
  }
  std::printf("%s\n", (*broker)->boot_line().c_str());
  std::fflush(stdout);

  process::WaitForStop(log);
  log.Info("stopping on a signal");
  control_socket.reset();
  console.reset();  // It has no data to lose.
  const std::optional<Status> stopped = process::StopAndWait(
      env->clock(), kShutdownTimeout + std::chrono::seconds(1),
      [&](Completion<Done> done) { (*broker)->Shutdown(kShutdownTimeout, std::move(done)); });
  if (!stopped) {
    // Destroying the broker would block on work that is still running, so exit instead. The next startup
    // recovers as it would after a crash.
    log.Error("exiting before shutdown completed; the store will be recovered at the next startup");
    log.Flush();
    std::_Exit(process::kExitFailed);
  }
  broker->reset();
  if (nameserver != nullptr) {
    // A timeout is harmless here: the NameServer has no data to lose.
    (void)process::StopAndWait(env->clock(), std::chrono::seconds(2),
                               [&](Completion<Done> done) { nameserver->Shutdown(std::move(done)); });
  }
  return stopped->ok() ? 0 : process::kExitFailed;
}

int CheckRestart(const process::Program& program) {
  const auto listeners = process::ImitateServer(program, FLAGS_check_restart);
  if (!listeners.ok()) return Fail(listeners.status());
  const auto env = net::NewRealEnv(NullLogger());
  auto config = ReadOptions(env->files());
  if (!config.ok()) return Fail(config.status());
  BrokerOptions options = WithSavedChanges(env->files(), *config);
  options.store_path_root_dir = config->options.store_path_root_dir;  // --data-dir overrides the file.
  if (FLAGS_standalone) {
    options.embedded_namesrv_addr =
        Endpoint{net::IsWildcard(options.bind_address) || options.bind_address == "localhost"
                     ? kLoopback
                     : options.bind_address,
                 static_cast<uint16_t>(std::max(1, FLAGS_namesrv_port))}
            .ToString();
  }
  const net::Predecessor running{.listeners = *listeners, .port = options.listen_port};
  auto obstacles = FindRestartObstacles(*env, options, running, ReadLogExtent(env->files(), options));
  for (const Status& step : {ReadConsoleFlags(options).status(), LocateStore(env->files(), *config),
                             store::CheckFormatLevel(env->files(), options.store_path_root_dir)}) {
    if (!step.ok()) obstacles.push_back(net::FailureToStart(step));
  }
  const net::RunningBrokerFindings asked = AskRunningBroker(*env, options, running);
  if (asked.obstacle) obstacles.push_back(*asked.obstacle);
  for (const std::string& warning : asked.warnings)
    std::fprintf(stderr, "mqbroker: warning: %s\n", warning.c_str());
  const Status verdict = net::RestartVerdict(obstacles, FLAGS_c);
  return verdict.ok() ? 0 : Fail(verdict);
}

int Run() {
  const auto files = NewRealFileSystem();
  auto config = ReadOptions(*files);
  if (!config.ok()) return Fail(config.status());
  // An operator checks a file with -p before stopping the broker that is running.
  if (Status s = ChooseBindAddress(*files, *config); !s.ok()) return Fail(s);
  if (const auto console = ReadConsoleFlags(config->options); !console.ok()) return Fail(console.status());
  if (FLAGS_p || FLAGS_m) {
    // Fill in unset names and addresses from this host.
    const auto env = net::NewRealEnv(NullLogger());
    const Status resolved = ResolveDefaults(env->identity(), config->options);
    if (!resolved.ok()) return Fail(resolved);
    LoadedConfig located = *config;
    if (Status s = LocateStore(*files, located); !s.ok()) return Fail(s);
    // The data directory may be unreadable for this user, which only leaves the defaults of the base level.
    (void)PrepareFormatLevel(*env, config->options);
    for (const std::string& warning : config->report.warnings) {
      std::fprintf(stderr, "mqbroker: warning: %s\n", warning.c_str());
    }
    PrintOptions(config->options, !FLAGS_p);
    return 0;
  }
  if (!FLAGS_standalone && config->options.namesrv_addr.empty()) {
    config->report.warnings.push_back(
        "no NameServer is configured, so clients will not find this broker: specify one with -n host:port "
        "(or namesrvAddr), or start one in this process with --standalone");
  }
  process::BlockSignals();
  process::ReportMappingFaults("mqbroker");
  // Broker::Start checks this too, but only after an embedded NameServer has opened its files.
  const Status supported = store::CheckFormatLevel(*files, config->options.store_path_root_dir);
  if (!supported.ok()) return Fail(supported);
  if (Status located = LocateStore(*files, *config); !located.ok()) return Fail(located);
  const Status usable = CheckDataDirectory(*files, config->options.store_path_root_dir);
  if (!usable.ok()) return Fail(usable);
  auto log = process::OpenLog(*files, FLAGS_log, FLAGS_log_level);
  if (!log.ok()) return Fail(log.status());
  for (const std::string& warning : config->report.warnings) {
    // When logging to a file, also print warnings to stderr so that an operator at the terminal sees them.
    if (!FLAGS_log.empty() && FLAGS_log != "-") {
      std::fprintf(stderr, "mqbroker: warning: %s\n", warning.c_str());
    }
    (*log)->Warn(warning);
  }
  for (const std::string& note : config->report.notes) (*log)->Info(note);
  if (Status raised = process::RaiseDescriptorLimit(**log); !raised.ok()) return Fail(**log, raised);
  const int code = Serve(**log, std::move(config->options), std::move(config->overrides));
  (*log)->Flush();
  return code;
}

}  // namespace
}  // namespace orbitmq::broker

int main(int argc, char** argv) {
  constexpr std::string_view kLists[] = {"set"};
  constexpr std::string_view kNoProxyFile =
      "this broker serves gRPC clients itself and reads no proxy configuration; grpcServerPort sets the port";
  // Apache's long flag names, and the -d flag of its scripts.
  constexpr orbitmq::process::FlagAlias kAliases[] = {
      {"configFile", "c", ""},
      {"namesrvAddr", "n", ""},
      {"printConfigItem", "p", ""},
      {"printImportantConfig", "m", ""},
      {"d", "data_dir", ""},
      {"pc", "", kNoProxyFile},
      {"proxyConfigPath", "", kNoProxyFile},
  };
  const orbitmq::process::Program program{
      .name = "mqbroker",
      .source = "broker/main",
      .description =
          "a message broker\n\n"
          "  mqbroker [-c broker.conf] [-n host:port] [--set key=value,...] [--data-dir DIR] "
          "[--standalone] [-p|-m]",
      .version = "OrbitMQ " ORBITMQ_VERSION,
      .repeatable_flags = kLists,
      .aliases = kAliases};
  if (const auto exit_code = orbitmq::process::ReadFlags(program, argc, argv)) return *exit_code;
  const bool checks = !gflags::GetCommandLineFlagInfoOrDie("check_restart").is_default;
  return checks ? orbitmq::broker::CheckRestart(program) : orbitmq::broker::Run();
}
