{{- include "skein.normalize" . }}
{{- /* Only with access to the cluster: Argo CD and kubectl cannot tell these Jobs from the others of the same names. */}}
{{- if lookup "v1" "Pod" .Release.Namespace "" }}
{{- range list "check" "restore" "rollout" "scale" }}
---
# Helm does not uninstall hooks, and a Job that is still running would act on the next release of this name. This one
# replaces it, and completes without starting a pod.
apiVersion: batch/v1
kind: Job
metadata: {{- include "skein.hookMetadata" (list $ . "pre-delete") | nindent 2 }}
spec:
  completions: 0
  template:
    spec:
      {{- include "skein.taskSpec" $ | nindent 6 }}
      containers:
        - name: unused
          image: {{ include "skein.image" $ | quote }}
          securityContext: {{- include "skein.confined" $ | nindent 12 }}
{{- end }}
{{- end }}
