{{- include "skein.normalize" . }}
{{- $name := include "skein.name" . }}
{{- with .Values.backup }}
{{- if .schedule }}
{{- $args := list "backup" (printf "--folder=%s" (.url | default (printf "/backups/%s" $name))) (printf "--keep=%d" (.keep | default 7 | int)) }}
{{- if .sharedState }}{{ $args = append $args "--shared-state" }}{{ end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "skein.labels" $ | nindent 4 }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 4
      activeDeadlineSeconds: 86400
      template: {{- include "skein.adminPod" (dict "root" $ "task" "backup" "args" $args "claim" .claimName "s3" .secretName "identity" .) | nindent 8 }}
{{- end }}
{{- end }}
{{- with .Values.restore }}
{{- if or .claimName .url }}
{{- $args := list "restore" (printf "--folder=%s" (.url | default (printf "/backups/%s" (.folder | default $name)))) (printf "--name=%s" (.backup | default "")) }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "skein.hookMetadata" (list $ "restore" "post-install") | nindent 2 }}
spec:
  # A second attempt would find the keys of the first, and refuse.
  backoffLimit: 0
  activeDeadlineSeconds: 86400
  template: {{- include "skein.adminPod" (dict "root" $ "task" "restore" "args" $args "claim" .claimName "s3" .secretName "identity" .) | nindent 4 }}
{{- end }}
{{- end }}
