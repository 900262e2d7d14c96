# SPDX-License-Identifier: Apache-2.0
# One broker with a built-in NameServer. By default, only clients on this machine can reach it.
#   ORBITMQ_HOST          the IP address of this machine that clients connect to
#   ORBITMQ_BROKER_PORT   the port on which the broker is published
#   ORBITMQ_GRPC_PORT     the port on which the gRPC endpoint is published
name: orbitmq

services:
  broker:
    image: ${ORBITMQ_IMAGE:-orbitmq:0.2.0}
    environment:
      ORBITMQ_SET_BROKER_IP1: ${ORBITMQ_HOST:-127.0.0.1}
      ORBITMQ_SET_ADVERTISED_PORT: ${ORBITMQ_BROKER_PORT:-10911}
    ports:
      - ${ORBITMQ_HOST:-127.0.0.1}:9876:9876
      - ${ORBITMQ_HOST:-127.0.0.1}:${ORBITMQ_BROKER_PORT:-10911}:10911
      - ${ORBITMQ_HOST:-127.0.0.1}:${ORBITMQ_GRPC_PORT:-8081}:8081
    volumes:
      - data:/var/lib/orbitmq
    read_only: true
    cap_drop: [ALL]
    restart: unless-stopped
    stop_grace_period: 15s

volumes:
  data:
