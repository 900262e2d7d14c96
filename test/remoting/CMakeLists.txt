# SPDX-License-Identifier: Apache-2.0

orbitmq_test(NAME protocol_test
  SRCS
    protocol_body_test.cc
    protocol_codes_test.cc
    protocol_command_test.cc
    protocol_frame_test.cc
    protocol_golden_test.cc
    protocol_header_test.cc
    protocol_json_test.cc
    protocol_register_test.cc
  DEPS protocol golden)
orbitmq_test(NAME pop_codec_test SRCS pop_codec_test.cc DEPS protocol)

# In virtual time.
orbitmq_test(NAME reconnect_test SRCS reconnect_test.cc DEPS remoting sim)
orbitmq_test(NAME http_server_test SRCS http_server_test.cc DEPS remoting sim)
orbitmq_test(NAME peer_debts_test SRCS peer_debts_test.cc DEPS remoting sim)

orbitmq_test(NAME remoting_test
  SRCS
    event_loop_test.cc
    adaptive_spin_test.cc
    net_fixture.cc
    request_kind_test.cc
    rpc_client_test.cc
    rpc_server_test.cc
    tcp_network_test.cc
    tls_test.cc
  DEPS stubs remoting
  LABEL unit tsan)
