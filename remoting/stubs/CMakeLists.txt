# SPDX-License-Identifier: Apache-2.0
orbitmq_module(NAME stubs
  SRCS admin_stub.cc auth_stub.cc broker_stub.cc namesrv_stub.cc table_pages.cc pop_stub.cc hash_ring.cc
    scale_out_stub.cc
    archive_stub.cc
    console_stub.cc
    route_resolver.cc
  DEPS remoting)
