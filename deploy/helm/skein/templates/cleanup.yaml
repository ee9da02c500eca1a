{{- include "skein.normalize" . }}
{{- /* Only with access to the cluster: Argo CD and kubectl cannot tell these Jobs from the others of the same names. */}}
{{- if include "skein.connected" . }}
{{- range list "check" "restore" "rollout" "scale" }}
---
# Helm does not uninstall hooks, and a Job that is still running would act on the next release of this name. This one
# replaces it, and completes without starting a pod.
apiVersion: batch/v1
kind: Job
metadata: {{- include "skein.hookMetadata" (list $ . "pre-delete") | nindent 2 }}
spec:
  completions: 0
  template: {{- include "skein.adminPod" (dict "root" $ "task" . "args" (list "--help")) | nindent 4 }}
{{- end }}
{{- end }}
