// SPDX-License-Identifier: Apache-2.0
// mqcontroller: a standalone controller process.
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include <gflags/gflags.h>

#include "common/env/real_file_system.h"
#include "common/process/flags.h"
#include "common/process/running_server.h"
#include "common/process/serving.h"
#include "namesrv/controller/controller.h"
#include "remoting/access/security_warnings.h"
#include "remoting/restart/restart_check.h"
#include "remoting/transport/real_env.h"

DEFINE_string(c, "", "configuration file; Apache RocketMQ's controller.conf works unchanged");
DEFINE_bool(h, false, "print this help and exit");
DEFINE_bool(p, false, "print every option with its value and exit");
DEFINE_string(set, "", "override options from the file: comma-separated key=value pairs; may be repeated");
DEFINE_int32(check_restart, 0, orbitmq::process::kCheckRestartHelp);
DEFINE_bool(strict, false, "fail on an unknown option instead of logging a warning");
DEFINE_string(log, "", "log file; empty or - logs to standard error");
DEFINE_string(log_level, "info", "log level: debug, info, warn, error or off");

namespace orbitmq::controller {
namespace {

std::vector<OptionBinding> BindOptions(ControllerOptions& options, ControllerHost& host) {
  return {
      ControllerOptionTable().Bind(options),        ControllerHostTable().Bind(host),
      net::TlsServerOptionTable().Bind(host.tls),   net::AccessOptionTable().Bind(host.access),
      net::MetricsOptionTable().Bind(host.metrics), LimitOptionTable(LimitScope::kServer).Bind(host.limits)};
}

Status ReadOptions(Env& env, ControllerOptions& options, ControllerHost& host) {
  if (const char* home = std::getenv("ROCKETMQ_HOME")) host.home = home;
  host.config_file = FLAGS_c;
  host.access.in_container = process::InContainerImage();
  const auto tables = BindOptions(options, host);
  const Status read =
      process::ReadOptions(env.files(), {FLAGS_c, FLAGS_set, FLAGS_strict}, tables, env.log());
  if (read.ok()) host.overrides = process::ReadOverrides(FLAGS_set, tables);
  return read;
}

int CheckRestart(const process::Program& program) {
  const auto fail = [](const Status& why) { return process::Fail("mqcontroller", why); };
  const auto listeners = process::ImitateServer(program, FLAGS_check_restart);
  if (!listeners.ok()) return fail(listeners.status());
  const std::unique_ptr<Env> env = net::NewRealEnv(NullLogger());
  ControllerOptions options;
  ControllerHost host;
  if (Status read = ReadOptions(*env, options, host); !read.ok()) return fail(read);
  const auto peers = PeersOf(options);
  if (!peers.ok()) return fail(peers.status());
  const net::Successor next{.server = ExposureOf(options, host), .peers = AddressesOf(*peers)};
  const net::Predecessor running{.listeners = *listeners,
                                 .port = peers->at(options.self_id).port,
                                 .config_query = proto::RequestCode::kGetControllerConfig};
  const Status verdict = net::RestartVerdict(net::FindRestartObstacles(*env, next, running), FLAGS_c);
  return verdict.ok() ? 0 : fail(verdict);
}

// Serves until a stop signal arrives.
Status Serve(process::FileLogger& log) {
  const std::unique_ptr<Env> env = net::NewRealEnv(log);
  ControllerOptions options;
  ControllerHost host;
  if (Status read = ReadOptions(*env, options, host); !read.ok()) return read;
  if (Status s = net::CheckAccessOptions(host.tls, host.access); !s.ok()) return s;
  if (Status s = ResolveBindAddress(options, host); !s.ok()) return s;
  if (FLAGS_p) {
    std::fputs(RenderProperties(BindOptions(options, host)).c_str(), stdout);
    return {};
  }
  if (Status raised = process::RaiseDescriptorLimit(log); !raised.ok()) return raised;
  net::WarnIfOpenToNetwork(log, ExposureOf(options, host));
  const std::string loopback_notice = net::LoopbackNotice(ExposureOf(options, host));
  net::WarnOfExposedSecrets(*env, {host.access, host.tls, host.config_file});
  const auto controller = Controller::Start(*env, std::move(options), std::move(host));
  if (!controller.ok()) return controller.status();
  if (Status agreed = (*controller)->AwaitPeers(); !agreed.ok()) return agreed;
  std::fputs(loopback_notice.c_str(), stderr);
  // Scripts wait for this line. Its prefix matches Apache's.
  std::printf("The Controller Server boot success. serializeType=JSON, address %s\n",
              (*controller)->local().ToString().c_str());
  std::fflush(stdout);
  process::WaitForStop(log);
  log.Info("stopping on a signal");
  return {};
}

int Run() {
  process::BlockSignals();
  const auto files = NewRealFileSystem();
  const auto log = process::OpenLog(*files, FLAGS_log, FLAGS_log_level);
  if (!log.ok()) return process::Fail("mqcontroller", log.status());
  if (Status served = Serve(**log); !served.ok()) return process::Fail("mqcontroller", served, log->get());
  (*log)->Flush();
  return 0;
}

}  // namespace
}  // namespace orbitmq::controller

int main(int argc, char** argv) {
  constexpr std::string_view kLists[] = {"set"};
  // Apache's long flag names.
  constexpr orbitmq::process::FlagAlias kAliases[] = {{"configFile", "c", ""}, {"printConfigItem", "p", ""}};
  const orbitmq::process::Program program{
      .name = "mqcontroller",
      .source = "controller/main",
      .description =
          "the OrbitMQ controller, which elects the master of each replica group\n\n"
          "  mqcontroller -c controller.conf [-p] [--set key=value,...]",
      .version = "OrbitMQ " ORBITMQ_VERSION,
      .repeatable_flags = kLists,
      .aliases = kAliases};
  if (const auto exit_code = orbitmq::process::ReadFlags(program, argc, argv)) return *exit_code;
  const bool checks = !gflags::GetCommandLineFlagInfoOrDie("check_restart").is_default;
  return checks ? orbitmq::controller::CheckRestart(program) : orbitmq::controller::Run();
}
