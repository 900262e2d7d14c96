{{- /* SPDX-License-Identifier: Apache-2.0 */}}

{{- /* One Service names all servers, so that one wildcard certificate also covers groups added later. */}}
{{- define "orbitmq.domain" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "orbitmq.labels" -}}
app.kubernetes.io/name: orbitmq
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- /* Arguments: the root context and the object's name. */}}
{{- define "orbitmq.metadata" -}}
name: {{ last . | quote }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "orbitmq.labels" (first .) | nindent 2 }}
{{- end }}

{{- /* The addresses of the NameServers' pods. Arguments: the root context and a port. */}}
{{- define "orbitmq.namesrvAddresses" -}}
{{- $root := first . }}
{{- range $index := until 3 }}
  {{- if $index }};{{ end }}
  {{- $root.Release.Name }}-namesrv-{{ $index }}.{{ include "orbitmq.domain" $root }}:{{ last $ }}
{{- end }}
{{- end }}

{{- define "orbitmq.authSecret" -}}
{{ .Values.auth.existingSecret | default (print .Release.Name "-auth") }}
{{- end }}

{{- define "orbitmq.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (print .Release.Name "-tls") }}
{{- end }}

{{- define "orbitmq.consoleSecret" -}}
{{ coalesce .Values.console.tlsSecret .Values.tls.existingSecret (print .Release.Name "-console-tls") }}
{{- end }}

{{- define "orbitmq.consoleHosts" -}}
{{ append .Values.console.hosts (printf "%s-console.%s.svc" .Release.Name .Release.Namespace) | join "," }}
{{- end }}

{{- /* An address in the bucket. Arguments: the root context and a path below the prefix. */}}
{{- define "orbitmq.bucketAddress" -}}
{{- $parts := splitn "?" 2 (first .).Values.bucket.url }}
{{- trimAll "/" $parts._0 }}/{{ last . }}{{ with $parts._1 }}?{{ . }}{{ end }}
{{- end }}

{{- /* The fields that all pods have. Arguments: the root context and the component's values. */}}
{{- define "orbitmq.podFields" -}}
automountServiceAccountToken: false
{{- with (last .).serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not (first .).Values.platformAssignsUser }}
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
  {{- with (first .).Values.seLinuxLevel }}
  seLinuxOptions: {level: {{ quote . }}}
  {{- end }}
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with (last .).nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with (last .).tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "orbitmq.containerFields" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
