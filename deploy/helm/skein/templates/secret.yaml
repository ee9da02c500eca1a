{{- include "skein.normalize" . }}
{{- if not .Values.auth.existingSecret }}
{{- $live := (lookup "v1" "Secret" .Release.Namespace (include "skein.name" .)).data | default dict }}
{{- $password := .Values.auth.password | default (get $live "password" | b64dec) | default (randAlphaNum 32) }}
{{- $clusterSecret := .Values.auth.clusterSecret | default (get $live "cluster-secret" | b64dec) | default (randAlphaNum 64) }}
{{- $previous := include "skein.previousPassword" . }}
{{- /* For pods without the container reload, which accept one password. */}}
{{- $quoted := $previous | default $password | replace "\\" "\\\\" | replace "\"" "\\\"" | printf "\"%s\"" }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "skein.name" . }}
  labels: {{- include "skein.labels" . | nindent 4 }}
  {{- if .Values.persistence.enabled }}
  # Stays after `helm uninstall`, as the volumes do.
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
stringData:
  password: {{ $password | quote }}
  previous-password: {{ $previous | quote }}
  cluster-secret: {{ $clusterSecret | quote }}
  auth.conf: |
    requirepass {{ $quoted }}
    masterauth {{ $quoted }}
{{- end }}
{{- if and .Values.tls.enabled .Values.tls.issuer (not .Values.tls.secretName) }}
{{- $nodes := printf "%s.%s.svc" (include "skein.nodes" .) .Release.Namespace }}
{{- $service := printf "%s.%s.svc" (include "skein.name" .) .Release.Namespace }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "skein.name" . }}
  labels: {{- include "skein.labels" . | nindent 4 }}
spec:
  secretName: {{ include "skein.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.issuer | nindent 4 }}
  commonName: {{ include "skein.name" . }}
  dnsNames:
    - "*.{{ $nodes }}.{{ .Values.clusterDomain }}"
    - {{ $service }}.{{ .Values.clusterDomain }}
    - {{ $service }}
    - {{ include "skein.name" . }}
    {{- if not .Values.sharding }}
    {{- range list (printf ".%s.svc.%s" .Release.Namespace .Values.clusterDomain) (printf ".%s.svc" .Release.Namespace) "" }}
    - {{ include "skein.name" $ }}-sentinel{{ . }}
    {{- end }}
    {{- end }}
  # Nodes are each other's clients.
  usages: [digital signature, key encipherment, server auth, client auth]
{{- end }}
