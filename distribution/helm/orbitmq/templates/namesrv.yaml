{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- $peers := list }}
{{- range $index, $address := include "orbitmq.namesrvAddresses" (list . 9878) | splitList ";" }}
  {{- $peers = append $peers (printf "n%d-%s" $index $address) }}
{{- end }}
{{- $values := merge (dict "name" "namesrv" "replicas" (len $peers)) .Values.namesrv }}
{{- include "orbitmq.servers" (dict "root" . "component" "namesrv" "values" $values "options" (dict
  "listenPort" 9876
  "kvConfigPath" "/var/lib/orbitmq/namesrv/kvConfig.json"
  "enableControllerInNamesrv" true
  "controllerDLegerGroup" "group1"
  "controllerDLegerPeers" (join ";" $peers)
  "controllerStorePath" "/var/lib/orbitmq/controller")) }}
{{- $brokers := 0 }}
{{- range .Values.groups }}
  {{- $brokers = add $brokers (.replicas | default $.Values.broker.replicas) }}
{{- end }}
---
{{- /* Outside the pod template, so that adding brokers does not restart the NameServers. */}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ printf "%s-installation" .Release.Name | quote }}
  labels:
    {{- include "orbitmq.labels" . | nindent 4 }}
data:
  newClusterBrokers: {{ $brokers | quote }}
