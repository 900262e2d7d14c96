# SPDX-License-Identifier: Apache-2.0

orbitmq_test(NAME protocol_test
  SRCS
    protocol/protocol_body_test.cc
    protocol/protocol_codes_test.cc
    protocol/protocol_command_test.cc
    protocol/protocol_frame_test.cc
    protocol/protocol_golden_test.cc
    protocol/protocol_header_test.cc
    protocol/protocol_json_test.cc
    protocol/protocol_register_test.cc
  DEPS protocol golden)
orbitmq_test(NAME pop_codec_test SRCS protocol/pop_codec_test.cc DEPS protocol)

orbitmq_test(NAME acl_test SRCS access/acl_test.cc access/cluster_key_test.cc DEPS remoting LABEL unit asan)

# These tests run in virtual time.
orbitmq_test(NAME reconnect_test SRCS rpc/reconnect_test.cc DEPS remoting sim LABEL unit asan)
orbitmq_test(NAME http_server_test SRCS http/http_server_test.cc DEPS remoting sim LABEL unit asan)
orbitmq_test(NAME peer_backlog_test SRCS rpc/peer_backlog_test.cc DEPS remoting sim LABEL unit asan)
orbitmq_test(NAME local_client_test SRCS rpc/local_client_test.cc DEPS remoting sim)
orbitmq_test(NAME route_resolver_test SRCS stubs/route_resolver_test.cc DEPS stubs remoting sim)

orbitmq_test(NAME remoting_test
  SRCS
    net_fixture.cc
    rpc/request_kind_test.cc
    rpc/request_signature_test.cc
    rpc/rpc_client_test.cc
    rpc/rpc_server_test.cc
    transport/adaptive_spin_test.cc
    transport/event_loop_test.cc
    transport/host_resolver_test.cc
    transport/tcp_network_test.cc
    transport/tls_test.cc
    transport/unauthenticated_peers_test.cc
  DEPS stubs remoting
  LABEL unit asan tsan)

orbitmq_test(NAME s3_test
  SRCS s3/s3_protocol_test.cc s3/s3_store_test.cc
  DEPS s3 remoting temp_directory
  LABEL unit tsan)
