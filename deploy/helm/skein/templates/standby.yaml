{{- include "skein.normalize" . }}
{{- with .Values.standby }}
{{- if and .enabled (not $.Values.sharedState) }}{{ fail "\n\nstandby.enabled needs sharedState=true" }}{{ end }}
{{- if .source }}
{{- if not .enabled }}{{ fail "\n\nstandby.source needs standby.enabled=true, here and in the release of the source" }}{{ end }}
{{- if not .secretName }}{{ fail "\n\nstandby.source needs standby.secretName, a Secret with the password for the source" }}{{ end }}
{{- $pod := include "skein.pod" (dict "root" $ "role" "follower" "pod" (include "skein.standbyPod" $)) | fromYaml }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print (include "skein.name" $) "-standby")) | nindent 2 }}
spec:
  # A second link waits for the first one, so a rolling update is safe.
  replicas: 1
  selector:
    matchLabels: {{- pick $pod.metadata.labels "app.kubernetes.io/name" "app.kubernetes.io/instance" | toYaml | nindent 6 }}
  template: {{- toYaml $pod | nindent 4 }}
{{- end }}
{{- end }}
