# SPDX-License-Identifier: Apache-2.0
orbitmq_module(NAME stubs
  SRCS
    broker_stub.cc
    namesrv_stub.cc
    pop_stub.cc
    hash_ring.cc
    route_resolver.cc
  COLD_SRCS
    admin_stub.cc
    auth_stub.cc
    table_pages.cc
    scale_out_stub.cc
    archive_stub.cc
    console_stub.cc
    nameserver_list.cc
  DEPS remoting)
