# SPDX-License-Identifier: Apache-2.0
orbitmq_module(NAME controller
  COLD_SRCS
    controller/cluster_directory.cc
    controller/consensus.cc
    controller/controller.cc
    controller/controller_options.cc
    controller/group_records.cc
    controller/group_rules.cc
    controller/heartbeats.cc
    controller/level_guard.cc
    controller/raft_engine.cc
    controller/raft_types.cc
    controller/slow_disk_detector.cc
    controller/supervisor.cc
    controller/table_authority.cc
    controller/table_records.cc
    controller/table_variants.cc
  DEPS remoting protocol common LIBS PkgConfig::RAFT)
orbitmq_program(NAME mqcontroller SRCS controller/main.cc DEPS controller process restart LIBS gflags
  INSTALL COMPONENT server)
target_compile_definitions(mqcontroller PRIVATE ORBITMQ_VERSION="${PROJECT_VERSION}")

orbitmq_module(NAME namesrv
  SRCS
    config_handlers.cc
    kv_config.cc
    namesrv.cc
    namesrv_options.cc
    request_target.cc
    route_handlers.cc
    route_snapshot.cc
    route_table.cc
  DEPS controller remoting protocol common)
orbitmq_program(NAME mqnamesrv SRCS main.cc DEPS namesrv process restart LIBS gflags INSTALL COMPONENT server)
target_compile_definitions(mqnamesrv PRIVATE ORBITMQ_VERSION="${PROJECT_VERSION}")
orbitmq_server_allocator(mqnamesrv)
