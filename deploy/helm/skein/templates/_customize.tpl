{{/* Applies the section "Pods" of values.yaml. Every pod of the chart passes through skein.pod. */}}

{{/*
The metadata and spec of a pod. Takes a dict:
  root   $
  role   node, witness, jobs or follower
  pod    YAML with what is particular to this pod
  early  optional: true if it may start before Helm has applied the release's objects
*/}}
{{- define "skein.pod" -}}
{{- $root := .root }}
{{- $pod := fromYaml .pod }}
{{- with $pod.Error }}{{ fail . }}{{ end }}
{{- $spec := $pod.spec }}
{{- $values := include "skein.podValues" . | fromYaml }}
{{- $context := dict "root" $root "role" .role "spec" $spec "values" $values
      "selector" (dict "matchLabels" (pick $pod.metadata.labels "app.kubernetes.io/name" "app.kubernetes.io/instance")) }}
{{- $_ := merge $pod.metadata.labels ($values.podLabels | default dict) ($root.Values.commonLabels | default dict) }}
{{- with merge (dict) ($values.podAnnotations | default dict) ($pod.metadata.annotations | default dict) ($root.Values.commonAnnotations | default dict) }}
{{- $_ = set $pod.metadata "annotations" . }}
{{- end }}
{{- $_ = set $spec "enableServiceLinks" false }}
{{- include "skein.addCredentials" $context }}
{{- include "skein.addSecurity" $context }}
{{- include "skein.addPlacement" $context }}
{{- include "skein.addExtras" $context }}
{{- toYaml $pod }}
{{- end }}

{{/* The values for a role: those at the top level, replaced by those of the role's own section. */}}
{{- define "skein.podValues" -}}
{{- $all := .root.Values }}
{{- $values := pick $all "podSecurityContext" "securityContext" "nodeSelector" "tolerations" "priorityClassName"
      "topologySpreadConstraints" "extraEnv" "extraVolumes" "extraVolumeMounts" | deepCopy }}
{{- if has .role (list "node" "witness") }}
{{- $values = merge $values (pick $all "podLabels" "podAnnotations" "affinity" "extraContainers" "extraInitContainers") }}
{{- else }}
{{- /* A rule that keeps the nodes apart could leave no machine for a Job. */}}
{{- $_ := set $values "affinity" (pick ($all.affinity | default dict) "nodeAffinity") }}
{{- /* A volume of backups has too many files to visit at every start. */}}
{{- $_ = merge $values.podSecurityContext (dict "fsGroupChangePolicy" "OnRootMismatch") }}
{{- end }}
{{- $account := include "skein.account" .root }}
{{- if or (not .early) (not $all.serviceAccount.create) (lookup "v1" "ServiceAccount" .root.Release.Namespace $account) }}
{{- $_ := set $values "serviceAccountName" $account }}
{{- end }}
{{- range get (dict "node" (list) "witness" (list $all.witness) "jobs" (list $all.jobs) "follower" (list $all.jobs $all.follower)) .role }}
{{- range $name, $value := . }}
{{- if has $name (list "podSecurityContext" "securityContext") }}
{{- range $key, $field := $value }}{{ $_ := set (get $values $name) $key $field }}{{ end }}
{{- else }}
{{- $_ := set $values $name $value }}
{{- end }}
{{- end }}
{{- end }}
{{- toYaml $values }}
{{- end }}

{{/* The following templates change .spec, and print nothing. */}}

{{- define "skein.addCredentials" -}}
{{- with .spec.serviceAccountName | default .values.serviceAccountName }}{{ $_ := set $.spec "serviceAccountName" . }}{{ end }}
{{- $_ := set .spec "automountServiceAccountToken" (or .spec.automountServiceAccountToken .root.Values.serviceAccount.automount false) }}
{{- $secrets := list }}
{{- range concat (.root.Values.imagePullSecrets | default list) ((.root.Values.global).imagePullSecrets | default list) }}
{{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- with $secrets }}{{ $_ = set $.spec "imagePullSecrets" (uniq .) }}{{ end }}
{{- end }}

