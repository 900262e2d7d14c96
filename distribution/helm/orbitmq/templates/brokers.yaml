{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- $taken := list "namesrv" "prometheus" }}
{{- range .Values.groups }}
  {{- if has .name $taken }}
    {{- fail (printf "groups: the name %s is already in use; choose another" .name) }}
  {{- end }}
  {{- $taken = append $taken .name }}
  {{- $values := mergeOverwrite (deepCopy $.Values.broker) . }}
  {{- if ge (int $values.options.minInSyncReplicas) (int $values.replicas) }}
    {{- fail (print .name ": minInSyncReplicas must be less than replicas, or every restart stops all sends") }}
  {{- end }}
  {{- $group := dict "root" $ "component" "broker" "values" $values "options" (dict
    "brokerClusterName" $.Values.clusterName
    "brokerName" .name
    "listenPort" 10911
    "haListenPort" 10912
    "grpcServerPort" 8081
    "storePathRootDir" "/var/lib/orbitmq/data"
    "namesrvAddr" (include "orbitmq.namesrvAddresses" (list $ 9876))
    "enableControllerMode" true
    "controllerAddr" (include "orbitmq.namesrvAddresses" (list $ 9878))) }}
  {{- include "orbitmq.servers" $group }}
  {{- if $values.backup.claim }}
    {{- include "orbitmq.backup" $group }}
  {{- end }}
{{- end }}

{{- /* A list replaces the default, so it is easy to drop a group while adding another. */}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
  {{- $group := dig "spec" "selector" "matchLabels" "orbitmq/group" "" . }}
  {{- if and $group (eq .spec.serviceName $.Release.Name) (not (has $group $taken)) }}
    {{- fail (print "groups: the installed group " $group " is missing; list it, or drain it and delete the "
                    "StatefulSet " .metadata.name) }}
  {{- end }}
{{- end }}
