# SPDX-License-Identifier: Apache-2.0

add_subdirectory(protocol)

if(WIN32)
  set(system_sources
    transport/system/windows_process.cc transport/system/windows_sockets.cc
    transport/system/windows_threads.cc)
else()
  set(system_sources http/metrics_server.cc http/process_metrics.cc
    transport/system/posix_process.cc transport/system/posix_sockets.cc transport/system/posix_threads.cc)
endif()
orbitmq_module(NAME remoting
  SRCS
    access/access_options.cc
    access/acl.cc
    access/audit_log.cc
    access/authenticator.cc
    access/certificate_reloader.cc
    access/change_description.cc
    access/cluster_access.cc
    access/cluster_key.cc
    access/configured_account.cc
    access/exposure.cc
    access/failure_limiter.cc
    access/key_file.cc
    access/member_network.cc
    access/secret_reloader.cc
    access/secrets_report.cc
    access/security_warnings.cc
    access/shared_users.cc
    access/table_follower.cc
    access/user.cc
    http/http_server.cc
    rpc/client_core.cc
    rpc/client_link.cc
    rpc/format_levels.cc
    rpc/limits_reply.cc
    rpc/unsaved_config_reply.cc
    rpc/local_client.cc
    rpc/partial_frames.cc
    rpc/peer_backlog.cc
    rpc/protocol_session.cc
    rpc/proxy_protocol.cc
    rpc/request_kind.cc
    rpc/request_signature.cc
    rpc/rpc_client.cc
    rpc/rpc_server.cc
    rpc/server_connection.cc
    rpc/server_core.cc
    rpc/server_options.cc
    rpc/server_request.cc
    transport/adaptive_spin.cc
    transport/address_list.cc
    transport/connection_router.cc
    transport/deadline_wheel.cc
    transport/event_loop.cc
    transport/guarded_connection.cc
    transport/host_resolver.cc
    transport/liveness.cc
    transport/port_check.cc
    transport/real_env.cc
    transport/run_queue.cc
    transport/tcp_connection.cc
    transport/tcp_network.cc
    transport/tls.cc
    transport/tls_certificates.cc
    transport/tls_context.cc
    transport/tls_network.cc
    transport/unauthenticated_peers.cc
    ${system_sources}
  DEPS common protocol
  LIBS PkgConfig::ORBITMQ_LIBEVENT OpenSSL::SSL OpenSSL::Crypto ${ORBITMQ_SYSTEM_LIBRARIES})

add_subdirectory(stubs)
if(NOT ORBITMQ_SDK_ONLY)
  add_subdirectory(grpc)
  add_subdirectory(restart)
  add_subdirectory(s3)
endif()
