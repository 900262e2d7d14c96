# SPDX-License-Identifier: Apache-2.0
# Three brokers with automatic failover, and three NameServers with embedded controllers.
#   ORBITMQ_HOST   optional: an IP address of this machine, to serve other machines instead of only this one;
#                  this also needs compose.secured.yaml, or ORBITMQ_SET_ALLOW_ANONYMOUS=true
name: orbitmq-replicas

# Anonymous clients are allowed while the ports are published on loopback. With ORBITMQ_HOST, a second setting
# overrides that.
x-anonymous: &anonymous
  --set=allowAnonymous=true${ORBITMQ_HOST:+,allowAnonymous=${ORBITMQ_SET_ALLOW_ANONYMOUS:-false}}

x-server: &server
  image: ${ORBITMQ_IMAGE:-orbitmq:0.3.0}
  read_only: true
  cap_drop: [ALL]
  restart: unless-stopped
  stop_grace_period: 15s

x-namesrv-environment: &namesrv-environment
  ORBITMQ_SET_ENABLE_CONTROLLER_IN_NAMESRV: "true"
  ORBITMQ_SET_CONTROLLER_DLEGER_GROUP: group1
  ORBITMQ_SET_CONTROLLER_DLEGER_PEERS: n0-namesrv-0:9878;n1-namesrv-1:9878;n2-namesrv-2:9878
  # The published port. It gives out the brokers' externalAddress, and 9876 their names in this project.
  ORBITMQ_SET_EXTERNAL_LISTEN_PORT: "19876"
  # Raises the format level at the first start, unless a broker has ORBITMQ_SET_INITIAL_FORMAT_LEVEL=1.
  ORBITMQ_SET_NEW_CLUSTER_BROKERS: "3"

x-broker-environment: &broker-environment
  # Both mqbroker and mqadmin read this variable.
  NAMESRV_ADDR: namesrv-0:9876;namesrv-1:9876;namesrv-2:9876
  ORBITMQ_SET_BROKER_NAME: broker-a
  ORBITMQ_SET_ENABLE_CONTROLLER_MODE: "true"
  ORBITMQ_SET_CONTROLLER_ADDR: namesrv-0:9878;namesrv-1:9878;namesrv-2:9878
  ORBITMQ_SET_MIN_IN_SYNC_REPLICAS: "2"
  ORBITMQ_SET_GRPC_SERVER_PORT: "8081"

services:
  namesrv-0:
    <<: *server
    command: [mqnamesrv, *anonymous]
    environment:
      <<: *namesrv-environment
      ORBITMQ_SET_CONTROLLER_DLEGER_SELF_ID: n0
    ports: ["${ORBITMQ_HOST:-127.0.0.1}:9876:19876"]
    volumes: ["namesrv-0:/var/lib/orbitmq"]

  namesrv-1:
    <<: *server
    command: [mqnamesrv, *anonymous]
    environment:
      <<: *namesrv-environment
      ORBITMQ_SET_CONTROLLER_DLEGER_SELF_ID: n1
    ports: ["${ORBITMQ_HOST:-127.0.0.1}:9886:19876"]
    volumes: ["namesrv-1:/var/lib/orbitmq"]

  namesrv-2:
    <<: *server
    command: [mqnamesrv, *anonymous]
    environment:
      <<: *namesrv-environment
      ORBITMQ_SET_CONTROLLER_DLEGER_SELF_ID: n2
    ports: ["${ORBITMQ_HOST:-127.0.0.1}:9896:19876"]
    volumes: ["namesrv-2:/var/lib/orbitmq"]

  # Replication stays on the Compose network, so its port is not published.
  broker-0:
    <<: *server
    command: [mqbroker, *anonymous]
    depends_on: [namesrv-0, namesrv-1, namesrv-2]
    environment:
      <<: *broker-environment
      ORBITMQ_SET_EXTERNAL_ADDRESS: ${ORBITMQ_HOST:-127.0.0.1}:10911
      ORBITMQ_SET_BROKER_IP1: broker-0
    ports: ["${ORBITMQ_HOST:-127.0.0.1}:10911:10911", "${ORBITMQ_HOST:-127.0.0.1}:8081:8081"]
    volumes: ["broker-0:/var/lib/orbitmq"]

  broker-1:
    <<: *server
    command: [mqbroker, *anonymous]
    depends_on: [namesrv-0, namesrv-1, namesrv-2]
    environment:
      <<: *broker-environment
      ORBITMQ_SET_EXTERNAL_ADDRESS: ${ORBITMQ_HOST:-127.0.0.1}:10921
      ORBITMQ_SET_BROKER_IP1: broker-1
    ports: ["${ORBITMQ_HOST:-127.0.0.1}:10921:10911", "${ORBITMQ_HOST:-127.0.0.1}:8082:8081"]
    volumes: ["broker-1:/var/lib/orbitmq"]

  broker-2:
    <<: *server
    command: [mqbroker, *anonymous]
    depends_on: [namesrv-0, namesrv-1, namesrv-2]
    environment:
      <<: *broker-environment
      ORBITMQ_SET_EXTERNAL_ADDRESS: ${ORBITMQ_HOST:-127.0.0.1}:10931
      ORBITMQ_SET_BROKER_IP1: broker-2
    ports: ["${ORBITMQ_HOST:-127.0.0.1}:10931:10911", "${ORBITMQ_HOST:-127.0.0.1}:8083:8081"]
    volumes: ["broker-2:/var/lib/orbitmq"]

volumes:
  namesrv-0:
  namesrv-1:
  namesrv-2:
  broker-0:
  broker-1:
  broker-2:
