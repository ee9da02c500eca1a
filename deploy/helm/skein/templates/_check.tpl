{{/* Refuses, in words, what the schema cannot: values that do not fit together, or not what is installed. */}}
{{- define "skein.check" -}}
{{- $values := .Values }}
{{- $own := dict
      "port" "" "tls-port" "" "cluster-port" "" "http-port" "" "dir" "" "include" "" "cluster-enabled" "" "cluster-seeds" ""
      "cluster-announce-ip" "" "cluster-announce-hostname" "" "cluster-announce-human-nodename" "" "daemonize" ""
      "requirepass" "auth.password" "masterauth" "auth.password" "cluster-secret" "auth.clusterSecret"
      "cluster-secret-file" "auth.existingSecret" "cluster-node-timeout" "nodeTimeout" "cluster-primaries" "primaries"
      "cluster-replicas" "replicasPerPrimary" "availability-zone" "zones" "write-commit" "writeCommit"
      "cluster-preferred-endpoint-type" "endpointType" "tls-cert-file" "tls.secretName" "tls-key-file" "tls.secretName"
      "tls-ca-cert-file" "tls.secretName" "tls-auth-clients" "tls.authClients" "tls-cluster" "tls.enabled"
      "tls-replication" "tls.enabled" "cluster-auto-balance" "autoBalance" }}
{{- range $name, $_ := $values.config }}
{{- if hasKey $own (lower $name) }}
{{- $value := get $own (lower $name) }}
{{- fail (printf "\n\nconfig: %s is set by the chart%s" $name (empty $value | ternary "" (printf "; use the value %s" $value))) }}
{{- end }}
{{- end }}
{{- with $values.zones }}
{{- if lt (len .) (int (add 1 $values.replicasPerPrimary)) }}
{{- fail (printf "\n\nzones: %d are too few for a primary and its %d replicas to be in different ones. Name %d at least, or none" (len .) (int $values.replicasPerPrimary) (add 1 $values.replicasPerPrimary)) }}
{{- end }}
{{- end }}
{{- if and (eq $values.writeCommit "replica") (eq 0 (int $values.replicasPerPrimary)) }}
{{- fail "\n\nwriteCommit: replica needs a replica for each primary: set writeCommit=disk, or replicasPerPrimary to 1 at least" }}
{{- end }}
{{- if eq $values.writeCommit "quorum" }}
{{- if not $values.persistence.enabled }}
{{- fail "\n\nwriteCommit: quorum needs persistence.enabled=true: without volumes, a deleted pod loses the writes and votes that it has synced, and a shard stops for good if that was its last in-sync copy" }}
{{- end }}
{{- if ne (include "skein.word" (dig "appendonly" "yes" $values.config) | lower) "yes" }}
{{- fail "\n\nwriteCommit: quorum needs the append-only file, to which it syncs every write: remove appendonly from config" }}
{{- end }}
{{- end }}
{{- if and $values.updateZone (not (has $values.updateZone $values.zones)) }}
{{- fail (printf "\n\nupdateZone: %s is none of the zones (%s)" $values.updateZone (join ", " $values.zones)) }}
{{- end }}
{{- if and $values.auth.existingSecret (or $values.auth.password $values.auth.clusterSecret) }}
{{- fail "\n\nauth: with existingSecret, password and clusterSecret come from that Secret; leave them empty" }}
{{- end }}
{{- range (splitList "\n" (trimSuffix "\n" $values.auth.clusterSecret)) }}
{{- if and $values.auth.clusterSecret (or (lt (len .) 16) (gt (len .) 1024) (regexMatch "\\s" .)) }}
{{- fail "\n\nauth.clusterSecret: must have 16 to 1024 characters without blanks; `openssl rand -hex 32` makes a good one" }}
{{- end }}
{{- end }}
{{- if and $values.tls.enabled (not $values.tls.secretName) (not $values.tls.issuer) }}
{{- fail "\n\ntls: enabled needs certificates: name a Secret that has them (tls.secretName), or an issuer of cert-manager (tls.issuer)" }}
{{- end }}
{{- range ($values.zones | default (list "")) }}
{{- $set := include "skein.set" (list $ .) }}
{{- if gt (len $set) 52 }}
{{- fail (printf "\n\nthe StatefulSet's name %s has %d characters, and Kubernetes takes 52: choose a shorter release name" $set (len $set)) }}
{{- end }}
{{- end }}
{{- include "skein.checkUpgrade" . }}
{{- end }}

