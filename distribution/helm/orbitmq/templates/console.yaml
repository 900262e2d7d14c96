{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.console.enabled }}
{{- $name := print .Release.Name "-console" }}
{{- $labels := set (include "orbitmq.labels" . | fromYaml) "app.kubernetes.io/component" "console" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "orbitmq.metadata" (list . $name) | nindent 2 }}
  annotations: {{ toJson .Values.console.service.annotations }}
spec:
  type: {{ .Values.console.service.type }}
  selector: {{ toJson $labels }}
  ports:
    - {name: https, port: 8443}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "orbitmq.metadata" (list . $name) | nindent 2 }}
spec:
  # Sessions are kept in memory, so a second pod would not know them.
  replicas: 1
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
      annotations: {{ toJson .Values.console.podAnnotations }}
    spec:
      {{- include "orbitmq.podFields" (list . .Values.console) | nindent 6 }}
      containers:
        - name: console
          {{- include "orbitmq.containerFields" . | nindent 10 }}
          command: [mqadmin, console, --listen, "[::]:8443", --access-control, "true",
                    --allowed-hosts, {{ include "orbitmq.consoleHosts" . | quote }},
                    --https-cert, /etc/orbitmq/https/tls.crt, --https-key, /etc/orbitmq/https/tls.key]
          env:
            - name: NAMESRV_ADDR
              value: {{ include "orbitmq.namesrvAddresses" (list . 9876) }}
            - name: MQADMIN_TLS_CA
              value: /etc/orbitmq/tls/ca.crt
            {{- with .Values.console.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: https, containerPort: 8443}
          readinessProbe:
            httpGet: {path: /, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.console.resources }}
          volumeMounts:
            - {name: tls, mountPath: /etc/orbitmq/tls, readOnly: true}
            - {name: https, mountPath: /etc/orbitmq/https, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: {{ include "orbitmq.tlsSecret" . | quote }}
            items: [{key: ca.crt, path: ca.crt}]
        - name: https
          secret:
            secretName: {{ include "orbitmq.consoleSecret" . | quote }}
            defaultMode: 0440
{{- end }}
