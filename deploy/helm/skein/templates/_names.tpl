{{/* Names, labels and annotations. */}}

{{/*
The label app.kubernetes.io/name of the nodes: nameOverride, the chart's alias, or "skein". Charts before 0.4.0 ignored
the alias, and a release that they installed keeps its names.
*/}}
{{- define "skein.appName" -}}
{{- if not (or .Values.nameOverride .Chart.IsRoot (eq .Chart.Name "skein")) }}
{{- $former := lookup "v1" "ConfigMap" .Release.Namespace (include "skein.qualified" (list . "skein")) }}
{{- $alias := .Chart.Name | lower | replace "_" "-" }}
{{- include "skein.checkAlias" (list . $alias) }}
{{- if include "skein.owns" (list . $former) }}{{ $alias = get $former.metadata.labels "app.kubernetes.io/name" }}{{ end }}
{{- /* Stored, so that the lookup is done once. */}}
{{- $_ := set .Values "nameOverride" $alias }}
{{- end }}
{{- .Values.nameOverride | default "skein" }}
{{- end }}

{{/* Of (list $ name). */}}
{{- define "skein.qualified" -}}
{{- $release := (index . 0).Release.Name }}
{{- $release }}{{ if not (contains (index . 1) $release) }}-{{ index . 1 }}{{ end }}
{{- end }}

{{/* What the names of all objects begin with. */}}
{{- define "skein.name" -}}
{{ .Values.fullnameOverride | default (include "skein.qualified" (list . (include "skein.appName" .))) }}
{{- end }}

{{/* Of (list $ object), "true" or nothing: whether this chart made it, and not another copy in the same release. */}}
{{- define "skein.owns" -}}
{{- $root := index . 0 }}
{{- $labels := dig "metadata" "labels" dict (index . 1) }}
{{- $path := include "skein.dependencyPath" $root }}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $root.Release.Name)
      (regexMatch (printf "^%s-[0-9]+[.]" $root.Chart.Name) (get $labels "helm.sh/chart"))
      (eq $path (dig "metadata" "annotations" "skein/dependency" $path (index . 1))) }}true{{ end }}
{{- end }}

{{/* Such as charts/cache; nothing unless the chart is a dependency. */}}
{{- define "skein.dependencyPath" -}}
{{ splitList "/" .Template.BasePath | rest | initial | join "/" }}
{{- end }}

{{/* The headless Service: every pod, ready or not. */}}
{{- define "skein.nodes" -}}
{{ include "skein.name" . }}-nodes
{{- end }}

{{- define "skein.selector" -}}
app.kubernetes.io/name: {{ include "skein.appName" . | toYaml }}
app.kubernetes.io/instance: {{ toYaml .Release.Name }}
{{- end }}

{{/* The same, as kubectl takes it. */}}
{{- define "skein.selectorText" -}}
app.kubernetes.io/name={{ include "skein.appName" . }},app.kubernetes.io/instance={{ .Release.Name }}
{{- end }}

{{/* Of (list $ set), an element of skein.sets. Kubernetes does not allow this to change. */}}
{{- define "skein.setSelector" -}}
{{ include "skein.selector" (index . 0) }}
{{- with (index . 1).zone }}
skein/zone: {{ quote . }}
{{- end }}
{{- if (index . 0).Values.witness.enabled }}
skein/witness: {{ quote (index . 1).witness }}
{{- end }}
{{- end }}

{{/* Of (list $ task): the labels of a pod that is not a node. The NetworkPolicy admits them. */}}
{{- define "skein.taskLabels" -}}
app.kubernetes.io/name: {{ include "skein.appName" (index . 0) }}-{{ index . 1 }}
app.kubernetes.io/instance: {{ toYaml (index . 0).Release.Name }}
{{- end }}

{{/* Of a version. Flux appends +REVISION, which a label cannot hold. */}}
{{- define "skein.labelValue" -}}
{{ replace "+" "_" . | trunc 63 | trimAll "-_." }}
{{- end }}

{{- define "skein.labels" -}}
{{ include "skein.selector" . }}
{{ merge (dict) (.Values.commonLabels | default dict) (dict "app.kubernetes.io/version" (include "skein.labelValue" .Chart.AppVersion)) | toYaml }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "skein.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end }}

{{/* The metadata of an object. Takes a dict with root, name and, optionally, its own labels and annotations. */}}
{{- define "skein.metadata" -}}
{{- $annotations := merge (dict) (.annotations | default dict) (.root.Values.commonAnnotations | default dict) }}
{{- with include "skein.dependencyPath" .root }}{{ $_ := set $annotations "skein/dependency" . }}{{ end -}}
name: {{ .name }}
namespace: {{ quote .root.Release.Namespace }}
labels: {{- merge (dict) (.labels | default dict) (include "skein.labels" .root | fromYaml) | toYaml | nindent 2 }}
{{- with $annotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Of (list $ task events): the metadata of a Job that Helm runs as a hook. */}}
{{- define "skein.hookMetadata" -}}
{{- $annotations := dict "helm.sh/hook" (index . 2) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
      "helm.sh/hook-output-log-policy" "hook-failed" }}
{{- include "skein.metadata" (dict "root" (index . 0) "name" (printf "%s-%s" (include "skein.name" (index . 0)) (index . 1)) "annotations" $annotations) }}
{{- end }}

{{/* The ServiceAccount of the values, or nothing. */}}
{{- define "skein.account" -}}
{{ .Values.serviceAccount.name | default (.Values.serviceAccount.create | empty | ternary "" (include "skein.name" .)) }}
{{- end }}

{{/* Of (list registry image). An image that names its registry keeps it. */}}
{{- define "skein.inRegistry" -}}
{{- if and (index . 0) (not (regexMatch "^([^/]*[.:][^/]*|localhost)/" (index . 1))) }}{{ trimSuffix "/" (index . 0) }}/{{ end }}
{{- index . 1 }}
{{- end }}

{{- define "skein.image" -}}
{{- $registry := (.Values.global).imageRegistry | default .Values.image.registry }}
{{- include "skein.inRegistry" (list $registry .Values.image.repository) }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}
