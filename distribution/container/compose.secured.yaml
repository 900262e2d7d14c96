# SPDX-License-Identifier: Apache-2.0
# Adds TLS, access control, the production settings and the console to compose.replicas.yaml:
#   docker compose -f compose.replicas.yaml -f compose.secured.yaml up -d --wait
name: orbitmq-secured

x-secured: &secured
  depends_on:
    security: {condition: service_completed_successfully}
  # The second mount hides the CA's key. Mounting single files would keep the servers from reloading them.
  volumes: ["security:/etc/orbitmq:ro", "/dev/null:/etc/orbitmq/ca.key:ro"]

x-environment: &environment
  # mqadmin finds the context `secure` in /etc/orbitmq.
  XDG_CONFIG_HOME: /etc
  # The metrics port is not published, so this admits only the Compose network.
  ORBITMQ_SET_METRICS_ALLOWED_ADDRESSES: 0.0.0.0/0

x-namesrv: &namesrv
  <<: *secured
  command: [mqnamesrv, -c, /etc/orbitmq/server.conf]
  environment: *environment

x-broker: &broker
  <<: *secured
  command: [mqbroker, -c, /etc/orbitmq/server.conf]
  environment:
    <<: *environment
    ORBITMQ_SET_AUTO_CREATE_TOPIC_ENABLE: "false"

x-tool: &tool
  image: ${ORBITMQ_IMAGE:-orbitmq:0.3.0}
  read_only: true
  cap_drop: [ALL]
  # The image's health check is for servers.
  healthcheck: {disable: true}
  environment:
    XDG_CONFIG_HOME: /etc

services:
  # Creates the keys, certificates and passwords at the first start, and keeps them afterwards.
  security:
    <<: *tool
    command: [mqadmin, initSecurity, --dir, /etc/orbitmq, -n, "namesrv-0:9876;namesrv-1:9876;namesrv-2:9876",
              --host,
              "${ORBITMQ_HOST:-127.0.0.1},namesrv-0,namesrv-1,namesrv-2,broker-0,broker-1,broker-2",
              --copy-ca, /var/lib/orbitmq]
    volumes: ["security:/etc/orbitmq", "cluster-ca:/var/lib/orbitmq"]

  namesrv-0: *namesrv
  namesrv-1: *namesrv
  namesrv-2: *namesrv
  broker-0: *broker
  broker-1: *broker
  broker-2: *broker

  # The console shares the servers' published address, so a certificate from their CA would let it pass for
  # one of them.
  console-security:
    <<: *tool
    command: [mqadmin, initSecurity, --dir, /etc/orbitmq, --no-context,
              --host, "${ORBITMQ_HOST:-127.0.0.1}"]
    volumes: ["console-security:/etc/orbitmq"]

  console:
    <<: *tool
    depends_on:
      security: {condition: service_completed_successfully}
      console-security: {condition: service_completed_successfully}
    volumes:
      - cluster-ca:/var/lib/orbitmq:ro
      - console-security:/etc/orbitmq:ro
      - /dev/null:/etc/orbitmq/ca.key:ro
    command: [mqadmin, console, --listen, "0.0.0.0:8443", --access-control, "true",
              -n, "namesrv-0:9876;namesrv-1:9876;namesrv-2:9876", --tls-ca, /var/lib/orbitmq/ca.pem,
              --https-cert, /etc/orbitmq/server.pem, --https-key, /etc/orbitmq/server.key]
    # On Podman, `up --wait` fails if a running service has a disabled check.
    healthcheck: {test: [CMD, mqadmin, --version]}
    restart: unless-stopped
    ports: ["${ORBITMQ_HOST:-127.0.0.1}:8443:8443"]

volumes:
  security:
  cluster-ca:
  console-security:
