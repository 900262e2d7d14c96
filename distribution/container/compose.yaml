# SPDX-License-Identifier: Apache-2.0
# One broker with a built-in NameServer and the web console. Ports are published only on this machine.
#   Clients on this machine      127.0.0.1:9876, or 127.0.0.1:8081 for gRPC
#   Containers of this project   broker:9876, or broker:8081 for gRPC
#   The console                  http://127.0.0.1:8080
# These variables are optional:
#   ORBITMQ_HOST                 an IP address of this machine, to serve other machines instead; the broker
#                                has no access control, so this also needs ORBITMQ_SET_ALLOW_ANONYMOUS=true
#   ORBITMQ_BROKER_PORT, ORBITMQ_GRPC_PORT, ORBITMQ_CONSOLE_PORT   other published ports
name: orbitmq

# Anonymous clients are allowed while the ports are published on loopback. With ORBITMQ_HOST, a second setting
# overrides that.
x-anonymous: &anonymous
  --set=allowAnonymous=true${ORBITMQ_HOST:+,allowAnonymous=${ORBITMQ_SET_ALLOW_ANONYMOUS:-false}}

services:
  broker:
    image: ${ORBITMQ_IMAGE:-orbitmq:0.3.0}
    # The NameServer gives out externalAddress on port 19876, and the container's own address on 9876.
    command: [*anonymous, --namesrv-external-port, "19876", --console, "0.0.0.0:8080",
              --console-allow-anonymous]
    environment:
      NAMESRV_ADDR: 127.0.0.1:9876  # For mqadmin in this container.
      ORBITMQ_SET_EXTERNAL_ADDRESS: ${ORBITMQ_HOST:-127.0.0.1}:${ORBITMQ_BROKER_PORT:-10911}
    ports:
      - ${ORBITMQ_HOST:-127.0.0.1}:9876:19876
      - ${ORBITMQ_HOST:-127.0.0.1}:${ORBITMQ_BROKER_PORT:-10911}:10911
      - ${ORBITMQ_HOST:-127.0.0.1}:${ORBITMQ_GRPC_PORT:-8081}:8081
      # The console has no login here, so it never follows ORBITMQ_HOST.
      - 127.0.0.1:${ORBITMQ_CONSOLE_PORT:-8080}:8080
    volumes:
      - data:/var/lib/orbitmq
    read_only: true
    cap_drop: [ALL]
    restart: unless-stopped
    stop_grace_period: 15s

volumes:
  data:
