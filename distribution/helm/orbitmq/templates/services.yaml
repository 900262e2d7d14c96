{{- /* SPDX-License-Identifier: Apache-2.0 */}}
# Gives each server its own DNS name. It balances no traffic.
apiVersion: v1
kind: Service
metadata:
  {{- include "orbitmq.metadata" (list . .Release.Name) | nindent 2 }}
spec:
  clusterIP: None
  # A server must be reachable by its peers before it can become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "orbitmq.labels" . | nindent 4 }}
    orbitmq/server: "true"
  ports:
    - {name: metrics, port: 5557}
---
# gRPC clients need only this address, because every broker serves the topics of all groups.
apiVersion: v1
kind: Service
metadata:
  {{- include "orbitmq.metadata" (list . (print .Release.Name "-grpc")) | nindent 2 }}
  annotations: {{ toJson .Values.grpc.service.annotations }}
spec:
  type: {{ .Values.grpc.service.type }}
  selector:
    {{- include "orbitmq.labels" . | nindent 4 }}
    app.kubernetes.io/component: broker
  ports:
    - {name: grpc, port: 8081, appProtocol: tls}
