# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: orbitmq
description: An OrbitMQ cluster with TLS, access control and automatic failover
version: 0.3.0
appVersion: 0.3.0
# The pod-index label first appeared in 1.28.
kubeVersion: ">=1.28.0-0"
