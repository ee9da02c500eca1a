{{- include "skein.normalize" . }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "skein.metadata" (dict "root" . "name" (include "skein.account" .) "annotations" .Values.serviceAccount.annotations) | nindent 2 }}
{{- end }}
