{{- include "skein.normalize" . }}
{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.name" .)) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "skein.selector" . | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- $own := dict "podSelector" (dict "matchLabels" (include "skein.selector" . | fromYaml)) }}
{{- $tasks := list }}
{{- range list "test" "scale" "rollout" "controller" "backup" "follower" "restore" "standby" }}
{{- $tasks = append $tasks (printf "%s-%s" (include "skein.appName" $) .) }}
{{- end }}
{{- $jobs := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/instance" .Release.Name) "matchExpressions" (list
      (dict "key" "app.kubernetes.io/name" "operator" "In" "values" $tasks))) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.name" .)) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "skein.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: bus}]
      from: {{- toYaml (list $own) | nindent 8 }}
    - ports: [{port: redis}{{ if not .Values.sharding }}, {port: sentinel}{{ end }}{{ if include "skein.proxy" . }}, {port: proxy}{{ end }}]
      {{- with .Values.networkPolicy.clients }}
      from: {{- toYaml (concat (list $own $jobs) .) | nindent 8 }}
      {{- end }}
    - ports: [{port: http}{{ if include "skein.https" . }}, {port: https}{{ end }}]
      {{- with .Values.networkPolicy.monitoring }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- $egress := .Values.networkPolicy.egress }}
{{- if $egress.enabled }}
{{- $app := include "skein.appName" . }}
{{- $rules := list (dict "to" (list $own)) }}
{{- $rules = concat $rules ($egress.dns | default (list (dict "ports" (list (dict "port" 53 "protocol" "UDP") (dict "port" 53 "protocol" "TCP"))))) }}
{{- if or .Values.rollout.guarded (not .Values.sharding) }}
{{- $rules = concat $rules ($egress.apiServer | default (list (dict "ports" (list (dict "port" 443) (dict "port" 6443))))) }}
{{- end }}
{{- $policies := dict "egress" (list (concat (list $app (print $app "-check")) $tasks) (concat $rules ($egress.extra | default list))) }}
{{- if or .Values.backup.url .Values.restore.url }}
{{- $_ := set $policies "object-storage" (list (list (print $app "-backup") (print $app "-follower") (print $app "-restore")) ($egress.objectStorage | default (list dict))) }}
{{- end }}
{{- if .Values.standby.source }}
{{- $_ := set $policies "standby" (list (list (print $app "-standby")) ($egress.standbySource | default (list dict))) }}
{{- end }}
{{- range $suffix, $policy := $policies }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print (include "skein.name" $) "-" $suffix)) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/instance: {{ quote $.Release.Name }}}
    matchExpressions: [{key: app.kubernetes.io/name, operator: In, values: {{ first $policy | toJson }}}]
  policyTypes: [Egress]
  egress: {{- last $policy | toYaml | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
