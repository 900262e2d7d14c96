{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- /* The alert rules expect a job name that begins with "orbitmq". */}}
{{- $job := printf "orbitmq/%s/%s" .Release.Namespace .Release.Name }}
{{- $rules := .Files.Get "alerts.yaml" }}
{{- if not (fromYaml $rules).groups }}
  {{- fail "the chart's alerts.yaml must be a link to, or a copy of, distribution/monitoring/alerts.yaml" }}
{{- end }}
{{- $metadata := include "orbitmq.metadata" (list . (print .Release.Name "-prometheus")) | fromYaml }}
{{- $_ := mergeOverwrite $metadata.labels .Values.monitoring.labels }}
{{- $pods := list }}
{{- range $group := prepend .Values.groups (dict "name" "namesrv" "replicas" 3) }}
  {{- range $group.replicas | default $.Values.broker.replicas | int | until }}
    {{- $pods = append $pods (printf "%s-%s-%d" $.Release.Name $group.name .) }}
  {{- end }}
{{- end }}
{{- if .Values.monitoring.operator }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "orbitmq.labels" . | nindent 6 }}
      orbitmq/server: "true"
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }}}
        # A pod's address changes with each restart, which would start new series.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  groups:
    {{- toYaml (fromYaml $rules).groups | nindent 4 }}
    # A pod without an address is not a target, so it never has `up == 0`.
    - name: orbitmq-pods
      interval: 15s
      rules:
        - alert: OrbitMQServerDown
          expr: >-
            {{- range $index, $pod := $pods }}
            {{ if $index }}or {{ end }}absent(up{job="{{ $job }}", instance="{{ $pod }}"})
            {{- end }}
          for: 1m
          labels: {severity: critical, reason: no-target}
          annotations:
            summary: "The pod {{ `{{ $labels.instance }}` }} is pending or missing."
            runbook: docs/reference/alerts.md#orbitmqserverdown
{{- else }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- toYaml $metadata | nindent 2 }}
data:
  {{- /* Static targets need no rights in the API, and report a pod that cannot be scheduled as down. */}}
  prometheus.yaml: |
    global: {evaluation_interval: 15s}
    rule_files: [alerts.yaml]
    scrape_configs:
      - job_name: {{ $job }}
        scrape_interval: 15s
        static_configs:
          - targets:
              {{- range $pods }}
              - {{ . }}.{{ include "orbitmq.domain" $ }}:5557
              {{- end }}
  alerts.yaml: |
    {{- $rules | nindent 4 }}
{{- end }}
