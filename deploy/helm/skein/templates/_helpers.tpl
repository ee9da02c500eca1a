{{/* What the objects are called. */}}
{{- define "skein.name" -}}
{{- if contains "skein" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-skein{{ end }}
{{- end }}

{{/* The headless Service: every pod, ready or not. */}}
{{- define "skein.nodes" -}}
{{ include "skein.name" . }}-nodes
{{- end }}

{{- define "skein.secret" -}}
{{ .Values.auth.existingSecret | default (include "skein.name" .) }}
{{- end }}

{{- define "skein.tlsSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" (include "skein.name" .)) }}
{{- end }}

{{- define "skein.pods" -}}
{{ mul .Values.primaries (add 1 .Values.replicasPerPrimary) }}
{{- end }}

{{/* The StatefulSet of (list $ zone); the zone may be "". */}}
{{- define "skein.set" -}}
{{ include "skein.name" (index . 0) }}{{ with index . 1 }}-{{ . }}{{ end }}
{{- end }}

{{/* "true" or nothing. */}}
{{- define "skein.reloads" -}}
{{- if kindIs "bool" .Values.reload.enabled }}{{ if .Values.reload.enabled }}true{{ end }}{{ else if .Values.tls.enabled }}true{{ end }}
{{- end }}

{{/* "true" or nothing: whether the cluster follows a change of its size by itself. */}}
{{- define "skein.scales" -}}
{{- if and .Values.formCluster .Values.autoBalance }}true{{ end }}
{{- end }}

{{- define "skein.selector" -}}
app.kubernetes.io/name: skein
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "skein.labels" -}}
{{ include "skein.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* A quantity of memory, such as 1.5Gi, in bytes. */}}
{{- define "skein.bytes" -}}
{{- $units := dict "" 1 "k" 1000 "M" 1000000 "G" 1000000000 "T" 1000000000000 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- $number := trimSuffix $unit (toString .) }}
{{- if or (not (hasKey $units $unit)) (not (regexMatch "^[0-9]+([.][0-9]+)?$" $number)) }}
{{- fail (printf "\n\nresources.limits.memory: %v is not an amount of memory; write 2Gi, say" .) }}
{{- end }}
{{- mulf (float64 $number) (get $units $unit) | floor | int64 }}
{{- end }}

{{/* What a container may do, of the nodes' and others. */}}
{{- define "skein.confined" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

{{- define "skein.podSecurity" -}}
runAsNonRoot: true
runAsUser: 10001
runAsGroup: 10001
fsGroup: 10001
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}
