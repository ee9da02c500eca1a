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
      "tls-replication" "tls.enabled" "cluster-auto-balance" "autoBalance" "cluster-sharding" "sharding"
      "cluster-quorum-timeout" "quorumTimeout" "cluster-announce-machine" "" "proxy-port" "proxy.enabled"
      "https-port" "https.enabled" "http-plain-logins" "https.plainLogins"
      "cluster-witness" "witness.enabled" "sentinel-port" "" "sentinel-primary-name" "sentinel.primaryName" "sentinel-auth" "sentinel.auth" }}
{{- range $name, $_ := $values.config }}
{{- if hasKey $own (lower $name) }}
{{- $value := get $own (lower $name) }}
{{- fail (printf "\n\nconfig: %s is set by the chart%s" $name (empty $value | ternary "" (printf "; use the value %s" $value))) }}
{{- end }}
{{- end }}
{{- include "skein.checkUnsharded" . }}
{{- if and $values.formCluster (gt (include "skein.pods" . | int) 2048) }}
{{- fail (printf "\n\nprimaries: with their replicas, these are %s pods, but at most 2048 can form a cluster" (include "skein.pods" .)) }}
{{- end }}
{{- with $values.zones }}
{{- if lt (len .) (int (add 1 $values.replicasPerPrimary)) }}
{{- fail (printf "\n\nzones: %d are too few for a primary and its %d replicas to be in different ones. Name %d at least, or none" (len .) (int $values.replicasPerPrimary) (add 1 $values.replicasPerPrimary)) }}
{{- end }}
{{- end }}
{{- if and (eq $values.writeCommit "replica") (eq 0 (int $values.replicasPerPrimary)) }}
{{- fail "\n\nwriteCommit: replica needs a replica for each primary: remove writeCommit, or set replicasPerPrimary to 1 at least" }}
{{- end }}
{{- if eq $values.writeCommit "quorum" }}
{{- if not $values.persistence.enabled }}
{{- fail "\n\nwriteCommit: quorum needs persistence.enabled=true: without volumes, a deleted pod loses the writes and votes that it has synced, and a shard stops for good if that was its last in-sync copy. For a cache, remove writeCommit" }}
{{- end }}
{{- if ne (include "skein.word" (dig "appendonly" "yes" $values.config) | lower) "yes" }}
{{- fail "\n\nwriteCommit: quorum needs the append-only file, to which it syncs every write: remove appendonly from config" }}
{{- end }}
{{- end }}
{{- if eq $values.writeCommit "quorum-memory" }}
{{- $pods := add (mul $values.primaries (add 1 $values.replicasPerPrimary)) ($values.witness.enabled | ternary 1 0) }}
{{- if or (eq 0 (int $values.replicasPerPrimary)) (lt $pods 3) }}
{{- fail "\n\nwriteCommit: quorum-memory needs a replica for each primary and at least three pods, because a shard must fail over whenever its primary restarts: raise replicasPerPrimary" }}
{{- end }}
{{- end }}
{{- if and $values.updateZone (not (has $values.updateZone $values.zones)) (not (and $values.witness.enabled (eq $values.updateZone "witness"))) }}
{{- fail (printf "\n\nupdateZone: %s is none of the zones (%s)" $values.updateZone (join ", " $values.zones)) }}
{{- end }}
{{- if and $values.auth.existingSecret (or $values.auth.password $values.auth.previousPassword (and $values.auth.clusterSecret $values.auth.secretKeys.clusterSecret)) }}
{{- fail "\n\nauth: with existingSecret, password, previousPassword and clusterSecret come from that Secret; leave them empty" }}
{{- end }}
{{- range (splitList "\n" (trimSuffix "\n" $values.auth.clusterSecret)) }}
{{- if and $values.auth.clusterSecret (or (lt (len .) 16) (gt (len .) 1024) (regexMatch "\\s" .)) }}
{{- fail "\n\nauth.clusterSecret: must have 16 to 1024 characters without blanks; `openssl rand -hex 32` makes a good one" }}
{{- end }}
{{- end }}
{{- if and $values.tls.enabled (not $values.tls.secretName) (not $values.tls.issuer) }}
{{- fail "\n\ntls: enabled needs certificates: name a Secret that has them (tls.secretName), or an issuer of cert-manager (tls.issuer)" }}
{{- end }}
{{- range (include "skein.sets" . | fromJsonArray) }}
{{- $set := .name }}
{{- if gt (len $set) 52 }}
{{- fail (printf "\n\nthe StatefulSet's name %s has %d characters, and Kubernetes takes 52: choose a shorter release name or fullnameOverride" $set (len $set)) }}
{{- end }}
{{- end }}
{{- if regexMatch "^v?0[.][0-4][.]" (toString $values.image.tag) }}
{{- fail (printf "\n\nimage.tag: this chart needs an image of 0.5.0 or later, not %s. Upgrade the chart and the image to 0.5.0 first, and then to %s" $values.image.tag .Chart.AppVersion) }}
{{- end }}
{{- /* The next image would make kubectl reset `replicas`, and these pods have too little time to restart in turn. */}}
{{- if and (include "skein.lastImage" .) (include "skein.setsSizes" .) }}
{{- fail (printf "\n\nimage.tag: the output of helm template needs an image of %s or later, not %s. Upgrade the chart and the image together" .Chart.AppVersion $values.image.tag) }}
{{- end }}
{{- if and ($values.resources.requests).memory ($values.resources.limits).memory }}
{{- $request := include "skein.bytes" (list "resources.requests.memory" $values.resources.requests.memory) | int64 }}
{{- if gt $request (include "skein.bytes" (list "resources.limits.memory" $values.resources.limits.memory) | int64) }}
{{- fail (printf "\n\nresources: requests.memory (%s) exceeds limits.memory; set both" (include "skein.word" $values.resources.requests.memory)) }}
{{- end }}
{{- end }}
{{- include "skein.checkAuth" . }}
{{- include "skein.checkAccess" . }}
{{- if and $values.backup.schedule (not $values.backup.claimName) (not $values.backup.url) }}
{{- fail "\n\nbackup: schedule needs claimName, a PersistentVolumeClaim of yours for the backups, or url" }}
{{- end }}
{{- if and $values.backup.follow (not $values.backup.claimName) (not $values.backup.url) }}
{{- fail "\n\nbackup: follow needs claimName, a PersistentVolumeClaim of yours for the backups, or url" }}
{{- end }}
{{- if and $values.restore.toTime $values.restore.backup }}
{{- fail "\n\nrestore: give either toTime or backup, not both" }}
{{- end }}
{{- if and $values.restore.clusterName (not $values.restore.toTime) }}
{{- fail "\n\nrestore.clusterName: needs restore.toTime" }}
{{- end }}
{{- range $name, $place := pick $values "backup" "restore" }}
{{- if and $place.url (or $place.claimName $place.folder) }}
{{- fail (printf "\n\n%s: give either url or a volume, not both" $name) }}
{{- else if ne (empty $place.url) (empty (or $place.secretName $place.serviceAccountName)) }}
{{- fail (printf "\n\n%s: url and secretName, a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, need each other; serviceAccountName, a ServiceAccount with a role, can replace the Secret" $name) }}
{{- else if and (dig "webIdentity" "roleArn" "" $place) (not $place.serviceAccountName) }}
{{- fail (printf "\n\n%s: webIdentity needs serviceAccountName, the ServiceAccount that the role trusts" $name) }}
{{- end }}
{{- end }}
{{- if and $values.backup.schedule (gt (len (include "skein.name" .)) 45) }}
{{- fail "\n\nbackup: the CronJob's name would exceed the 52 characters that Kubernetes allows: choose a shorter release name or fullnameOverride" }}
{{- end }}
{{- if and (or $values.restore.backup $values.restore.folder $values.restore.toTime) (not $values.restore.claimName) (not $values.restore.url) }}
{{- fail "\n\nrestore: needs claimName, the PersistentVolumeClaim that has the backups, or url" }}
{{- end }}
{{- include "skein.checkInstalled" . }}
{{- end }}

