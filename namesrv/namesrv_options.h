// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/config/config.h"
#include "common/limits/limit_table.h"
#include "namesrv/controller/controller_options.h"
#include "remoting/access/exposure.h"
#include "remoting/http/metrics_server.h"
#include "remoting/rpc/server_options.h"

namespace orbitmq::namesrv {

// The options in the configuration file of `mqnamesrv -c FILE`. Names, defaults and semantics are Apache's
// unless the option table states otherwise.
struct NamesrvOptions {
  int32_t listen_port = 9876;
  int32_t external_listen_port = 0;  // 0 = none.
  std::string bind_address;          // Empty until ResolveBindAddress has chosen one.
  std::string home;                  // rocketmqHome. Only used for the default of kv_config_path.
  std::string kv_config_path;        // Empty = <home>/namesrv/kvConfig.json.
  std::string config_store_path;
  // The file given with -c; not an option itself. If empty, remote changes last only until restart.
  std::string config_file;
  // The environment variables and --set entries that override that file; not an option itself.
  std::vector<ConfigEntry> overrides;
  // How the user sets the two ports, for error messages; not options themselves.
  std::string port_option = "--set listenPort=N";
  std::string external_port_option = "--set externalListenPort=N";
  bool order_message_enable = false;
  bool return_order_topic_config_to_broker = true;
  bool support_acting_master = false;
  bool enable_all_topic_list = true;
  bool enable_topic_list = true;
  bool notify_min_broker_id_changed = false;
  bool delete_topic_with_broker_registration = false;
  bool need_wait_for_service = false;
  int32_t wait_seconds_for_service = 45;
  Millis scan_not_active_broker_interval{5000};
  int32_t server_channel_max_idle_time_seconds = 120;
  int32_t io_threads = 2;
  bool enable_controller = false;
  std::string controller_addr;
  controller::ControllerOptions controller;
  net::TlsServerSettings tls;
  net::AccessOptions access;
  LimitOptions limits;
  // Not 5557, the broker's default, because both often run on the same machine.
  net::MetricsSettings metrics = net::MetricsSettings::OnPort(5558);

  bool has_controllers() const { return enable_controller || !controller_addr.empty(); }
  std::string KvConfigPath() const;
};

const OptionTable<NamesrvOptions>& NamesrvOptionTable();

// All option tables for a namesrv.conf, bound to `options`.
std::vector<OptionBinding> BindNamesrvOptions(NamesrvOptions& options);

// Includes the embedded controller.
net::Exposure ExposureOf(const NamesrvOptions& options);
// Fills in an omitted bindAddress, and returns the result of net::CheckExposure.
Status ResolveBindAddress(NamesrvOptions& options);

}  // namespace orbitmq::namesrv
