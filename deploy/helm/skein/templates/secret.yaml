{{- include "skein.normalize" . }}
{{- if not .Values.auth.existingSecret }}
{{- $live := (lookup "v1" "Secret" .Release.Namespace (include "skein.name" .)).data | default dict }}
{{- $password := .Values.auth.password | default (get $live "password" | b64dec) | default (randAlphaNum 32) }}
{{- $clusterSecret := .Values.auth.clusterSecret | default (get $live "cluster-secret" | b64dec) | default (randAlphaNum 64) }}
{{- $previous := include "skein.previousPassword" . }}
{{- /* For pods without the container reload, which accept one password. */}}
{{- $quoted := $previous | default $password | replace "\\" "\\\\" | replace "\"" "\\\"" | printf "\"%s\"" }}
{{- /* Stays after `helm uninstall`, as the volumes do. */}}
{{- $annotations := .Values.persistence.enabled | ternary (dict "helm.sh/resource-policy" "keep") dict }}
apiVersion: v1
kind: Secret
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.name" .) "annotations" $annotations) | nindent 2 }}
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
{{- $suffixes := list "" }}
{{- if not .Values.sharding }}{{ $suffixes = append $suffixes "-sentinel" }}{{ end }}
{{- if include "skein.reads" . }}{{ $suffixes = append $suffixes "-read" }}{{ end }}
{{- if include "skein.proxy" . }}{{ $suffixes = append $suffixes "-proxy" }}{{ end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "skein.metadata" (dict "root" $ "name" (include "skein.name" .)) | nindent 2 }}
spec:
  secretName: {{ include "skein.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.issuer | nindent 4 }}
  commonName: {{ include "skein.name" . }}
  dnsNames:
    - "*.{{ $nodes }}.{{ .Values.clusterDomain }}"
    {{- range $suffixes }}
    {{- $service := print (include "skein.name" $) . }}
    - {{ $service }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}
    - {{ $service }}.{{ $.Release.Namespace }}.svc
    - {{ $service }}
    {{- end }}
  # Nodes are each other's clients.
  usages: [digital signature, key encipherment, server auth, client auth]
{{- end }}
