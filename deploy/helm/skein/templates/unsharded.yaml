{{- include "skein.normalize" . }}
{{- if not .Values.sharding }}
{{- $name := include "skein.name" . }}
# Sentinel discovery through any node that is ready.
apiVersion: v1
kind: Service
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print $name "-sentinel")) | nindent 2 }}
spec:
  selector: {{- include "skein.selector" . | nindent 4 }}
  ports:
    - {name: sentinel, port: 26379, targetPort: sentinel}
{{- if include "skein.reads" . }}
---
# Reads from any copy that is ready. That includes the primary, so reads continue while the only replica restarts.
apiVersion: v1
kind: Service
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print $name "-read") "labels" .Values.readService.labels "annotations" .Values.readService.annotations) | nindent 2 }}
spec:
  {{- include "skein.exposure" .Values.readService | nindent 2 }}
  selector: {{- include "skein.setSelector" (list . (dict "witness" false)) | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- end }}
---
# For the container `route`, which points the clients' Service at the primary.
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print $name "-route")) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print $name "-route")) | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [services]
    resourceNames: [{{ $name }}]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print $name "-route")) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-route}
{{- /* After a change of serviceAccount, a pod may become the primary before it is restarted. */}}
{{- $accounts := list (print $name "-route") (include "skein.account" .) }}
{{- $pods := splitList " " (include "skein.podNames" .) }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- if and (has .metadata.name $pods) (ne (dig "labels" "skein/witness" "" .metadata) "true") }}
{{- $accounts = append $accounts .spec.serviceAccountName }}
{{- end }}
{{- end }}
subjects:
  {{- range compact $accounts | uniq }}
  - {kind: ServiceAccount, name: {{ quote . }}, namespace: {{ quote $.Release.Namespace }}}
  {{- end }}
{{- end }}
