# SPDX-License-Identifier: Apache-2.0
orbitmq_module(NAME grpc
  SRCS grpc_call.cc http2_session.cc protobuf.cc
  DEPS remoting
  LIBS PkgConfig::ORBITMQ_NGHTTP2)
target_include_directories(orbitmq_grpc SYSTEM PRIVATE "${ORBITMQ_PROTOZERO_INCLUDE_DIR}")
