{{- include "skein.normalize" . }}
{{- if .Values.rollout.guarded }}
{{- $name := printf "%s-rollout" (include "skein.name" .) }}
{{- $args := list "roll" (print "--selector=" (include "skein.selectorText" .)) }}
{{- with .Values.updateZone }}{{ $args = append $args (printf "--only=%s" (include "skein.set" (list $ .))) }}{{ end }}
{{- $batch := dig "batchSize" 1 .Values.rollout | int }}
{{- if and (ne $batch 1) (not (regexMatch "^v?0[.][0-4][.]" (toString .Values.image.tag))) }}
{{- $args = append $args (printf "--batch-size=%d" $batch) }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "skein.metadata" (dict "root" $ "name" $name) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "skein.metadata" (dict "root" $ "name" $name) | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: {{- range (include "skein.sets" . | fromJsonArray) }}{{ .name | list | toYaml | nindent 6 }}{{ end }}
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: {{ splitList " " (include "skein.podNames" .) | toJson }}
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "skein.metadata" (dict "root" $ "name" $name) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
{{- $events := "post-rollback" }}
{{- if .Release.IsUpgrade }}
{{- $events = "post-upgrade,post-rollback" }}
{{- else if and (or .Values.zones .Values.witness.enabled) (le (len (.Values.zones | default list)) 1) (include "skein.connected" .) }}
{{- /* These are installed with partitions, which a rollback to this revision needs. The Job removes them. */}}
{{- $events = "post-install,post-rollback" }}
{{- end }}
---
# Restarts the outdated pods. Where Helm only renders the chart, every run looks like an installation, and
# Kubernetes restarts the pods.
apiVersion: batch/v1
kind: Job
metadata: {{- include "skein.hookMetadata" (list . "rollout" $events) | nindent 2 }}
spec:
  backoffLimit: 6
  activeDeadlineSeconds: 86400
  ttlSecondsAfterFinished: 86400
  template: {{- include "skein.adminPod" (dict "root" . "task" "rollout" "args" $args "account" $name) | nindent 4 }}
{{- end }}
