{{- /* SPDX-License-Identifier: Apache-2.0 */}}

{{- /* Backs up the first replica of a group. Takes the dictionary of _servers.tpl. */}}
{{- define "orbitmq.backup" }}
{{- $name := print .root.Release.Name "-" .values.name }}
{{- $directory := print "/backup/" $name }}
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
          restartPolicy: Never
          {{- /* mqstore warns if the host differs from that of the previous backup. */}}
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
              command: [mqadmin, health, --ready, "{{ $name }}-0.{{ include "orbitmq.domain" .root }}:5557"]
            - name: backup
              {{- include "orbitmq.containerFields" .root | nindent 14 }}
              command: [mqstore, backup, /var/lib/orbitmq/data, {{ $directory }}]
              volumeMounts:
                - {name: data, mountPath: /var/lib/orbitmq, readOnly: true}
                - {name: backup, mountPath: /backup}
            - name: prune
              {{- include "orbitmq.containerFields" .root | nindent 14 }}
              command: [mqstore, prune-backups, {{ $directory }}, --keep, "{{ .values.backup.keep }}", --yes]
              volumeMounts:
                - {name: backup, mountPath: /backup}
          containers:
            - name: verify
              {{- include "orbitmq.containerFields" .root | nindent 14 }}
              command: [mqstore, verify-backups, {{ $directory }}]
              volumeMounts:
                - {name: backup, mountPath: /backup}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: data-{{ $name }}-0}
            - name: backup
              persistentVolumeClaim: {claimName: {{ quote .values.backup.claim }}}
{{- end }}
