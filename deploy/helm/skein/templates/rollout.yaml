{{- include "skein.normalize" . }}
{{- if include "skein.controlled" . }}
{{- $name := printf "%s-rollout" (include "skein.name" .) }}
{{- $args := list "roll" (print "--selector=" (include "skein.selectorText" .)) }}
{{- with .Values.updateZone }}{{ $args = append $args (printf "--only=%s" (include "skein.set" (list $ .))) }}{{ end }}
{{- $controller := printf "%s-controller" (include "skein.name" .) }}
{{- $pods := splitList " " (include "skein.podNames" .) }}
{{- $generated := include "skein.generatedKeys" . | fromJsonArray }}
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
    resourceNames: {{ toJson $pods }}
    verbs: [delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    resourceNames: {{ toJson $pods }}
    verbs: [create]
  {{- if .Values.persistence.enabled }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: {{- range $pods }}{{ print "data-" . | list | toYaml | nindent 6 }}{{ end }}
    verbs: [patch]
  {{- end }}
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
  - apiGroups: [apps]
    resources: [deployments]
    resourceNames: [{{ $controller }}]
    verbs: [get]
  - apiGroups: [apps]
    resources: [deployments/status]
    resourceNames: [{{ $controller }}]
    verbs: [patch]
  {{- if $generated }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "skein.ownSecret" . }}]
    verbs: [get, patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "skein.metadata" (dict "root" $ "name" $name) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
{{- $args = concat $args (list (print "--watch=" (include "skein.checksum" .)) (printf "--batch-size=%d" (dig "batchSize" 1 .Values.rollout | int))
      (printf "--stop-timeout=%d" (int .Values.terminationGracePeriodSeconds)) (print "--name=" $controller)) }}
{{- if include "skein.setsSizes" . }}{{ $args = append $args "--set-sizes" }}{{ end }}
{{- if include "skein.scales" . }}
{{- $args = concat $args (list (printf "--primaries=%d" (int .Values.primaries)) (printf "--grace=%d" (add 5 .Values.preStopSeconds))
      (printf "--resize-job=app.kubernetes.io/name=%s-scale,app.kubernetes.io/instance=%s" (include "skein.appName" .) .Release.Name)) }}
{{- end }}
{{- if $generated }}{{ $args = append $args (print "--secret=" (include "skein.ownSecret" .)) }}{{ end }}
{{- range $generated }}{{ $args = append $args (print "--generate=" .) }}{{ end }}
---
# Restarts outdated pods and resizes the cluster. It is ready when nothing is left to do.
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "skein.metadata" (dict "root" $ "name" $controller) | nindent 2 }}
spec:
  replicas: 1
  {{- if and .Release.IsInstall (include "skein.connected" .) }}
  # With maxUnavailable, helm install --wait would not wait for the controller.
  strategy: {type: Recreate}
  {{- else }}
  # With Recreate, a stalled controller's verdict would stand until its pod is gone, and fail the change that repairs it.
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 1}}
  {{- end }}
  # The controller starts this period again whenever the rollout advances.
  progressDeadlineSeconds: {{ include "skein.lastImage" . | empty | ternary (int .Values.rollout.stallSeconds) 86400 }}
  selector:
    matchLabels: {{- include "skein.taskLabels" (list . "controller") | nindent 6 }}
  template: {{- include "skein.adminPod" (dict "root" . "task" "controller" "args" $args "account" $name "generates" $generated) | nindent 4 }}
{{- if include "skein.hooks" . }}
---
# Makes an upgrade wait for the controller.
apiVersion: batch/v1
kind: Job
metadata: {{- include "skein.hookMetadata" (list . "rollout" "post-upgrade,post-rollback") | nindent 2 }}
spec:
  backoffLimit: 6
  activeDeadlineSeconds: 86400
  {{- include "skein.failsOnStall" . | nindent 2 }}
  ttlSecondsAfterFinished: 86400
  template: {{- include "skein.adminPod" (dict "root" . "task" "rollout" "args" (list "await" (print "--name=" $controller)) "account" $name) | nindent 4 }}
{{- end }}
{{- end }}
{{- if include "skein.drains" . }}
{{- $name := printf "%s-size" (include "skein.name" .) }}
---
# Lets a terminating pod read the number of pods, which tells it whether it is being removed or only restarted.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "skein.metadata" (dict "root" $ "name" $name) | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: {{- range (include "skein.sets" . | fromJsonArray) }}{{ .name | list | toYaml | nindent 6 }}{{ end }}
    verbs: [get]
---
# For all accounts of the namespace, because a pod may still have that of earlier values.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "skein.metadata" (dict "root" $ "name" $name) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:serviceaccounts:{{ .Release.Namespace }}"}]
{{- end }}
