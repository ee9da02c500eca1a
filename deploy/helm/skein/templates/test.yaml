{{- include "skein.normalize" . }}
{{- if include "skein.hooks" . }}
{{- $args := list "test" (printf "--service=%s" (include "skein.name" .)) }}
{{- $pod := include "skein.adminPod" (dict "root" . "task" "test" "args" $args) | fromYaml }}
# `helm test`: logs in to every node, then writes and reads a key through the Service.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "skein.name" . }}-test
  namespace: {{ quote .Release.Namespace }}
  labels: {{- toYaml $pod.metadata.labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- with $pod.metadata.annotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- toYaml $pod.spec | nindent 2 }}
{{- end }}