{{/* What an upgrade must not change. It sees the objects of the cluster, and nothing where helm has no access to one. */}}
{{- define "skein.checkUpgrade" -}}
{{- $name := include "skein.name" . }}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- $was := dict }}
{{- if $live }}{{ $was = ($live.metadata.annotations | default dict) }}{{ end }}
{{- $now := include "skein.fixed" . | fromYaml }}
{{- $scales := include "skein.scales" . }}
{{- if and $scales $live }}
{{- $replicas := regexFind "cluster-replicas [0-9]+" (dig "data" "skein.conf" "" $live) | trimPrefix "cluster-replicas " }}
{{- if and (gt (int .Values.primaries) (get $was "skein/primaries" | int)) (lt (int .Values.replicasPerPrimary) (int $replicas)) }}
{{- fail "\n\nprimaries: only new pods become new primaries. Lower replicasPerPrimary in one upgrade, and raise primaries in another" }}
{{- end }}
{{- $was = omit $was "skein/primaries" }}
{{- end }}
{{- range $key, $why := dict
      "skein/primaries" "an upgrade moves slots only with formCluster=true and autoBalance=true"
      "skein/zones" "pods and their volumes belong to these zones. Install another release in the new ones, and copy the data"
      "skein/tls" "nodes with and without TLS do not understand each other, so that a rolling upgrade would part the cluster. Install another release, and copy the data" }}
{{- if and (hasKey $was $key) (ne (get $was $key) (get $now $key)) }}
{{- fail (printf "\n\n%s: this release was installed with '%s', not '%s': %s" (trimPrefix "skein/" $key) (get $was $key) (get $now $key) $why) }}
{{- end }}
{{- end }}
{{- range $index, $zone := (.Values.zones | default (list "")) }}
{{- $set := include "skein.set" (list $ $zone) }}
{{- $running := lookup "apps/v1" "StatefulSet" $.Release.Namespace $set }}
{{- $wanted := include "skein.podsOfZone" (list $ $index) | int }}
{{- if and $running (not $scales) }}
{{- if gt (int $running.spec.replicas) $wanted }}
{{- fail (printf "\n\nreplicasPerPrimary: StatefulSet %s has %d pods, and would lose %d at once, perhaps all that have a slot. Take them away one by one first, and wait each time until all pods are ready:\n  kubectl --namespace %s scale statefulset %s --replicas %d" $set (int $running.spec.replicas) (sub (int $running.spec.replicas) $wanted) $.Release.Namespace $set (sub (int $running.spec.replicas) 1)) }}
{{- end }}
{{- end }}
{{- end }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name }}
{{- if and $secret .Values.auth.password (not (include "skein.reloads" .)) }}
{{- if ne .Values.auth.password (get ($secret.data | default dict) "password" | b64dec) }}
{{- fail "\n\nauth.password: nodes with the old and the new password would refuse each other while they restart one by one. With reload.enabled=true, in an upgrade of its own before this one, they take the new one without a restart" }}
{{- end }}
{{- end }}
{{- end }}

{{/* What an upgrade is compared with, kept as annotations of the ConfigMap. */}}
{{- define "skein.fixed" -}}
skein/primaries: {{ .Values.primaries | toString | quote }}
skein/zones: {{ join " " .Values.zones | quote }}
skein/tls: {{ .Values.tls.enabled | toString | quote }}
{{- end }}

{{/* Of (list $ index): pods are dealt to the zones in turn. */}}
{{- define "skein.podsOfZone" -}}
{{- $root := index . 0 }}
{{- $zones := len $root.Values.zones | max 1 }}
{{- div (sub (add (include "skein.pods" $root | int) $zones) (add 1 (index . 1))) $zones }}
{{- end }}
