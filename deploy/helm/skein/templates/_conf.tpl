{{/* YAML reads yes and no as booleans, and large numbers as fractions. */}}
{{- define "skein.word" -}}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . }}{{ else if kindIs "float64" . }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{/* The configuration file of all nodes. What differs from pod to pod stands on their command line. */}}
{{- define "skein.conf" -}}
dir /data
{{- if .Values.tls.enabled }}
port 0
tls-port 6379
tls-cert-file /etc/skein/tls/tls.crt
tls-key-file /etc/skein/tls/tls.key
tls-ca-cert-file /etc/skein/tls/ca.crt
tls-auth-clients {{ include "skein.word" .Values.tls.authClients }}
tls-replication yes
tls-cluster yes
{{- else }}
port 6379
{{- end }}
cluster-port 16379
http-port 9121
include {{ include "skein.authFile" . }}
cluster-secret-file /etc/skein/secret/cluster-secret
cluster-seeds {{ include "skein.nodes" . }}:16379
cluster-node-timeout {{ int .Values.nodeTimeout }}
{{- if not .Values.sharding }}
cluster-sharding no
sentinel-port 26379
sentinel-primary-name {{ .Values.sentinel.primaryName }}
sentinel-auth {{ include "skein.word" .Values.sentinel.auth }}
{{- end }}
{{- if .Values.formCluster }}
cluster-primaries {{ int .Values.primaries }}
cluster-replicas {{ int .Values.replicasPerPrimary }}
{{- end }}
{{- if include "skein.scales" . }}
cluster-auto-balance yes
cluster-auto-balance-delay 5000
{{- end }}
cluster-preferred-endpoint-type {{ .Values.endpointType | default (and .Values.tls.enabled (not .Values.external.enabled) | ternary "hostname" "ip") }}
{{- with .Values.writeCommit }}
write-commit {{ . }}
{{- else }}
{{- /* Only pods of chart 0.5.0 have this path. They read the current ConfigMap if they restart before their update. */}}
include /etc/skein/config/chart-0.5.0.con[f]
{{- end }}
{{- if and (eq .Values.writeCommit "quorum-memory") (not .Values.persistence.enabled) }}
appendonly no
{{- else if or (not (include "skein.inSync" .)) (and .Values.persistence.enabled (hasKey .Values.config "save")) }}
{{- /* A release with volumes is no cache, although save "" alone would make it one. */}}
appendonly yes
{{- end }}
{{- with (.Values.resources.limits).memory }}
maxmemory {{ mulf (include "skein.bytes" (list "resources.limits.memory" .) | float64) (divf $.Values.maxmemoryPercent 100) | floor | int64 }}
{{- end }}
{{- if .Values.standby.enabled }}
aof-retention-seconds {{ mul 3600 (.Values.standby.retentionHours | default 6) }}
proxy-tunnels yes
{{- end }}
{{- range $name, $value := .Values.config }}
{{- range (kindIs "slice" $value | ternary $value (list $value)) }}
{{ $name }} {{ include "skein.word" . }}
{{- end }}
{{- end }}
{{- end }}