{{- define "skein.checkUnsharded" -}}
{{- with .Values }}
{{- if .sharding }}
{{- if .witness.enabled }}{{ fail "\n\nwitness: needs sharding=false; the primaries of a sharded cluster vote for each other" }}{{ end }}
{{- else if ne 1 (int .primaries) }}
{{- fail "\n\nprimaries: with sharding=false there is one primary; remove this value" }}
{{- else if eq 0 (int .replicasPerPrimary) }}
{{- fail "\n\nreplicasPerPrimary: sharding=false needs two replicas to fail over, or one and witness.enabled=true" }}
{{- else if .external.enabled }}
{{- fail "\n\nexternal: with sharding=false, clients need only one address; set service.type to LoadBalancer or NodePort instead" }}
{{- else if and .witness.enabled .zones (or (not .witness.zone) (has .witness.zone .zones) (has "witness" .zones)) }}
{{- fail "\n\nwitness.zone: name a zone that is not in zones, so that the loss of any zone leaves a majority" }}
{{- end }}
{{- end }}
{{- end }}

{{/* Values that would otherwise be ignored, or break the selectors. */}}
{{- define "skein.checkAccess" -}}
{{- if and (or .Values.https.enabled .Values.metrics.podMonitor.https) (not (include "skein.https" .)) }}
{{- fail "\n\nhttps: needs tls.enabled=true; metrics.podMonitor.https also needs https.enabled" }}
{{- end }}
{{- range $name, $service := pick .Values "service" "readService" "proxy" "external" }}
{{- if and $service.loadBalancerSourceRanges (eq (toString $service.type) "NodePort") }}
{{- fail (printf "\n\n%s.loadBalancerSourceRanges: does not restrict a NodePort; set %s.type=LoadBalancer" $name $name) }}
{{- end }}
{{- end }}
{{- if and .Values.networkPolicy.egress.enabled (not .Values.networkPolicy.enabled) }}
{{- fail "\n\nnetworkPolicy.egress: needs networkPolicy.enabled=true" }}
{{- end }}
{{- if and .Values.serviceAccount.annotations (not .Values.serviceAccount.create) }}
{{- fail "\n\nserviceAccount.annotations: needs serviceAccount.create=true" }}
{{- end }}
{{- range $label, $_ := .Values.commonLabels }}
{{- if regexMatch "^(app.kubernetes.io/(name|instance|managed-by)|helm.sh/chart|skein/.*)$" $label }}
{{- fail (printf "\n\ncommonLabels: %s is set by the chart; remove it" $label) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "skein.checkAuth" -}}
{{- $keys := .Values.auth.secretKeys }}
{{- if and (not .Values.auth.existingSecret) (ne (cat $keys.password $keys.previousPassword $keys.clusterSecret) "password previous-password cluster-secret") }}
{{- fail "\n\nauth.secretKeys: names the keys of auth.existingSecret, which is not set" }}
{{- else if and .Values.tls.ca.secretName .Values.tls.ca.configMapName }}
{{- fail "\n\ntls.ca: give either secretName or configMapName, not both" }}
{{- end }}
{{- include "skein.checkSecretKeys" . }}
{{- range $name, $password := pick .Values.auth "password" "previousPassword" }}
{{- if regexMatch "[\r\n]" $password }}
{{- fail (printf "\n\nauth.%s: contains a line break. With --set-file, save the file without a final newline or blank lines" $name) }}
{{- end }}
{{- end }}
{{- if hasKey .Values.config "cluster-shared-state" }}
{{- fail "\n\nconfig: set the value sharedState instead of cluster-shared-state, so that changes of the Secrets reach the cluster" }}
{{- else if and .Values.sharedState (not (include "skein.reloads" .)) }}
{{- fail "\n\nsharedState: needs the container reload; remove reload.enabled=false" }}
{{- else if and .Values.backup.sharedState (not .Values.sharedState) }}
{{- fail "\n\nbackup.sharedState: needs sharedState=true" }}
{{- end }}
{{- if include "skein.reloads" . }}
{{- if or (hasKey .Values.config "user") (hasKey .Values.config "aclfile") }}
{{- fail "\n\nconfig: with the container reload, the chart writes the ACL file. Move the users to auth.usersSecret" }}
{{- end }}
{{- else if .Values.auth.usersSecret }}
{{- fail "\n\nauth.usersSecret: needs the container reload; remove reload.enabled=false" }}
{{- else if include "skein.previousPassword" . }}
{{- fail "\n\nauth.password: nodes with the old and the new password would refuse each other. Set reload.enabled=true, so that they accept both" }}
{{- end }}
{{- end }}

{{- define "skein.checkExternal" -}}
{{- $pods := include "skein.pods" . | int }}
{{- with .Values.external }}
{{- if .enabled }}
{{- if eq $.Values.endpointType "hostname" }}
{{- fail "\n\nexternal: clients outside cannot resolve the names of pods; remove endpointType=hostname" }}
{{- end }}
{{- if and (or .addresses (eq (toString .type) "LoadBalancer")) (lt (len (.addresses | default list)) $pods) }}
{{- fail (printf "\n\nexternal.addresses: give one for each of the %d pods (%s)" $pods (include "skein.podNames" $)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
