{{- include "skein.normalize" . }}
{{- include "skein.check" . }}
{{- include "skein.checkExternal" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "skein.name" . }}
  labels: {{- include "skein.labels" . | nindent 4 }}
  annotations:
    {{- include "skein.fixed" . | nindent 4 }}
    {{- if include "skein.rotated" . }}
    skein/rotated: "true"
    {{- end }}
    {{- if .Values.persistence.enabled }}
    # Stays after `helm uninstall`, as the record of the cluster that is on the volumes.
    helm.sh/resource-policy: keep
    {{- end }}
data:
  skein.conf: |
    {{- include "skein.conf" . | nindent 4 }}
{{- $external := .Values.external }}
{{- if $external.enabled }}
{{- range $index, $pod := splitList " " (include "skein.podNames" .) }}
  {{ $pod }}.conf: |
    {{- with $external.addresses }}
    cluster-announce-client-ipv4 {{ index . $index }}
    {{- end }}
    {{- if ne (toString $external.type) "LoadBalancer" }}
    cluster-announce-client-{{ if $.Values.tls.enabled }}tls-{{ end }}port {{ add ($external.firstNodePort | default 30000) $index }}
    {{- end }}
{{- end }}
{{- end }}
{{- /* Pods of chart 0.1.0 run this script until they are replaced. */}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (include "skein.name" .) }}
{{- with dig "data" "reload.sh" "" $live }}
{{- if or (dig "metadata" "labels" "helm.sh/chart" "" $live | hasPrefix "skein-0.1.") (include "skein.updating" $) }}
  reload.sh: {{ toJson . }}
{{- end }}
{{- end }}
