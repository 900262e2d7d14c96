// SPDX-License-Identifier: Apache-2.0
// mqnamesrv: the NameServer process.
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include <gflags/gflags.h>

#include "common/env/real_file_system.h"
#include "common/process/file_logger.h"
#include "common/process/flags.h"
#include "common/process/running_server.h"
#include "common/process/serving.h"
#include "common/process/signals.h"
#include "namesrv/namesrv.h"
#include "remoting/access/security_warnings.h"
#include "remoting/restart/restart_check.h"
#include "remoting/transport/real_env.h"

DEFINE_string(c, "", "configuration file; Apache RocketMQ's namesrv.conf works unchanged");
DEFINE_bool(h, false, "print this help and exit");
DEFINE_bool(p, false, "print every option with its value and exit");
DEFINE_string(set, "", "override options from the file: comma-separated key=value pairs; may be repeated");
DEFINE_int32(check_restart, 0, orbitmq::process::kCheckRestartHelp);
DEFINE_bool(strict, false, "fail on an unknown option instead of logging a warning");
DEFINE_string(log, "", "log file; empty or - logs to standard error");
DEFINE_string(log_level, "info", "log level: debug, info, warn, error or off");
DEFINE_string(n, "", "ignored; accepted for compatibility with Apache's mqnamesrv");

namespace orbitmq::namesrv {
namespace {

constexpr Duration kShutdownTimeout = std::chrono::seconds(5);

int Fail(const Status& why) { return process::Fail("mqnamesrv", why); }
int Fail(process::FileLogger& log, const Status& why) { return process::Fail("mqnamesrv", why, &log); }

// Precedence: command line, then environment, then configuration file, then defaults.
Result<NamesrvOptions> ReadOptions(Env& env, Logger& log) {
  NamesrvOptions options;
  if (const char* home = std::getenv("ROCKETMQ_HOME")) options.home = home;
  const Status read =
      process::ReadOptions(env.files(), {FLAGS_c, FLAGS_set, FLAGS_strict}, BindNamesrvOptions(options), log);
  if (!read.ok()) return read;
  options.config_file = FLAGS_c;
  options.access.in_container = process::InContainerImage();
  options.overrides = process::ReadOverrides(FLAGS_set, BindNamesrvOptions(options));
  return options;
}

int CheckRestart(const process::Program& program) {
  const auto listeners = process::ImitateServer(program, FLAGS_check_restart);
  if (!listeners.ok()) return Fail(listeners.status());
  const std::unique_ptr<Env> env = net::NewRealEnv(NullLogger());
  const auto options = ReadOptions(*env, NullLogger());
  if (!options.ok()) return Fail(options.status());
  net::Successor next{.server = ExposureOf(*options)};
  if (options->enable_controller) {
    const auto peers = controller::PeersOf(options->controller);
    if (!peers.ok()) return Fail(peers.status());
    next.peers = controller::AddressesOf(*peers);
  } else if (const auto listed = ParseEndpoints(options->controller_addr);
             listed.ok() && !options->access.cluster_key_file.empty()) {
    next.peers = *listed;  // They have the users.
  }
  const net::Predecessor running{.listeners = *listeners,
                                 .port = options->listen_port,
                                 .config_query = proto::RequestCode::kGetNamesrvConfig};
  const Status verdict = net::RestartVerdict(net::FindRestartObstacles(*env, next, running), FLAGS_c);
  return verdict.ok() ? 0 : Fail(verdict);
}

// Serves until a stop signal arrives. A second signal cancels the wait for pending replies.
int Run() {
  process::BlockSignals();
  const auto files = NewRealFileSystem();
  auto log = process::OpenLog(*files, FLAGS_log, FLAGS_log_level);
  if (!log.ok()) return Fail(log.status());
  if (Status raised = process::RaiseDescriptorLimit(**log); !raised.ok()) return Fail(**log, raised);
  const std::unique_ptr<Env> env = net::NewRealEnv(**log);
  auto options = ReadOptions(*env, **log);
  if (!options.ok()) return Fail(**log, options.status());
  if (Status s = net::CheckAccessOptions(options->tls, options->access); !s.ok()) return Fail(**log, s);
  if (Status s = ResolveBindAddress(*options); !s.ok()) return Fail(**log, s);
  if (FLAGS_p) {
    std::fputs(RenderProperties(BindNamesrvOptions(*options)).c_str(), stdout);
    return 0;
  }
  net::WarnIfOpenToNetwork(**log, ExposureOf(*options));
  const std::string loopback_notice = net::LoopbackNotice(ExposureOf(*options));
  net::WarnOfExposedSecrets(*env, {options->access, options->tls, options->config_file});
  auto namesrv = Namesrv::Start(*env, *std::move(options));
  if (!namesrv.ok()) return Fail(**log, namesrv.status());
  if (Status agreed = (*namesrv)->AwaitControllers(); !agreed.ok()) return Fail(**log, agreed);
  std::fputs(loopback_notice.c_str(), stderr);
  // Scripts wait for this line. It is the same as Apache's.
  std::printf("The Name Server boot success. serializeType=JSON, address %s\n",
              (*namesrv)->local().ToString().c_str());
  std::fflush(stdout);

  process::WaitForStop(**log);
  (*log)->Info("stopping on a signal");
  // The result is ignored: a NameServer loses no data if a peer does not read its last response.
  (void)process::StopAndWait(env->clock(), kShutdownTimeout,
                             [&](Completion<Done> done) { (*namesrv)->Shutdown(std::move(done)); });
  return 0;
}

}  // namespace
}  // namespace orbitmq::namesrv

int main(int argc, char** argv) {
  constexpr std::string_view kLists[] = {"set"};
  // Apache's long flag names.
  constexpr orbitmq::process::FlagAlias kAliases[] = {
      {"configFile", "c", ""}, {"printConfigItem", "p", ""}, {"namesrvAddr", "n", ""}};
  const orbitmq::process::Program program{
      .name = "mqnamesrv",
      .source = "namesrv/main",
      .description =
          "the OrbitMQ NameServer, the directory of brokers and topic routes\n\n"
          "  mqnamesrv [-c namesrv.conf] [-p] [--set key=value,...]",
      .version = "OrbitMQ " ORBITMQ_VERSION,
      .repeatable_flags = kLists,
      .aliases = kAliases};
  if (const auto exit_code = orbitmq::process::ReadFlags(program, argc, argv)) return *exit_code;
  const bool checks = !gflags::GetCommandLineFlagInfoOrDie("check_restart").is_default;
  return checks ? orbitmq::namesrv::CheckRestart(program) : orbitmq::namesrv::Run();
}
