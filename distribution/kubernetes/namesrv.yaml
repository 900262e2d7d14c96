# SPDX-License-Identifier: Apache-2.0
# Three NameServers with embedded controllers. Needs Kubernetes 1.28 or newer, for the pod-index label.
apiVersion: v1
kind: Service
metadata:
  name: orbitmq-namesrv
spec:
  clusterIP: None
  # A server must be reachable by its peers before it can become ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: orbitmq
    app.kubernetes.io/component: namesrv
  ports:
    - {name: namesrv, port: 9876}
    - {name: controller, port: 9878}
    - {name: metrics, port: 5557}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orbitmq-namesrv
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: orbitmq
      app.kubernetes.io/component: namesrv
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orbitmq-namesrv
spec:
  serviceName: orbitmq-namesrv
  replicas: 3
  podManagementPolicy: Parallel
  # Lets the brokers register and Raft catch up before an update continues with the next pod.
  minReadySeconds: 15
  selector:
    matchLabels:
      app.kubernetes.io/name: orbitmq
      app.kubernetes.io/component: namesrv
  template:
    metadata:
      labels:
        app.kubernetes.io/name: orbitmq
        app.kubernetes.io/component: namesrv
    spec:
      terminationGracePeriodSeconds: 15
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
                  app.kubernetes.io/component: namesrv
      containers:
        - name: namesrv
          image: orbitmq:0.1.0
          command: [mqnamesrv]
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: ORBITMQ_SET_ENABLE_CONTROLLER_IN_NAMESRV
              value: "true"
            - name: ORBITMQ_SET_CONTROLLER_DLEGER_GROUP
              value: group1
            - name: ORBITMQ_SET_CONTROLLER_DLEGER_SELF_ID
              value: n$(POD_INDEX)
            - name: ORBITMQ_SET_CONTROLLER_DLEGER_PEERS
              value: "n0-orbitmq-namesrv-0.orbitmq-namesrv.$(POD_NAMESPACE).svc:9878;\
                n1-orbitmq-namesrv-1.orbitmq-namesrv.$(POD_NAMESPACE).svc:9878;\
                n2-orbitmq-namesrv-2.orbitmq-namesrv.$(POD_NAMESPACE).svc:9878"
          ports:
            - {name: namesrv, containerPort: 9876}
            - {name: controller, containerPort: 9878}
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
          resources:
            requests: {cpu: 100m, memory: 128Mi}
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
          requests: {storage: 1Gi}
