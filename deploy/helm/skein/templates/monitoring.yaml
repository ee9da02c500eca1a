{{- include "skein.normalize" . }}
{{- if .Values.metrics.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.name" .) "labels" .Values.metrics.podMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "skein.selector" . | nindent 6 }}
  # The alerts and the dashboard select by these.
  podTargetLabels: [app.kubernetes.io/instance, app.kubernetes.io/name]
  podMetricsEndpoints:
    - path: /metrics
      {{- if .Values.metrics.podMonitor.https }}
      port: https
      scheme: https
      tlsConfig:
        serverName: {{ include "skein.name" . }}.{{ .Release.Namespace }}.svc
        {{- with .Values.tls.ca }}
        ca:
          {{ empty .configMapName | ternary "secret" "configMap" }}: {name: {{ or .configMapName .secretName (include "skein.tlsSecret" $) | quote }}, key: {{ quote .key }}}
        {{- end }}
      {{- else }}
      port: http
      {{- end }}
      interval: {{ .Values.metrics.podMonitor.interval }}
{{- end }}
{{- if .Values.metrics.alerts.enabled }}
{{- $series := include "skein.series" (list . .Release.Namespace .Release.Name) }}
{{- /* These have their own alerts. Those that are added below follow from the choice to run without replicas. */}}
{{- $ignored := "certificate-expiry|memory-limit|thread-limit|backup-overdue|archive-behind|disk-space|backfill-paused|standby-behind|standby-stopped" }}
{{- if not (int .Values.replicasPerPrimary) }}
{{- $ignored = print $ignored "|no-replica|one-in-sync-copy|too-few-voters|single-point-of-failure" }}
{{- end }}
{{- $rules := .Files.Get "files/alerts.yaml" | replace "IGNORED_RISKS" $ignored }}
{{- $limit := "redis_total_system_memory_bytes{SERIES}" }}
{{- with (.Values.resources.limits).memory }}{{ $limit = include "skein.bytes" (list "resources.limits.memory" .) }}{{ end }}
{{- $sets := list }}
{{- range include "skein.sets" . | fromJsonArray }}{{ $sets = append $sets .name }}{{ end }}
{{- $rules = $rules | replace "SETS" (join "|" $sets) | replace "MEMORY_LIMIT" $limit | replace "SERIES" $series | replace "NAMESPACE" .Release.Namespace
      | replace "NAME" (include "skein.name" .) | replace "PODS" (include "skein.podNames" . | splitList " " | len | toString)
      | replace "REPLICAS" (.Values.replicasPerPrimary | toString) | fromYamlArray }}
{{- range $rules }}
{{- /* Alertmanager tells alerts apart only by their labels, and an aggregation drops those of the series. */}}
{{- $_ := merge .labels (dict "namespace" $.Release.Namespace "release" $.Release.Name "skein_cluster" (include "skein.name" $)) }}
{{- /* Otherwise a failed scrape would end the alert, and the next one would raise it again. */}}
{{- if and .for (eq .labels.severity "critical") (not (hasPrefix "absent(" .expr)) }}{{ $_ = set . "keep_firing_for" "2m" }}{{ end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.name" .) "labels" .Values.metrics.podMonitor.labels) | nindent 2 }}
spec:
  groups:
    - name: {{ include "skein.name" . }}
      rules:
        {{- toYaml $rules | nindent 8 }}
{{- end }}
{{- if .Values.metrics.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print (include "skein.name" .) "-dashboard") "labels" .Values.metrics.dashboard.labels) | nindent 2 }}
data:
  {{ include "skein.name" . }}.json: |
    {{- include "skein.dashboard" . | nindent 4 }}
{{- end }}
