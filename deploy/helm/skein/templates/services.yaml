{{- include "skein.normalize" . }}
# Every pod, ready or not: how nodes find each other, and the names of the pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "skein.nodes" . }}
  labels: {{- include "skein.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "skein.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: bus, port: 16379, targetPort: bus}
    {{- if not .Values.sharding }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
---
# Where clients begin: {{ .Values.sharding | ternary "any node that is ready" "the primary" }}.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "skein.name" . }}
  labels: {{- include "skein.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if .Values.sharding }}
  selector: {{- include "skein.selector" . | nindent 4 }}
  {{- else }}
  # The primary's pod sets the selector. It stays selected while it terminates, until it has failed over.
  publishNotReadyAddresses: true
  {{- end }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- if include "skein.proxy" . }}
---
# The whole cluster as one server, for clients without cluster support.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "skein.name" . }}-proxy
  labels: {{- include "skein.labels" . | nindent 4 }}
  {{- with .Values.proxy.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.proxy.type | default "ClusterIP" }}
  selector: {{- include "skein.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: proxy}
{{- end }}
{{- include "skein.checkExternal" . }}
{{- if .Values.external.enabled }}
{{- $external := .Values.external }}
{{- range $index, $pod := splitList " " (include "skein.podNames" .) }}
---
# How clients outside Kubernetes reach this pod. Other nodes redirect to it even while it is not ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels: {{- include "skein.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "skein.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  {{- if eq (toString $external.type) "LoadBalancer" }}
  type: LoadBalancer
  loadBalancerIP: {{ index $external.addresses $index | quote }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
  {{- else }}
  type: NodePort
  ports:
    - {name: redis, port: 6379, targetPort: redis, nodePort: {{ add ($external.firstNodePort | default 30000) $index }}}
  {{- end }}
{{- end }}
{{- end }}
