// SPDX-License-Identifier: Apache-2.0
#include "namesrv/namesrv_options.h"

namespace orbitmq::namesrv {
namespace {

// Keys of Apache's NamesrvConfig and NettyServerConfig for components that OrbitMQ does not have, such as
// thread pools and buffers.
constexpr std::string_view kIgnoredKeys[] = {
    "productEnvName",
    "clusterTest",
    "clientRequestThreadPoolNums",
    "defaultThreadPoolNums",
    "clientRequestThreadPoolQueueCapacity",
    "defaultThreadPoolQueueCapacity",
    "unRegisterBrokerQueueCapacity",
    "configBlackList",
    "serverWorkerThreads",
    "serverCallbackExecutorThreads",
    "serverOnewaySemaphoreValue",
    "serverAsyncSemaphoreValue",
    "serverPooledByteBufAllocatorEnable",
    "serverSocketSndBufSize",
    "serverSocketRcvBufSize",
    "serverSocketBacklog",
    "writeBufferHighWaterMark",
    "writeBufferLowWaterMark",
    "enableShutdownGracefully",
    "shutdownWaitTimeSeconds",
    "useEpollNativeSelector",
};

constexpr char kDeleteWithRegistrationHelp[] =
    "Whether a registration of more than one topic removes the broker's other topics from the "
    "routes even if it is not marked as complete. Apache's brokers never mark a registration as "
    "complete and may send only changed topics, so this can remove topics that still exist.";
constexpr char kControllerAddrHelp[] =
    "All of OrbitMQ's controllers, as host:port separated by semicolons, from which the NameServer "
    "gets the clusters' users. Ignored with enableControllerInNamesrv.";

}  // namespace

std::string NamesrvOptions::KvConfigPath() const {
  if (!kv_config_path.empty()) return kv_config_path;
  return (home.empty() ? std::string(".") : home) + "/namesrv/kvConfig.json";
}

const OptionTable<NamesrvOptions>& NamesrvOptionTable() {
  using O = NamesrvOptions;
  static const OptionTable<O> table(
      {
          IntOption<&O::listen_port>("listenPort", {0, 65535}, Reload::kNo,
                                     "The TCP port on which the NameServer accepts connections. With 0, the "
                                     "NameServer picks a free port and logs it."),
          IntOption<&O::external_listen_port>(
              "externalListenPort", {0, 65535}, Reload::kNo,
              "A second TCP port, on which routes list each broker's externalAddress. 0 means none."),
          TextOption<&O::bind_address>(
              "bindAddress", Reload::kNo,
              "The local IP address on which the NameServer listens. If empty: 0.0.0.0 with authentication, "
              "required client certificates or allowAnonymous, and otherwise loopback."),
          TextOption<&O::home>(
              "rocketmqHome", Reload::kNo,
              "The base directory for data files: namesrv/ and, with an embedded controller, controller/. "
              "Defaults to the ROCKETMQ_HOME environment variable, or else the working directory."),
          TextOption<&O::kv_config_path>("kvConfigPath", Reload::kNo,
                                         "The file that stores the key-value (KV) configuration. If empty, "
                                         "namesrv/kvConfig.json under rocketmqHome is used."),
          TextOption<&O::config_store_path>("configStorePath", Reload::kNo,
                                            "Accepted for compatibility with Apache's tools and otherwise "
                                            "ignored. Option changes are saved to the file given with -c."),
          BoolOption<&O::order_message_enable>("orderMessageEnable", Reload::kYes,
                                               "Whether a topic's route includes its ordered-message "
                                               "configuration from the KV namespace ORDER_TOPIC_CONFIG."),
          BoolOption<&O::return_order_topic_config_to_broker>(
              "returnOrderTopicConfigToBroker", Reload::kYes,
              "Whether responses to broker registrations include the KV namespace ORDER_TOPIC_CONFIG."),
          BoolOption<&O::support_acting_master>(
              "supportActingMaster", Reload::kYes,
              "Whether routes list the slave with the smallest id as the master of a replica group that has "
              "lost its master. Applies to brokers with enableSlaveActingMaster."),
          BoolOption<&O::enable_all_topic_list>(
              "enableAllTopicList", Reload::kYes,
              "Whether the NameServer serves requests for the list of all topics."),
          BoolOption<&O::enable_topic_list>(
              "enableTopicList", Reload::kYes,
              "Whether the NameServer serves requests for topic lists by cluster and by unit."),
          BoolOption<&O::notify_min_broker_id_changed>(
              "notifyMinBrokerIdChanged", Reload::kYes,
              "Whether the NameServer notifies the members of a replica group when the group's smallest live "
              "broker id changes."),
          BoolOption<&O::delete_topic_with_broker_registration>("deleteTopicWithBrokerRegistration",
                                                                Reload::kNo, kDeleteWithRegistrationHelp),
          BoolOption<&O::need_wait_for_service>(
              "needWaitForService", Reload::kYes,
              "Whether the NameServer rejects route requests for waitSecondsForService seconds after "
              "startup, to give brokers time to register."),
          IntOption<&O::wait_seconds_for_service>("waitSecondsForService", {0, 3600}, Reload::kYes,
                                                  "The time in seconds after startup during which route "
                                                  "requests are rejected if needWaitForService is true."),
          MillisOption<&O::scan_not_active_broker_interval>(
              "scanNotActiveBrokerInterval", {100, 3600 * 1000}, Reload::kNo,
              "The interval in milliseconds between checks for brokers whose heartbeat has timed out."),
          IntOption<&O::server_channel_max_idle_time_seconds>(
              "serverChannelMaxIdleTimeSeconds", {1, 24 * 3600}, Reload::kNo,
              "The time in seconds after which the NameServer closes an idle connection."),
          IntOption<&O::io_threads>("serverSelectorThreads", {1, 64}, Reload::kNo,
                                    "The number of network I/O threads."),
          BoolOption<&O::enable_controller>(
              "enableControllerInNamesrv", Reload::kNo,
              "Whether to run a controller inside the NameServer process. The controller listens on its own "
              "port, which is set in controllerDLegerPeers."),
          TextOption<&O::controller_addr>("controllerAddr", Reload::kNo, kControllerAddrHelp),
      },
      kIgnoredKeys);
  return table;
}

std::vector<OptionBinding> BindNamesrvOptions(NamesrvOptions& options) {
  return {NamesrvOptionTable().Bind(options),
          net::TlsServerOptionTable().Bind(options.tls),
          net::AccessOptionTable().Bind(options.access),
          net::MetricsOptionTable().Bind(options.metrics),
          LimitOptionTable(LimitScope::kServer).Bind(options.limits),
          controller::ControllerOptionTable().Bind(options.controller)};
}

net::Exposure ExposureOf(const NamesrvOptions& options) {
  net::Exposure server{.access = options.access,
                       .tls = options.tls,
                       .bind_address = options.bind_address,
                       .metrics_host = options.metrics.own_host()};
  if (options.enable_controller) {
    controller::AddPeers(options.controller, server);
  } else {
    server.AddEndpoints("controllerAddr", options.controller_addr);
  }
  return server;
}

Status ResolveBindAddress(NamesrvOptions& options) {
  if (options.bind_address.empty()) options.bind_address = net::DefaultBindAddress(ExposureOf(options));
  return net::CheckExposure(ExposureOf(options));
}

}  // namespace orbitmq::namesrv
