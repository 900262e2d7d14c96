{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- /*
Generated Secrets are hooks that are rendered only when they are missing. Helm does not manage hooks, so no
upgrade or rollback undoes a rotation, and like the volumes they outlive `helm uninstall`. It does record them
in the revision that generated them, where `helm get hooks` shows them.
*/}}
{{- $namespace := .Release.Namespace }}
{{- $authName := include "orbitmq.authSecret" . }}
{{- $tlsName := include "orbitmq.tlsSecret" . }}
{{- $auth := lookup "v1" "Secret" $namespace $authName }}
{{- $tls := lookup "v1" "Secret" $namespace $tlsName }}

{{- /* With a connection to the cluster, even an empty list has fields. */}}
{{- $claims := lookup "v1" "PersistentVolumeClaim" $namespace "" }}
{{- if not (or $claims .Values.allowOfflineSecrets (and .Values.auth.existingSecret .Values.tls.existingSecret)) }}
  {{- fail (print "Helm is not connected to the cluster, so generated secrets could replace those in use; set "
                  "auth.existingSecret and tls.existingSecret, or for a preview allowOfflineSecrets=true") }}
{{- end }}
{{- $hasData := false }}
{{- range $claims.items }}
  {{- $labels := .metadata.labels | default dict }}
  {{- if and (hasKey $labels "orbitmq/group") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
    {{- $hasData = true }}
  {{- end }}
{{- end }}

{{- range $key := list "cluster.key" "admin-password" "recovery-password" }}
  {{- $value := dig "data" $key "" $auth | b64dec }}
  {{- if and $auth (not $value) }}
    {{- fail (printf "the Secret %s needs the key %s" $authName $key) }}
  {{- else if and (hasSuffix "password" $key) (regexMatch `["\\[:cntrl:]]` $value) }}
    {{- fail (printf "%s in the Secret %s must not contain a quote, backslash or line break" $key $authName) }}
  {{- end }}
{{- end }}
{{- range $key := list "tls.crt" "tls.key" "ca.crt" }}
  {{- if and $tls (not (dig "data" $key "" $tls)) }}
    {{- fail (printf "the Secret %s needs the key %s" $tlsName $key) }}
  {{- end }}
{{- end }}

{{- if not (or $auth .Values.auth.existingSecret) }}
  {{- if $hasData }}
    {{- fail (print "the Secret " $authName " is missing, and the release's volumes need its cluster key; "
                    "restore it, set auth.existingSecret, or delete the volumes to start an empty cluster") }}
  {{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "orbitmq.metadata" (list . $authName) | nindent 2 }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade"}
data:
  cluster.key: {{ randAlphaNum 64 | b64enc }}
  admin-password: {{ randAlphaNum 32 | b64enc }}
  recovery-password: {{ randAlphaNum 32 | b64enc }}
{{- end }}

{{- /* The hosts of each generated certificate. The console is exposed, so it must not pass for a server. */}}
{{- $certificates := dict }}
{{- if not .Values.tls.existingSecret }}
  {{- $_ := set $certificates $tlsName (concat
    (list (print "*." (include "orbitmq.domain" .)) (printf "%s-grpc.%s.svc" .Release.Name $namespace))
    .Values.tls.extraHosts) }}
  {{- if and .Values.console.enabled (not .Values.console.tlsSecret) }}
    {{- $_ := set $certificates (include "orbitmq.consoleSecret" .)
                  (include "orbitmq.consoleHosts" . | splitList ",") }}
  {{- end }}
{{- end }}
{{- range $name, $hosts := $certificates }}
  {{- $secret := lookup "v1" "Secret" $namespace $name }}
  {{- /* A certificate without the annotation is not the chart's, and is never replaced. */}}
  {{- $certified := dig "metadata" "annotations" "orbitmq/hosts" (join "," $hosts) $secret }}
  {{- if and $secret (eq $certified (join "," $hosts)) }}
    {{- $_ := unset $certificates $name }}
  {{- end }}
{{- end }}
{{- if $certificates }}
  {{- $caName := print .Release.Name "-ca" }}
  {{- $ca := lookup "v1" "Secret" $namespace $caName }}
  {{- if $ca }}
    {{- $ca = buildCustomCert (get $ca.data "tls.crt") (get $ca.data "tls.key") }}
  {{- else if or $hasData $tls }}
    {{- fail (print "the Secret " $caName " is missing, and clients would not trust a new CA; "
                    "restore it, or set tls.existingSecret") }}
  {{- else }}
    {{- $ca = genCA "OrbitMQ CA" 3650 }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "orbitmq.metadata" (list . $caName) | nindent 2 }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade"}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
  {{- end }}
  {{- range $name, $hosts := $certificates }}
    {{- $subject := eq $name $tlsName | ternary "OrbitMQ server" "OrbitMQ console" }}
    {{- $certificate := genSignedCert $subject nil (append $hosts "localhost") 730 $ca }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "orbitmq.metadata" (list $ $name) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    orbitmq/hosts: {{ join "," $hosts | quote }}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  ca.crt: {{ dig "data" "ca.crt" (b64enc $ca.Cert) $tls }}
  {{- end }}
{{- end }}
