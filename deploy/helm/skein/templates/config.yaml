{{- include "skein.normalize" . }}
{{- include "skein.check" . }}
{{- include "skein.checkExternal" . }}
{{- $annotations := include "skein.fixed" . | fromYaml }}
{{- /* Stays after `helm uninstall`, as the record of the cluster that is on the volumes. */}}
{{- if .Values.persistence.enabled }}{{ $_ := set $annotations "helm.sh/resource-policy" "keep" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.name" .) "annotations" $annotations) | nindent 2 }}
data:
  skein.conf: |
    {{- include "skein.conf" . | nindent 4 }}
{{- if not .Values.writeCommit }}
  chart-0.5.0.conf: |
    # Only for pods of chart 0.5.0 that restart during an upgrade. Later pods have this volume at another path.
    write-commit replica
    appendonly yes
{{- end }}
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
---
# Kubernetes refuses a change of these values, also where the chart cannot look at the installed release. Argo CD applies
# this object first, and then stops.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print (include "skein.name" .) "-fixed-values") "annotations" (dict "argocd.argoproj.io/sync-wave" "-1")) | nindent 2 }}
immutable: true
data:
  zones: {{ join " " .Values.zones | quote }}
  tls: {{ quote .Values.tls.enabled }}
  topology: {{ include "skein.topology" . | quote }}
