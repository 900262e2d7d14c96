{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "orbitmq.metadata" (list . .Release.Name) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "orbitmq.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "orbitmq.labels" . | nindent 14 }}
    {{- /* A rule with an empty `from` would admit everyone. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{ toJson . }}
      # 10909 is the VIP channel of Java clients.
      ports: [{port: 8081}, {port: 8443}, {port: 9876}, {port: 10909}, {port: 10911}]
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{ toJson . }}
      ports: [{port: 5557}]
    {{- end }}
{{- end }}
