{{/* The release's Secrets, and how their keys become the files that the programs read. */}}

{{/* The Secret with the password. */}}
{{- define "skein.secret" -}}
{{ .Values.auth.existingSecret | default (include "skein.name" .) }}
{{- end }}

{{/* The Secret that the chart makes, or nothing. Beside an existing one, it holds only the cluster secret. */}}
{{- define "skein.ownSecret" -}}
{{- if not .Values.auth.existingSecret }}{{ include "skein.name" . }}
{{- else if not .Values.auth.secretKeys.clusterSecret }}{{ include "skein.name" . }}-cluster-secret
{{- end }}
{{- end }}

{{/* As JSON: the keys of that Secret that the values leave open. */}}
{{- define "skein.generatedKeys" -}}
{{- $keys := list }}
{{- if not (or .Values.auth.existingSecret .Values.auth.password) }}{{ $keys = append $keys "password" }}{{ end }}
{{- if and (include "skein.ownSecret" .) (not .Values.auth.clusterSecret) }}{{ $keys = append $keys "cluster-secret" }}{{ end }}
{{- toJson $keys }}
{{- end }}

{{- define "skein.tlsSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" (include "skein.name" .)) }}
{{- end }}

{{/* The container `secrets` sets the password, so an existing Secret needs no auth.conf. A pattern may match nothing. */}}
{{- define "skein.authFile" -}}
/etc/skein/secret/auth.con{{ if and .Values.auth.existingSecret (include "skein.reloads" .) }}[f]{{ else }}f{{ end }}
{{- end }}

{{/*
As JSON: the sources of each volume. A source has a kind (secret by default) and a name. With a key and a path it is one
file, which is required if it has `advice` for the case that it is missing. A later source replaces the files of earlier ones.
*/}}
{{- define "skein.secretSources" -}}
{{- $name := include "skein.secret" . }}
{{- $keys := .Values.auth.secretKeys }}
{{- $secret := list (dict "name" $name)
      (dict "name" $name "key" $keys.password "path" "password" "advice" "set auth.secretKeys.password to the key that has the password")
      (dict "name" $name "key" $keys.previousPassword "path" "previous-password")
      (dict "name" (include "skein.ownSecret" . | default $name) "key" ($keys.clusterSecret | default "cluster-secret") "path" "cluster-secret"
            "advice" "set auth.secretKeys.clusterSecret to another key, or to \"\" to have one generated") }}
{{- if not (include "skein.reloads" .) }}
{{- $secret = append $secret (dict "name" $name "key" "auth.conf" "path" "auth.conf" "advice" "remove reload.enabled=false") }}
{{- end }}
{{- $volumes := dict "secret" $secret }}
{{- with .Values.tls }}
{{- if .enabled }}
{{- $name = include "skein.tlsSecret" $ }}
{{- $tls := list (dict "name" $name)
      (dict "name" $name "key" .secretKeys.certificate "path" "tls.crt" "advice" "set tls.secretKeys.certificate")
      (dict "name" $name "key" .secretKeys.key "path" "tls.key" "advice" "set tls.secretKeys.key") }}
{{- if or .ca.secretName .ca.configMapName (ne .ca.key "ca.crt") (ne (include "skein.word" .authClients) "no") (not (include "skein.reloads" $)) }}
{{- $tls = append $tls (dict "kind" (empty .ca.configMapName | ternary "secret" "configMap") "name" (or .ca.configMapName .ca.secretName $name)
      "key" .ca.key "path" "ca.crt" "advice" "set tls.ca to where the root certificate is") }}
{{- else }}
{{- /* Without ca.crt, the chain must include its root, which the container `secrets` checks. That root admits no clients. */}}
{{- $tls = prepend $tls (dict "name" $name "key" .secretKeys.certificate "path" "ca.crt") }}
{{- end }}
{{- $_ := set $volumes "tls" $tls }}
{{- end }}
{{- end }}
{{- toJson $volumes }}
{{- end }}

{{/* Of (list $ optional). Unless they are optional, a pod waits for a missing key, and its events name the key. */}}
{{- define "skein.secretVolumes" -}}
{{- $volumes := list }}
{{- range $volume, $sources := include "skein.secretSources" (index . 0) | fromJson }}
{{- $projected := list }}
{{- range $sources }}
{{- $source := pick . "name" }}
{{- if .key }}{{ $_ := set $source "items" (list (pick . "key" "path")) }}{{ end }}
{{- if or (index $ 1) (not .advice) }}{{ $_ := set $source "optional" true }}{{ end }}
{{- $projected = append $projected (dict (.kind | default "secret") $source) }}
{{- end }}
{{- $volumes = append $volumes (dict "name" $volume "projected" (dict "sources" $projected)) }}
{{- end }}
{{- toYaml $volumes }}
{{- end }}

{{- define "skein.secretMounts" -}}
- {name: secret, mountPath: /etc/skein/secret, readOnly: true}
{{- if .Values.tls.enabled }}
- {name: tls, mountPath: /etc/skein/tls, readOnly: true}
{{- end }}
{{- end }}

{{/* With access to the cluster, reports a missing key before anything is applied. */}}
{{- define "skein.checkSecretKeys" -}}
{{- $given := list .Values.auth.existingSecret .Values.tls.secretName .Values.tls.ca.secretName .Values.tls.ca.configMapName }}
{{- range $sources := include "skein.secretSources" . | fromJson }}
{{- range $sources }}
{{- if and .advice (has .name $given) }}
{{- $kind := .kind | default "secret" | title }}
{{- $data := (lookup "v1" $kind $.Release.Namespace .name).data | default dict }}
{{- if and $data (not (hasKey $data .key)) }}
{{- fail (printf "\n\nthe %s %s has no key '%s', only %s. Add it, or %s" $kind .name .key (keys $data | sortAlpha | join ", ") .advice) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
