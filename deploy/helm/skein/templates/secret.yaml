{{- include "skein.normalize" . }}
{{- with $name := include "skein.ownSecret" . }}
{{- $auth := $.Values.auth }}
{{- $data := dict "password" $auth.password "cluster-secret" $auth.clusterSecret }}
{{- /* Without access to the cluster, each rendering would have other random values. The controller then adds them. */}}
{{- if or (include "skein.connected" $) (not (include "skein.controlled" $)) }}
{{- $live := (lookup "v1" "Secret" $.Release.Namespace $name).data | default dict }}
{{- range include "skein.generatedKeys" $ | fromJsonArray }}
{{- $_ := set $data . (get $live . | b64dec | default (randAlphaNum (eq . "password" | ternary 32 64))) }}
{{- end }}
{{- end }}
{{- $previous := include "skein.previousPassword" $ }}
{{- /* Stays after `helm uninstall`, as the volumes do. */}}
{{- $annotations := $.Values.persistence.enabled | ternary (dict "helm.sh/resource-policy" "keep") dict }}
apiVersion: v1
kind: Secret
metadata: {{- include "skein.metadata" (dict "root" $ "name" $name "annotations" $annotations) | nindent 2 }}
stringData:
  previous-password: {{ quote $previous }}
  {{- with get $data "cluster-secret" }}
  cluster-secret: {{ quote . }}
  {{- end }}
  {{- with $data.password }}
  password: {{ quote . }}
  {{- /* For pods without the container reload, which accept one password. */}}
  {{- $quoted := $previous | default . | replace "\\" "\\\\" | replace "\"" "\\\"" | printf "\"%s\"" }}
  auth.conf: |
    requirepass {{ $quoted }}
    masterauth {{ $quoted }}
  {{- end }}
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
