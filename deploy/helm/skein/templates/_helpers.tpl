{{/*
Every template begins with this. It turns numeric zone names into strings, and adds the values that
`helm upgrade --reuse-values` lacks when the release was installed with an earlier chart. Without sharding, it also
replaces the default size. An image of 0.5.0 has no safe defaults, and keeps the commit mode of its own chart.
*/}}
{{- define "skein.normalize" -}}
{{- $_ := set .Values "zones" (toStrings (.Values.zones | default list)) }}
{{- $_ = set .Values "updateZone" (toString .Values.updateZone) }}
{{- $_ = set .Values "writeCommit" (.Values.writeCommit | default (include "skein.lastImage" . | empty | ternary "" "replica")) }}
{{- range $name, $default := dict "rollout" (dict "guarded" true) "jobs" (dict "resources" .Values.reload.resources)
      "backup" dict "restore" dict "external" dict "sharding" true "sentinel" dict "witness" dict "proxy" dict
      "follower" dict "standby" dict "https" dict "readService" dict "serviceAccount" dict "drainSeconds" 120
      "podSecurityContext" (dict "runAsNonRoot" true "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001 "seccompProfile" (dict "type" "RuntimeDefault"))
      "securityContext" (dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL"))) }}
{{- if not (hasKey $.Values $name) }}{{ $_ = set $.Values $name $default }}{{ end }}
{{- end }}
{{- $_ = set .Values.rollout "stallSeconds" (.Values.rollout.stallSeconds | default 600) }}
{{- $_ = set .Values.witness "zone" (dig "zone" "" .Values.witness | toString) }}
{{- range $section, $defaults := dict
      "auth" (dict "secretKeys" (dict "password" "password" "previousPassword" "previous-password" "clusterSecret" "cluster-secret"))
      "tls" (dict "secretKeys" (dict "certificate" "tls.crt" "key" "tls.key") "ca" (dict "key" "ca.crt"))
      "networkPolicy" (dict "egress" dict) }}
{{- $values := get $.Values $section }}
{{- range $name, $fields := $defaults }}
{{- range $key, $value := get $values $name | default dict }}{{ $_ = set $fields $key $value }}{{ end }}
{{- $_ = set $values $name $fields }}
{{- end }}
{{- end }}
{{- if not .Values.sharding }}
{{- if eq 3 (int .Values.primaries) }}{{ $_ = set .Values "primaries" 1 }}{{ end }}
{{- if and (eq 1 (int .Values.replicasPerPrimary)) (not .Values.witness.enabled) }}{{ $_ = set .Values "replicasPerPrimary" 2 }}{{ end }}
{{- end }}
{{- end }}

{{/* "true" or nothing: whether Helm has access to the cluster. `helm template` and Argo CD have none. */}}
{{- define "skein.connected" -}}
{{ if lookup "v1" "Pod" .Release.Namespace "" }}true{{ end }}
{{- end }}

{{/* "true" or nothing: whether the release has the controller. */}}
{{- define "skein.controlled" -}}
{{ if .Values.rollout.guarded }}true{{ end }}
{{- end }}

{{/* "true" or nothing: whether a pod that is removed waits until the controller has drained it. */}}
{{- define "skein.drains" -}}
{{ if and (include "skein.controlled" .) (include "skein.scales" .) (int .Values.drainSeconds) }}true{{ end }}
{{- end }}

{{/*
"true" or nothing: whether to render hooks. Helm, Flux and Argo CD run them, and tell the chart the kinds of the cluster.
Plain `helm template` does neither. kubectl would run all hooks at once, and fail to update them later.
*/}}
{{- define "skein.hooks" -}}
{{ if or (.Capabilities.APIVersions.Has "apps/v1/StatefulSet") (not (include "skein.controlled" .)) (include "skein.connected" .) }}true{{ end }}
{{- end }}

{{/* "true" or nothing: whether the image is of 0.5.0, whose controller neither sets sizes nor reports its progress. */}}
{{- define "skein.lastImage" -}}
{{ if regexMatch "^v?0[.]5[.]" (toString .Values.image.tag) }}true{{ end }}
{{- end }}

{{/*
"true" or nothing: whether the manifests leave the number of pods to the controller. Without the hook of scale.yaml,
Kubernetes would delete the pods beyond a lower number before they are drained.
*/}}
{{- define "skein.setsSizes" -}}
{{ if and (include "skein.drains" .) (not (include "skein.hooks" .)) }}true{{ end }}
{{- end }}

{{/* The part of a Job's spec that ends it without another attempt when its task has stalled. */}}
{{- define "skein.failsOnStall" -}}
podFailurePolicy:
  rules: [{action: FailJob, onExitCodes: {operator: In, values: [2]}}]
{{- end }}

{{/* "true" or nothing: whether the nodes have write-commit in-sync, which is their default. */}}
{{- define "skein.inSync" -}}
{{ if has .Values.writeCommit (list "" "in-sync") }}true{{ end }}
{{- end }}

{{/*
In milliseconds, or 0 to leave it to the node. That means 400 with in-sync, but the chart's node timeout with quorum and
quorum-memory.
*/}}
{{- define "skein.quorumTimeout" -}}
{{- $given := not (kindIs "invalid" .Values.quorumTimeout) }}
{{- if hasPrefix "quorum" .Values.writeCommit }}{{ $given | ternary (int .Values.quorumTimeout) (gt (int .Values.nodeTimeout) 5000 | ternary 0 400) }}
{{- else if and $given (include "skein.inSync" .) }}{{ int .Values.quorumTimeout | default (int .Values.nodeTimeout) }}
{{- else }}0
{{- end }}
{{- end }}

{{/*
"yes", "no", or nothing to leave cluster-shared-state to the nodes. A starting node finds the changes of its users by
comparing them with a record in its directory. Without volumes there is none, so a cluster that shares would ignore the
changes that come with new pods.
*/}}
{{- define "skein.sharedState" -}}
{{- if kindIs "bool" .Values.sharedState }}{{ include "skein.word" .Values.sharedState }}
{{- else if not .Values.persistence.enabled }}no
{{- end }}
{{- end }}

{{/* Not empty if the nodes have an https-port. */}}
{{- define "skein.https" -}}
{{ if and .Values.tls.enabled (ne (toString .Values.https.enabled) "false") }}true{{ end }}
{{- end }}

{{/* Not empty if there is a Service for reads. */}}
{{- define "skein.reads" -}}
{{ if and (not .Values.sharding) .Values.readService.enabled }}true{{ end }}
{{- end }}

{{/* Not empty if the nodes have a proxy-port. */}}
{{- define "skein.proxy" -}}
{{ if and .Values.sharding .Values.proxy.enabled }}true{{ end }}
{{- end }}

{{/* The number of pods that hold data. */}}
{{- define "skein.pods" -}}
{{ mul .Values.primaries (add 1 .Values.replicasPerPrimary) }}
{{- end }}

{{/* The StatefulSet of (list $ zone); the zone may be "". */}}
{{- define "skein.set" -}}
{{ include "skein.name" (index . 0) }}{{ with index . 1 }}-{{ . }}{{ end }}
{{- end }}

{{/* Of (list $ index): pods are dealt to the zones in turn. */}}
{{- define "skein.podsOfZone" -}}
{{- $root := index . 0 }}
{{- $zones := len $root.Values.zones | max 1 }}
{{- div (sub (add (include "skein.pods" $root | int) $zones) (add 1 (index . 1))) $zones }}
{{- end }}

{{/* The StatefulSets, as JSON. `group` is what updateZone calls one. */}}
{{- define "skein.sets" -}}
{{- $sets := list }}
{{- range $index, $zone := (.Values.zones | default (list "")) }}
{{- $sets = append $sets (dict "name" (include "skein.set" (list $ $zone)) "pods" (include "skein.podsOfZone" (list $ $index))
      "zone" $zone "group" $zone "witness" false) }}
{{- end }}
{{- if .Values.witness.enabled }}
{{- $sets = append $sets (dict "name" (include "skein.set" (list . "witness")) "pods" "1" "zone" .Values.witness.zone "group" "witness" "witness" true) }}
{{- end }}
{{- toJson $sets }}
{{- end }}

{{/* The names of all pods, separated by spaces, in an order that a resize only extends or shortens. */}}
{{- define "skein.podNames" -}}
{{- $zones := .Values.zones | default (list "") }}
{{- $names := list }}
{{- range until (include "skein.pods" . | int) }}
{{- $names = append $names (printf "%s-%d" (include "skein.set" (list $ (index $zones (mod . (len $zones))))) (div . (len $zones))) }}
{{- end }}
{{- if .Values.witness.enabled }}{{ $names = append $names (printf "%s-0" (include "skein.set" (list . "witness"))) }}{{ end }}
{{- join " " $names }}
{{- end }}

{{/* "true" or nothing: whether some pods are still to be restarted for an earlier upgrade. */}}
{{- define "skein.updating" -}}
{{- $updating := false }}
{{- range (include "skein.sets" . | fromJsonArray) }}
{{- $status := (lookup "apps/v1" "StatefulSet" $.Release.Namespace .name).status | default dict }}
{{- $updating = or $updating (ne (int $status.updatedReplicas) (int $status.replicas)) }}
{{- end }}
{{- if $updating }}true{{ end }}
{{- end }}

{{/*
The second password of the chart's own Secret, or nothing. An upgrade that changes the password keeps the old one, and
the next upgrade drops it, unless pods that know only the old one may still be running.
*/}}
{{- define "skein.previousPassword" -}}
{{- if .Values.auth.previousPassword }}
{{- .Values.auth.previousPassword }}
{{- else if and .Release.IsUpgrade (not .Values.auth.existingSecret) }}
{{- $live := (lookup "v1" "Secret" .Release.Namespace (include "skein.name" .)).data | default dict }}
{{- $password := get $live "password" | b64dec }}
{{- if and .Values.auth.password (ne .Values.auth.password $password) }}
{{- $password }}
{{- else if include "skein.updating" . }}
{{- get $live "previous-password" | b64dec }}
{{- end }}
{{- end }}
{{- end }}

{{/* "true" or nothing: whether the pods have the containers `secrets` and `reload`. */}}
{{- define "skein.reloads" -}}
{{- $ownUsers := or (hasKey .Values.config "user") (hasKey .Values.config "aclfile") }}
{{- if kindIs "bool" .Values.reload.enabled }}
{{- if .Values.reload.enabled }}true{{ end }}
{{- else if or .Values.tls.enabled .Values.sharedState .Values.auth.existingSecret .Values.auth.usersSecret (not $ownUsers) }}true
{{- end }}
{{- end }}

{{/* "true" or nothing: whether the cluster follows a change of its size by itself. */}}
{{- define "skein.scales" -}}
{{- if and .Values.formCluster .Values.autoBalance }}true{{ end }}
{{- end }}

{{/* Of (list name quantity): a quantity such as 1.5Gi, in bytes. */}}
{{- define "skein.bytes" -}}
{{- $units := dict "" 1 "k" 1000 "M" 1000000 "G" 1000000000 "T" 1000000000000 "P" 1000000000000000
      "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 }}
{{- $text := include "skein.word" (index . 1) }}
{{- $unit := regexFind "[A-Za-z]*$" $text }}
{{- $number := trimSuffix $unit $text }}
{{- if or (not (hasKey $units $unit)) (not (regexMatch "^[0-9]+([.][0-9]+)?$" $number)) }}
{{- fail (printf "\n\n%s: %s is not an amount of memory; write 2Gi, say" (index . 0) $text) }}
{{- end }}
{{- mulf (float64 $number) (get $units $unit) | floor | int64 }}
{{- end }}

{{/* Of the values of a Service: its type, and who can reach it. */}}
{{- define "skein.exposure" -}}
type: {{ .type | default "ClusterIP" }}
{{- if and .loadBalancerSourceRanges (eq (toString .type) "LoadBalancer") }}
loadBalancerSourceRanges: {{ toJson .loadBalancerSourceRanges }}
{{- end }}
{{- end }}
