{{- include "skein.normalize" . }}
{{- $name := include "skein.name" . }}
{{- with .Values.backup }}
{{- if .schedule }}
{{- $args := list "backup" (printf "--folder=%s" (.url | default (printf "/backups/%s" $name))) (printf "--keep=%d" (.keep | default 7 | int)) }}
{{- if .sharedState }}{{ $args = append $args "--shared-state" }}{{ end }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print $name "-backup")) | nindent 2 }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata: {{- omit (include "skein.metadata" (dict "root" $ "name" $name "labels" (include "skein.taskLabels" (list $ "backup") | fromYaml)) | fromYaml) "name" "namespace" | toYaml | nindent 6 }}
    spec:
      backoffLimit: 4
      activeDeadlineSeconds: 86400
      template: {{- include "skein.adminPod" (dict "root" $ "task" "backup" "args" $args "claim" .claimName "s3" .secretName "identity" .) | nindent 8 }}
{{- end }}
{{- if .follow }}
{{- $args := list "follow" (printf "--folder=%s" (.url | default (printf "/backups/%s" $name))) (printf "--keep-hours=%d" (.keepHours | default 168 | int)) (printf "--snapshot-hours=%d" (.snapshotHours | default 24 | int)) }}
{{- $pod := include "skein.adminPod" (dict "root" $ "task" "follower" "args" $args "claim" .claimName "s3" .secretName "identity" .) | fromYaml }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print $name "-follower")) | nindent 2 }}
spec:
  replicas: 1
  # Only one follower may write to an archive.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- pick $pod.metadata.labels "app.kubernetes.io/name" "app.kubernetes.io/instance" | toYaml | nindent 6 }}
  template: {{- toYaml $pod | nindent 4 }}
{{- end }}
{{- end }}
{{- with .Values.restore }}
{{- if or .claimName .url }}
{{- $args := list "restore" (printf "--folder=%s" (.url | default (printf "/backups/%s" (.folder | default $name)))) (printf "--name=%s" (.backup | default "")) }}
{{- with .toTime }}{{ $args = append $args (printf "--to-time=%s" .) }}{{ end }}
{{- with .clusterName }}{{ $args = append $args (printf "--cluster-name=%s" .) }}{{ end }}
{{- $pod := include "skein.adminPod" (dict "root" $ "task" "restore" "args" $args "claim" .claimName "s3" .secretName "identity" .) }}
---
# Does nothing in a cluster that has been restored before.
apiVersion: batch/v1
kind: Job
{{- if include "skein.connected" $ }}
metadata: {{- include "skein.hookMetadata" (list $ "restore" "post-install") | nindent 2 }}
{{- else }}
{{- /* The pod of a Job cannot be changed, so another pod needs another name. */}}
metadata: {{- include "skein.metadata" (dict "root" $ "name" (printf "%s-restore-%s" (trunc 46 $name) (sha256sum $pod | trunc 8))) | nindent 2 }}
{{- end }}
spec:
  # A second attempt would find the keys of the first, and refuse.
  backoffLimit: 0
  activeDeadlineSeconds: 86400
  template: {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
