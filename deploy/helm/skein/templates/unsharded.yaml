{{- include "skein.normalize" . }}
{{- if not .Values.sharding }}
{{- $name := include "skein.name" . }}
# Sentinel discovery through any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-sentinel
  labels: {{- include "skein.labels" . | nindent 4 }}
spec:
  selector: {{- include "skein.selector" . | nindent 4 }}
  ports:
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
# For the container `route`, which points the clients' Service at the primary.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-route
  labels: {{- include "skein.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-route
  labels: {{- include "skein.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [services]
    resourceNames: [{{ $name }}]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-route
  labels: {{- include "skein.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-route}
subjects: [{kind: ServiceAccount, name: {{ $name }}-route, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
