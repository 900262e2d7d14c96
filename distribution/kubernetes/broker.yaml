# SPDX-License-Identifier: Apache-2.0
# One replica group of three brokers. The controllers in namesrv.yaml elect its master.
apiVersion: v1
kind: Service
metadata:
  name: orbitmq-broker
spec:
  clusterIP: None
  # A server must be reachable by its peers before it can become ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: orbitmq
    app.kubernetes.io/component: broker
  ports:
    - {name: broker, port: 10911}
    - {name: replication, port: 10912}
    - {name: metrics, port: 5557}
---
# gRPC clients need only this address, because every broker serves every topic.
apiVersion: v1
kind: Service
metadata:
  name: orbitmq-grpc
spec:
  selector:
    app.kubernetes.io/name: orbitmq
    app.kubernetes.io/component: broker
  ports:
    - {name: grpc, port: 8081}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orbitmq-broker
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: orbitmq
      app.kubernetes.io/component: broker
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orbitmq-broker
spec:
  serviceName: orbitmq-broker
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: orbitmq
      app.kubernetes.io/component: broker
  template:
    metadata:
      labels:
        app.kubernetes.io/name: orbitmq
        app.kubernetes.io/component: broker
    spec:
      # Covers the preStop hook and the 10 seconds that a broker allows for its shutdown.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: orbitmq
                  app.kubernetes.io/component: broker
      containers:
        - name: broker
          image: orbitmq:0.1.0
          command: [mqbroker]
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: ORBITMQ_SET_BROKER_NAME
              value: broker-a
            - name: ORBITMQ_SET_BROKER_IP1
              value: $(POD_NAME).orbitmq-broker.$(POD_NAMESPACE).svc
            # Both mqbroker and mqadmin read this variable.
            - name: NAMESRV_ADDR
              value: "orbitmq-namesrv-0.orbitmq-namesrv.$(POD_NAMESPACE).svc:9876;\
                orbitmq-namesrv-1.orbitmq-namesrv.$(POD_NAMESPACE).svc:9876;\
                orbitmq-namesrv-2.orbitmq-namesrv.$(POD_NAMESPACE).svc:9876"
            - name: ORBITMQ_SET_ENABLE_CONTROLLER_MODE
              value: "true"
            - name: ORBITMQ_SET_CONTROLLER_ADDR
              value: "orbitmq-namesrv-0.orbitmq-namesrv.$(POD_NAMESPACE).svc:9878;\
                orbitmq-namesrv-1.orbitmq-namesrv.$(POD_NAMESPACE).svc:9878;\
                orbitmq-namesrv-2.orbitmq-namesrv.$(POD_NAMESPACE).svc:9878"
            - name: ORBITMQ_SET_MIN_IN_SYNC_REPLICAS
              value: "2"
            - name: ORBITMQ_SET_GRPC_SERVER_PORT
              value: "8081"
            - name: ORBITMQ_SET_FLUSH_DISK_TYPE
              value: SYNC_FLUSH
            - name: ORBITMQ_SET_AUTO_CREATE_TOPIC_ENABLE
              value: "false"
          ports:
            - {name: broker, containerPort: 10911}
            - {name: replication, containerPort: 10912}
            - {name: grpc, containerPort: 8081}
            - {name: metrics, containerPort: 5557}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            # A master hands over its role, and then forwards sends until Java clients have refreshed their
            # routes. A slave stops immediately.
            preStop:
              exec:
                command: [mqadmin, electMaster, -bn, broker-a, --from, "127.0.0.1:10911", --linger, "30"]
          resources:
            requests: {cpu: "1", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/orbitmq}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
