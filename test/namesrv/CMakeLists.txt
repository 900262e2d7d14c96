# SPDX-License-Identifier: Apache-2.0
orbitmq_test(NAME namesrv_test
  SRCS route_table_test.cc namesrv_test.cc kv_config_test.cc request_kinds_test.cc
    controller/controller_options_test.cc controller/controller_rules_test.cc controller/consensus_test.cc
    controller/sick_replica_rules_test.cc
    controller/power_loss_election_test.cc
  DEPS namesrv controller sim remoting protocol common)
