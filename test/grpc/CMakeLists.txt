# SPDX-License-Identifier: Apache-2.0
# A gRPC client and a workload that the unit tests, the simulator and the failover campaign share.
orbitmq_module(NAME grpc_client COLD SRCS grpc_client.cc grpc_load.cc
  DEPS grpc
  LIBS PkgConfig::ORBITMQ_NGHTTP2 OpenSSL::Crypto)
orbitmq_test_program(NAME grpc_load SRCS load_main.cc DEPS grpc_client)

orbitmq_test(NAME grpc_test
  SRCS
    ../broker/broker_fixture.cc
    access_test.cc
    balancer_test.cc
    cluster_test.cc
    consumer_test.cc
    hostile_peer_test.cc
    lease_test.cc
    lite_test.cc
    namespace_test.cc
    producer_test.cc
    protobuf_test.cc
    sync_count_test.cc
  DEPS grpc_client sim_nodes broker namesrv sim remoting protocol store common
  LABEL unit asan)
