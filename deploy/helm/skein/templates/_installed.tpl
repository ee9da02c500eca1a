{{/*
Refuses values that do not fit what is installed, or what an uninstalled release has left on its volumes. Without access
to the cluster, `lookup` finds nothing, and so nothing is refused.
*/}}
{{- define "skein.checkInstalled" -}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (include "skein.name" .) }}
{{- if .Release.IsUpgrade }}
{{- include "skein.checkNames" . }}
{{- include "skein.checkTopology" (list . $live) }}
{{- include "skein.checkFixed" (list . $live) }}
{{- include "skein.checkStatefulSets" . }}
{{- else if .Values.persistence.enabled }}
{{- include "skein.checkReinstall" (list . $live) }}
{{- end }}
{{- end }}

{{/* Under other names, Helm would replace the cluster with an empty one. */}}
{{- define "skein.checkNames" -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if include "skein.owns" (list $ .) }}
{{- $name := trimSuffix "-nodes" .spec.serviceName }}
{{- $app := get .metadata.labels "app.kubernetes.io/name" }}
{{- if or (ne $name (include "skein.name" $)) (ne $app (include "skein.appName" $)) }}
{{- fail (printf "\n\nan upgrade cannot rename the cluster, because its volumes belong to these names. Set nameOverride=%s,fullnameOverride=%s" $app $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Of (list $ alias). Without access to the cluster, refuses to guess whether an earlier chart installed this release. Its
values would have fixed secrets, and none of the values that those charts refused.
*/}}
{{- define "skein.checkAlias" -}}
{{- $values := (index . 0).Values }}
{{- if and (or $values.auth.existingSecret $values.auth.clusterSecret) (not (hasKey $values "enabled")) (not $values.fullnameOverride)
      (not (include "skein.connected" (index . 0))) }}
{{- fail (printf "\n\n%s.nameOverride: set it to skein if a chart before 0.4.0 installed this release, so that it keeps its names and volumes. Otherwise set it to %s" (index . 0).Chart.Name (index . 1)) }}
{{- end }}
{{- end }}

{{/* What an upgrade is compared with, kept as annotations of the ConfigMap. */}}
{{- define "skein.fixed" -}}
skein/primaries: {{ .Values.primaries | toString | quote }}
skein/zones: {{ join " " .Values.zones | quote }}
skein/tls: {{ .Values.tls.enabled | toString | quote }}
{{- if not .Values.sharding }}
skein/topology: {{ include "skein.topology" . | quote }}
{{- end }}
{{- end }}

{{- define "skein.topology" -}}
sharding={{ .Values.sharding }}
{{- with .Values.witness }}{{ if .enabled }},witness.enabled=true,witness.zone={{ .zone }},witness.size={{ .size }}{{ end }}{{ end }}
{{- end }}

{{/* Of (list $ ConfigMap). */}}
{{- define "skein.checkTopology" -}}
{{- $was := dig "metadata" "annotations" "skein/topology" "sharding=true" (index . 1) }}
{{- $now := include "skein.topology" (index . 0) }}
{{- if and (index . 1) (ne $was $now) }}
{{- fail (printf "\n\nthis cluster was installed with '%s', and cannot change to '%s'. Install a release of another name, and restore a backup into it" $was $now) }}
{{- end }}
{{- end }}

{{/* Of the live ConfigMap; nothing with formCluster=false. */}}
{{- define "skein.installedReplicas" -}}
{{ regexFind "cluster-replicas [0-9]+" (dig "data" "skein.conf" "" .) | trimPrefix "cluster-replicas " }}
{{- end }}

{{/* Of (list $ ConfigMap). */}}
{{- define "skein.checkFixed" -}}
{{- $root := index . 0 }}
{{- $live := index . 1 }}
{{- $was := dig "metadata" "annotations" dict $live }}
{{- $now := include "skein.fixed" $root | fromYaml }}
{{- if and (include "skein.scales" $root) $live }}
{{- if and (gt (int $root.Values.primaries) (get $was "skein/primaries" | int)) (lt (int $root.Values.replicasPerPrimary) (include "skein.installedReplicas" $live | int)) }}
{{- fail "\n\nprimaries: only new pods become new primaries. Lower replicasPerPrimary in one upgrade, and raise primaries in another" }}
{{- end }}
{{- $was = omit $was "skein/primaries" }}
{{- end }}
{{- range $key, $why := dict
      "skein/primaries" "an upgrade moves slots only with formCluster=true and autoBalance=true"
      "skein/zones" "pods and their volumes belong to these zones. Install another release in the new ones, and copy the data"
      "skein/tls" "nodes with and without TLS do not understand each other, so that a rolling upgrade would part the cluster. Install another release, and copy the data" }}
{{- if and (hasKey $was $key) (ne (get $was $key) (get $now $key)) }}
{{- fail (printf "\n\n%s: this release was installed with '%s', not '%s': %s" (trimPrefix "skein/" $key) (get $was $key) (get $now $key) $why) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "skein.checkStatefulSets" -}}
{{- range $index, $zone := (.Values.zones | default (list "")) }}
{{- $set := include "skein.set" (list $ $zone) }}
{{- $wanted := include "skein.podsOfZone" (list $ $index) | int }}
{{- with lookup "apps/v1" "StatefulSet" $.Release.Namespace $set }}
{{- if and (not (include "skein.scales" $)) (gt (int .spec.replicas) $wanted) }}
{{- fail (printf "\n\nreplicasPerPrimary: StatefulSet %s has %d pods, and would lose %d at once, perhaps all that have a slot. Take them away one by one first, and wait each time until all pods are ready:\n  kubectl --namespace %s scale statefulset %s --replicas %d" $set (int .spec.replicas) (sub (int .spec.replicas) $wanted) $.Release.Namespace $set (sub (int .spec.replicas) 1)) }}
{{- end }}
{{- include "skein.checkVolumes" (list $ .) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "skein.classOfClaim" -}}
{{ .spec.storageClassName | default (hasKey .spec "storageClassName" | ternary "-" "") }}
{{- end }}

{{/* Of (list $ StatefulSet), which is empty unless it is installed. global.storageClass applies only to a new one. */}}
{{- define "skein.storageClass" -}}
{{- $values := (index . 0).Values }}
{{- $global := and (not $values.persistence.ignoreGlobalStorageClass) ($values.global).storageClass }}
{{- $claims := dig "spec" "volumeClaimTemplates" list (index . 1) }}
{{- if or $values.persistence.storageClass (not $global) }}{{ $values.persistence.storageClass }}
{{- else if $claims }}{{ include "skein.classOfClaim" (first $claims) }}
{{- else }}{{ $global }}
{{- end }}
{{- end }}

{{/* Of (list $ StatefulSet). Kubernetes would refuse these changes too, but only after pods have been drained. */}}
{{- define "skein.checkVolumes" -}}
{{- $root := index . 0 }}
{{- $now := $root.Values.persistence }}
{{- $claims := (index . 1).spec.volumeClaimTemplates | default list }}
{{- $kubectl := printf "kubectl --namespace %s" $root.Release.Namespace }}
{{- $selector := print "-l " (include "skein.selectorText" $root) }}
{{- $orphan := printf "  %s delete statefulset %s --cascade=orphan" $kubectl $selector }}
{{- if ne (empty $claims) (not $now.enabled) }}
{{- fail (printf "\n\npersistence.enabled: this release was installed with %t, and a StatefulSet cannot change that. Install another release, and restore a backup into it" (not $now.enabled)) }}
{{- end }}
{{- range $claims }}
{{- $size := .spec.resources.requests.storage }}
{{- $class := include "skein.classOfClaim" . }}
{{- $had := include "skein.bytes" (list "persistence.size" $size) | int64 }}
{{- $wanted := include "skein.bytes" (list "persistence.size" $now.size) | int64 }}
{{- if lt $wanted $had }}
{{- fail (printf "\n\npersistence.size: the volumes have %v, and cannot shrink. Keep that size, or install another release and restore a backup into it" $size) }}
{{- else if gt $wanted $had }}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" (include "skein.word" $now.size)))) | toJson }}
{{- fail (printf "\n\npersistence.size: a StatefulSet cannot change its volumes from %v. Enlarge them and delete the StatefulSets, which leaves the pods running. Then repeat this upgrade:\n  %s get pvc %s -o name | xargs %s patch -p '%s'\n%s" $size $kubectl $selector $kubectl $patch $orphan) }}
{{- else if or (ne $class (include "skein.storageClass" $)) (ne (toJson .spec.accessModes) (toJson $now.accessModes)) }}
{{- fail (printf "\n\npersistence: this release was installed with storageClass '%s' and accessModes %v, and a StatefulSet cannot change them. To use other ones for new volumes, delete the StatefulSets, which leaves the pods running. Then repeat this upgrade:\n%s" $class .spec.accessModes $orphan) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Of (list $ ConfigMap). `helm uninstall` keeps the ConfigMap as the record of the cluster on the volumes. Without one,
every volume counts as a member, although a resize may have emptied it.
*/}}
{{- define "skein.checkReinstall" -}}
{{- $root := index . 0 }}
{{- $live := index . 1 }}
{{- $pods := splitList " " (include "skein.podNames" $root) }}
{{- $claims := list }}
{{- $unused := list }}
{{- range (lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- if and (eq (get $labels "app.kubernetes.io/name") (include "skein.appName" $root)) (eq (get $labels "app.kubernetes.io/instance") $root.Release.Name)
      (hasPrefix "data-" .metadata.name) (not .metadata.deletionTimestamp) }}
{{- $claims = append $claims .metadata.name }}
{{- if not (has (trimPrefix "data-" .metadata.name) $pods) }}{{ $unused = append $unused .metadata.name }}{{ end }}
{{- end }}
{{- end }}
{{- $discard := printf "To delete their data instead:\n  kubectl --namespace %s delete pvc %s" $root.Release.Namespace (join " " $claims) }}
{{- if and $claims (or $root.Values.restore.claimName $root.Values.restore.url) }}
{{- fail (printf "\n\nrestore: an earlier release has left volumes, and a restore needs an empty cluster. Install without restore to use them. %s" $discard) }}
{{- else if and $claims $live }}
{{- include "skein.checkTopology" . }}
{{- $primaries := dig "metadata" "annotations" "skein/primaries" "0" $live | int }}
{{- $replicas := include "skein.installedReplicas" $live | default $root.Values.replicasPerPrimary | int }}
{{- $zones := dig "metadata" "annotations" "skein/zones" "" $live }}
{{- if or (lt (int $root.Values.primaries) $primaries) (lt (int $root.Values.replicasPerPrimary) $replicas) (ne $zones (join " " $root.Values.zones)) }}
{{- fail (printf "\n\nthe volumes of an earlier release hold a cluster with primaries=%d, replicasPerPrimary=%d and zones=[%s]. Install with these values, and then resize with an upgrade. %s" $primaries $replicas (replace " " "," $zones) $discard) }}
{{- end }}
{{- else if $unused }}
{{- fail (printf "\n\nan earlier release has left volumes that no pod would use: %s. Install with its size and zones, and then resize with an upgrade. If a resize has already emptied these volumes, delete them" (join ", " $unused)) }}
{{- end }}
{{- end }}
