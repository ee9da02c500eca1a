{{- include "skein.normalize" . }}
# Every pod, ready or not: how nodes find each other, and the names of the pods.
apiVersion: v1
kind: Service
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.nodes" .)) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "skein.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: bus, port: 16379, targetPort: bus}
    {{- if include "skein.https" . }}
    - {name: https, port: 9122, targetPort: https}
    {{- end }}
    {{- if not .Values.sharding }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
---
# Where clients begin: {{ .Values.sharding | ternary "any node that is ready" "the primary" }}.
apiVersion: v1
kind: Service
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.name" .) "labels" .Values.service.labels "annotations" .Values.service.annotations) | nindent 2 }}
spec:
  {{- include "skein.exposure" .Values.service | nindent 2 }}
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
metadata: {{- include "skein.metadata" (dict "root" $ "name" (print (include "skein.name" .) "-proxy") "labels" .Values.proxy.labels "annotations" .Values.proxy.annotations) | nindent 2 }}
spec:
  {{- include "skein.exposure" .Values.proxy | nindent 2 }}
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
metadata: {{- include "skein.metadata" (dict "root" $ "name" $pod "labels" $external.labels "annotations" $external.annotations) | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "skein.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  {{- if eq (toString $external.type) "LoadBalancer" }}
  {{- include "skein.exposure" $external | nindent 2 }}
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