{{- define "skein.addSecurity" -}}
{{- range $context := list .values.podSecurityContext .values.securityContext }}
{{- if hasKey $context "enabled" }}
{{- fail "\n\npodSecurityContext and securityContext have no field enabled; remove it. To leave out the user and group IDs, set platformAssignsIds=true" }}
{{- end }}
{{- range $key, $value := $context }}
{{- if or (kindIs "invalid" $value) (and $.root.Values.platformAssignsIds (has $key (list "runAsUser" "runAsGroup" "fsGroup"))) }}
{{- $_ := unset $context $key }}
{{- end }}
{{- end }}
{{- end }}
{{- $_ := set .spec "securityContext" .values.podSecurityContext }}
{{- range concat .spec.containers (.spec.initContainers | default list) }}
{{- $_ = set . "securityContext" $.values.securityContext }}
{{- end }}
{{- /* Without fsGroup, the files of a Secret belong to root's group. */}}
{{- $mode := hasKey .values.podSecurityContext "fsGroup" | ternary 0440 0444 }}
{{- range .spec.volumes }}
{{- with has .name (list "secret" "tls") | ternary .projected .secret }}{{ $_ = set . "defaultMode" $mode }}{{ end }}
{{- end }}
{{- end }}

{{- define "skein.addPlacement" -}}
{{- $affinity := .spec.affinity | default dict }}
{{- range $kind, $rules := .values.affinity }}{{ $_ := set $affinity $kind $rules }}{{ end }}
{{- range .values.topologySpreadConstraints }}
{{- if not (hasKey . "labelSelector") }}{{ $_ := set . "labelSelector" $.selector }}{{ end }}
{{- end }}
{{- $nodeSelector := merge (dict) (.values.nodeSelector | default dict) (.spec.nodeSelector | default dict) }}
{{- range $name, $value := merge (dict "affinity" $affinity "nodeSelector" $nodeSelector)
      (pick .values "tolerations" "priorityClassName" "topologySpreadConstraints") }}
{{- if $value }}{{ $_ := set $.spec $name $value }}{{ end }}
{{- end }}
{{- end }}

{{- define "skein.addExtras" -}}
{{- range .spec.containers }}
{{- if not (hasKey . "resources") }}{{ $_ := set . "resources" $.values.resources }}{{ end }}
{{- include "skein.extend" (list . "env" "name" "extraEnv" $.values.extraEnv) }}
{{- include "skein.extend" (list . "volumeMounts" "mountPath" "extraVolumeMounts" $.values.extraVolumeMounts) }}
{{- end }}
{{- range .values.extraVolumes }}
{{- if eq .name "data" }}{{ fail "\n\nextraVolumes: the name data is already in use; choose another" }}{{ end }}
{{- end }}
{{- include "skein.extend" (list .spec "volumes" "name" "extraVolumes" .values.extraVolumes) }}
{{- range concat (.values.extraInitContainers | default list) (.values.extraContainers | default list) }}
{{- if not (hasKey . "securityContext") }}{{ $_ := set . "securityContext" $.values.securityContext }}{{ end }}
{{- end }}
{{- include "skein.extend" (list .spec "initContainers" "name" "extraInitContainers" .values.extraInitContainers) }}
{{- $field := "containers" }}
{{- if eq .role "jobs" }}
{{- /* As sidecars, they do not keep the Job from completing. */}}
{{- $field = "initContainers" }}
{{- range .values.extraContainers }}{{ $_ := set . "restartPolicy" "Always" }}{{ end }}
{{- end }}
{{- include "skein.extend" (list .spec $field "name" "extraContainers" .values.extraContainers) }}
{{- end }}

{{/* Of (list object field key value elements): appends the elements of that value to a list whose keys must be unique. */}}
{{- define "skein.extend" -}}
{{- $object := index . 0 }}
{{- $field := index . 1 }}
{{- $key := index . 2 }}
{{- range $new := index . 4 }}
{{- $present := get $object $field | default list }}
{{- range $present }}
{{- if eq (get . $key) (get $new $key) }}
{{- fail (printf "\n\n%s: the %s %s is already in use; choose another" (index $ 3) $key (get . $key)) }}
{{- end }}
{{- end }}
{{- $_ := set $object $field (append $present $new) }}
{{- end }}
{{- end }}
