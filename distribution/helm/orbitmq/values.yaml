# SPDX-License-Identifier: Apache-2.0
# docs/operating/kubernetes.md explains how to operate the cluster.

image:
  repository: orbitmq
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # As in a pod: [{name: registry}]
  pullSecrets: []

# The brokers' brokerClusterName. It cannot change after the installation.
clusterName: DefaultCluster

bucket:
  # An address such as s3://BUCKET/PREFIX?region=eu-west-1. It turns on tiered storage in PREFIX/archive, and
  # backups to PREFIX/backups/GROUP.
  url: ""
  # A Secret whose key `credentials` is an AWS credentials file. It is mounted at /etc/orbitmq/bucket, so it can
  # also hold the address's caFile. If empty, the pods use the role of broker.serviceAccountName or the node.
  existingSecret: ""

# The replica groups. Besides its name, an entry may override anything under `broker`.
groups:
  - name: broker-a

broker:
  # Copies of each message, at least 3. For more capacity, add a group instead.
  replicas: 3
  # Lines of the configuration file. A change restarts the pods one at a time.
  options:
    minInSyncReplicas: 2
    autoCreateTopicEnable: false
    # With a bucket, tieredStoreFileReservedTime defaults to 720 hours.
    # If you may return to Apache's broker, set this before the installation.
    # initialFormatLevel: 1
  # Further variables, as in a container. Use them for options that come from a Secret.
  env: []
  # An existing service account for the brokers and their backup jobs, such as one with a role for the bucket.
  serviceAccountName: ""
  # Kubernetes does not allow changing these after the installation. An empty class selects the default.
  storage: {size: 100Gi, className: ""}
  resources:
    requests: {cpu: 1, memory: 2Gi}
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}
  # How long a stopping master forwards sends after its handover. Java clients refresh routes every 30 s.
  lingerSeconds: 30
  backup:
    # An existing PersistentVolumeClaim for the backups, if there is no bucket. Without either, there is no job.
    claim: ""
    schedule: "0 3 * * *"
    keep: 7
    # Of each container of the job.
    resources:
      requests: {cpu: 100m, memory: 256Mi}

# The three NameServers, each with an embedded controller. The keys mean the same as under `broker`.
namesrv:
  options: {}
  env: []
  storage: {size: 1Gi, className: ""}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

# Whether the replicas of a group, and the NameServers, must be apart: required or preferred.
spread:
  nodes: required
  # With `required`, pods run only on nodes that have the label topology.kubernetes.io/zone.
  zones: preferred

auth:
  # A Secret with cluster.key, admin-password and recovery-password. If empty, the chart generates one.
  existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. If empty, the chart generates one.
  existingSecret: ""
  # Further DNS names for the generated certificate, such as that of a gRPC load balancer.
  extraHosts: []

grpc:
  service: {type: ClusterIP, annotations: {}}

console:
  enabled: true
  # The names that browsers use, besides localhost and that of the Service.
  hosts: []
  # A Secret with tls.crt and tls.key for HTTPS. If empty, the chart generates one, unless tls.existingSecret
  # is set; the console then holds the servers' key.
  tlsSecret: ""
  env: []
  service: {type: ClusterIP, annotations: {}}
  resources:
    requests: {cpu: 50m, memory: 64Mi}
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

# Each list holds the `from` entries of a NetworkPolicy. An empty list admits only the release's own pods.
networkPolicy:
  enabled: true
  # May reach the NameServers, the brokers and the console. The default is every pod in the namespace.
  clients:
    - podSelector: {}
  # May read the metrics.
  monitoring:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}

monitoring:
  # Creates a PodMonitor and a PrometheusRule for the Prometheus Operator, instead of a ConfigMap.
  operator: false
  # The labels by which your Prometheus selects these objects.
  labels: {}
  # The servers' metricsAllowedAddresses. Pods have no fixed addresses, so the NetworkPolicy limits access.
  allowedAddresses: [0.0.0.0/0, "::/0"]

# Leaves the pods' user and group ids to the platform, as OpenShift requires. Otherwise they are 10001.
platformAssignsUser: false

# The pods' SELinux level. With a level of its own, a backup pod would relabel the broker's volume and lock the
# broker out. Set it to "" if the platform gives each namespace a level.
seLinuxLevel: "s0:c109,c911"

# How long the cluster's DNS may return a replaced pod's old address. No new pod is ready before that.
dnsCacheSeconds: 30

# Lets an upgrade restart or shrink a StatefulSet that is only partly ready, which can stop all sends.
allowDegradedUpgrade: false

# Lets `helm template` generate secrets. They differ each time, so never apply them to an existing cluster.
allowOfflineSecrets: false
