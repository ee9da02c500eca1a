{{- include "skein.normalize" . }}
{{- if .Values.rollout.guarded }}
{{- $name := printf "%s-rollout" (include "skein.name" .) }}
{{- $args := list "roll" (printf "--selector=app.kubernetes.io/name=skein,app.kubernetes.io/instance=%s" .Release.Name) }}
{{- with .Values.updateZone }}{{ $args = append $args (printf "--only=%s" (include "skein.set" (list $ .))) }}{{ end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "skein.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "skein.labels" . | nindent 4 }}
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
metadata:
  name: {{ $name }}
  labels: {{- include "skein.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
---
# Restarts the outdated pods one at a time. Where Helm only renders the chart, every run looks like an installation, and
# Kubernetes restarts the pods.
apiVersion: batch/v1
kind: Job
metadata: {{- include "skein.hookMetadata" (list . "rollout" (.Release.IsUpgrade | ternary "post-upgrade,post-rollback" "post-rollback")) | nindent 2 }}
spec:
  backoffLimit: 6
  activeDeadlineSeconds: 86400
  ttlSecondsAfterFinished: 86400
  template: {{- include "skein.adminPod" (dict "root" . "task" "rollout" "args" $args "account" $name) | nindent 4 }}
{{- end }}
