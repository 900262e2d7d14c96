{{- /* SPDX-License-Identifier: Apache-2.0 */}}

{{- /* Backs up the first replica of a group. Takes the dictionary of _servers.tpl. */}}
{{- define "orbitmq.backup" }}
{{- $name := print .root.Release.Name "-" .values.name }}
{{- $bucket := .root.Values.bucket }}
{{- $backups := print "/backup/" $name }}
{{- $mounts := list (dict "name" "backup" "mountPath" "/backup") }}
{{- $env := list }}
{{- $resources := .values.backup.resources | default dict | toJson }}
{{- if $bucket.url }}
  {{- $backups = include "orbitmq.bucketAddress" (list .root (print "backups/" .values.name)) }}
  {{- $mounts = list }}
  {{- if $bucket.existingSecret }}
    {{- $mounts = list (dict "name" "bucket" "mountPath" "/etc/orbitmq/bucket" "readOnly" true) }}
    {{- $env = list (dict "name" "AWS_SHARED_CREDENTIALS_FILE" "value" "/etc/orbitmq/bucket/credentials") }}
  {{- end }}
  {{- /* They may name a proxy or credentials. */}}
  {{- $env = concat $env (.values.env | default list) | default list }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "orbitmq.metadata" (list .root (print $name "-backup")) | nindent 2 }}
spec:
  schedule: {{ quote .values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            {{- include "orbitmq.labels" .root | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "orbitmq.podFields" (list .root .values) | nindent 10 }}
          {{- /* A new pod may have no network until its NetworkPolicy applies, so retry in the same one. */}}
          restartPolicy: OnFailure
          {{- /* Only one host name may write the backups in a bucket. */}}
          hostname: {{ $name }}-0
          {{- /* Pods can share a ReadWriteOnce volume only on one node. */}}
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: {statefulset.kubernetes.io/pod-name: {{ $name }}-0}
          initContainers:
            {{- /* Backups of a stale or empty replica must not displace good ones. */}}
            - name: in-sync
              {{- include "orbitmq.containerFields" .root | nindent 14 }}
              resources: {{ $resources }}
              command: [mqadmin, health, --ready, "{{ $name }}-0.{{ include "orbitmq.domain" .root }}:5557"]
            - name: backup
              {{- include "orbitmq.containerFields" .root | nindent 14 }}
              resources: {{ $resources }}
              command: [mqstore, backup, /var/lib/orbitmq/data, {{ quote $backups }}]
              env: {{ toJson $env }}
              {{- /* mqstore leaves the time of the backup in the data directory, for the broker's metrics. */}}
              volumeMounts: {{ append $mounts (dict "name" "data" "mountPath" "/var/lib/orbitmq") | toJson }}
          {{- /* Pruning verifies the newest backup. Downloading all of them every day would be expensive. */}}
          {{- if $bucket.url }}
          containers:
          {{- end }}
            - name: prune
              {{- include "orbitmq.containerFields" .root | nindent 14 }}
              resources: {{ $resources }}
              command: [mqstore, prune-backups, {{ quote $backups }}, --keep, "{{ .values.backup.keep }}", --yes]
              env: {{ toJson $env }}
              volumeMounts: {{ toJson $mounts }}
          {{- if not $bucket.url }}
          containers:
            - name: verify
              {{- include "orbitmq.containerFields" .root | nindent 14 }}
              resources: {{ $resources }}
              command: [mqstore, verify-backups, {{ quote $backups }}]
              volumeMounts: {{ toJson $mounts }}
          {{- end }}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: data-{{ $name }}-0}
            {{- if not $bucket.url }}
            - name: backup
              persistentVolumeClaim: {claimName: {{ quote .values.backup.claim }}}
            {{- else if $bucket.existingSecret }}
            - name: bucket
              secret: {secretName: {{ quote $bucket.existingSecret }}, defaultMode: 0440}
            {{- end }}
{{- end }}
