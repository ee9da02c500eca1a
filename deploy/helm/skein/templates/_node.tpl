{{/* Of (list $ set), an element of skein.sets: the pod of a node, for skein.pod. */}}
{{- define "skein.nodePod" -}}
{{- $set := index . 1 }}
{{- with index . 0 }}
{{- $zone := $set.zone }}
{{- $routes := not (or .Values.sharding $set.witness) }}
{{- $drains := and (include "skein.drains" .) (not $set.witness) }}
{{- $name := include "skein.name" . }}
{{- $reloads := include "skein.reloads" . }}
{{- $conf := include "skein.conf" . }}
{{- /* Running nodes are told a new size by the controller or by scale.yaml. */}}
{{- if include "skein.scales" . }}{{ $conf = regexReplaceAll "cluster-(primaries|replicas) [0-9]+\n" $conf "" }}{{ end }}
{{- if .Values.external.enabled }}{{ $conf = cat $conf (pick .Values.external "type" "firstNodePort" "addresses" | toJson) }}{{ end }}
metadata:
  labels: {{- include "skein.setSelector" $ | nindent 4 }}
  annotations:
    # Pods are restarted when their configuration changes, and not when a Secret does.
    checksum/config: {{ sha256sum $conf }}
    # With label tracking, Argo CD regards a pod as its own while the StatefulSet is being replaced.
    argocd.argoproj.io/sync-options: Prune=false
spec:
  {{- if and $routes (not (include "skein.account" .)) }}
  serviceAccountName: {{ $name }}-route
  {{- end }}
  terminationGracePeriodSeconds: {{ add .Values.terminationGracePeriodSeconds (empty $drains | ternary 0 .Values.drainSeconds) }}
  {{- with $zone }}
  nodeSelector: {topology.kubernetes.io/zone: {{ quote . }}}
  {{- end }}
  {{- if ne .Values.antiAffinity "none" }}
  affinity:
    podAntiAffinity:
      {{- if eq .Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {{ include "skein.selector" . | fromYaml | toJson }}}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {{ include "skein.selector" . | fromYaml | toJson }}}
      {{- end }}
  {{- end }}
  {{- if or $reloads $routes }}
  initContainers:
  {{- end }}
  {{- if $routes }}
    - name: route
      restartPolicy: Always
      args: [route, --service={{ $name }}, --pod=$(POD_NAME)]
      env: [{name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
      {{- include "skein.sideContainer" . | nindent 6 }}
      volumeMounts: [{name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}]
  {{- end }}
  {{- if $reloads }}
    - name: secrets
      args: [secrets]
      {{- include "skein.reloadContainer" . | nindent 6 }}
  {{- end }}
  containers:
    - name: skein
      image: {{ include "skein.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [skein-node]
      args:
        - /etc/skein/node/skein.conf
        - --cluster-announce-ip=$(POD_IP)
        - --cluster-announce-hostname=$(POD_NAME).{{ include "skein.nodes" . }}.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}
        - --cluster-announce-human-nodename=$(POD_NAME)
        - --cluster-announce-machine=$(NODE_NAME)
        {{- if include "skein.proxy" . }}
        - --proxy-port=6380
        {{- end }}
        {{- if include "skein.https" . }}
        - --https-port=9122
        {{- end }}
        {{- if eq (toString .Values.https.plainLogins) "false" }}
        - --http-plain-logins=no
        {{- else if and .Values.https.plainLogins .Values.tls.enabled }}
        - --http-plain-logins=yes
        {{- end }}
        {{- with include "skein.quorumTimeout" . | int }}
        - --cluster-quorum-timeout={{ . }}
        {{- end }}
        {{- with $zone }}
        - --availability-zone={{ . }}
        {{- end }}
        {{- if $set.witness }}
        - --cluster-witness=yes
        {{- end }}
        {{- /* The rest is not in skein.conf, which pods of the previous release read when they restart. */}}
        {{- if not .Values.writeCommit }}
        {{- /* Naming the default makes the node wait for its replicas even while other pods have another mode. */}}
        - --write-commit=in-sync
        {{- end }}
        {{- if and (not .Values.persistence.enabled) .Values.formCluster (not (hasKey .Values.config "cluster-replace-lost-shards")) }}
        - --cluster-replace-lost-shards=yes
        {{- end }}
        {{- if and .Values.metrics.alerts.enabled .Values.backup.schedule (not (hasKey .Values.config "backup-max-age")) }}
        - --backup-max-age={{ .Values.backup.maxAgeHours | default 26 | mul 3600 }}
        {{- end }}
        {{- if and .Values.backup.follow (not (hasKey .Values.config "archive-max-lag")) }}
        - --archive-max-lag={{ .Values.backup.maxLagSeconds | default 60 | int }}
        {{- end }}
        {{- with include "skein.sharedState" . }}
        - --cluster-shared-state={{ . }}
        {{- end }}
        {{- if $reloads }}
        - --cluster-local-state=user/skein-reload
        - --aclfile=/run/skein/users.acl
        - --include=/run/skein/auth.conf
        {{- if and .Values.tls.enabled (not (hasKey .Values.config "tls-auto-reload-interval")) }}
        - --tls-auto-reload-interval={{ int .Values.reload.seconds }}
        {{- end }}
        {{- end }}
        {{- if .Values.external.enabled }}
        {{- if not .Values.external.addresses }}
        - --cluster-announce-client-ipv4=$(HOST_IP)
        {{- end }}
        # A pattern, so that the node still starts after an upgrade has removed the file.
        - --include=/etc/skein/node/$(POD_NAME).con[f]
        {{- end }}
      env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        {{- if .Values.external.enabled }}
        - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        {{- end }}
      ports:
        - {name: redis, containerPort: 6379}
        - {name: bus, containerPort: 16379}
        - {name: http, containerPort: 9121}
        {{- if include "skein.https" . }}
        - {name: https, containerPort: 9122}
        {{- end }}
        {{- if not .Values.sharding }}
        - {name: sentinel, containerPort: 26379}
        {{- end }}
        {{- if include "skein.proxy" . }}
        - {name: proxy, containerPort: 6380}
        {{- end }}
      startupProbe:
        httpGet: {path: /livez, port: http}
        periodSeconds: 1
        timeoutSeconds: 5
        failureThreshold: 60
        terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      # A node that loads is alive. Six failures: a restart costs more than a machine that is slow for a while.
      livenessProbe:
        httpGet: {path: /livez, port: http}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
        terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      readinessProbe:
        httpGet: {path: /readyz, port: http}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 2
      lifecycle:
        preStop:
          {{- if $drains }}
          exec:
            command: [skein-admin, kubernetes, pre-stop, --account=/etc/skein/account, --grace={{ int .Values.preStopSeconds }},
              --domain={{ include "skein.nodes" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }},
              --first-set={{ (include "skein.sets" . | fromJsonArray | first).name }}]
          {{- else }}
          sleep: {seconds: {{ .Values.preStopSeconds }}}
          {{- end }}
      resources: {{- toYaml ($set.witness | ternary .Values.witness .Values).resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: config, mountPath: /etc/skein/node, readOnly: true}
        {{- include "skein.secretMounts" . | nindent 8 }}
        {{- if $drains }}
        - {name: account, mountPath: /etc/skein/account, readOnly: true}
        {{- end }}
    {{- if $reloads }}
        - {name: generated, mountPath: /run/skein, readOnly: true}
    - name: reload
      args: [reload, --interval={{ int .Values.reload.seconds }}]
      {{- include "skein.reloadContainer" . | nindent 6 }}
    {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    {{- include "skein.secretVolumes" (list . false) | nindent 4 }}
    {{- if or $routes $drains }}
    # For the container `route` and the preStop hook.
    - name: account
      projected:
        sources:
          - serviceAccountToken: {path: token}
          - configMap: {name: kube-root-ca.crt}
          - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
    {{- end }}
    {{- with .Values.auth.usersSecret }}
    - name: users
      secret: {secretName: {{ quote . }}, items: [{key: users.acl, path: users.acl}]}
    {{- end }}
    {{- if $reloads }}
    - name: generated
      emptyDir: {medium: Memory, sizeLimit: 4Mi}
    {{- end }}
    {{- if not .Values.persistence.enabled }}
    - name: data
      emptyDir: {}
    {{- end }}
{{- end }}
{{- end }}

{{/* Of (list $ set): the template of its StatefulSet. */}}
{{- define "skein.nodeTemplate" -}}
{{ include "skein.pod" (dict "root" (index . 0) "role" ((index . 1).witness | ternary "witness" "node") "pod" (include "skein.nodePod" .)) }}
{{- end }}

{{/* Of everything that the controller acts on. It leaves StatefulSets with another checksum to its successor. */}}
{{- define "skein.checksum" -}}
{{- $parts := list (pick .Values "primaries" "replicasPerPrimary" "updateZone" "rollout") }}
{{- range include "skein.sets" . | fromJsonArray }}{{ $parts = append $parts (include "skein.nodeTemplate" (list $ .)) }}{{ end }}
{{- toJson $parts | sha256sum | trunc 16 }}
{{- end }}

{{/* What the containers beside a node have in common. */}}
{{- define "skein.sideContainer" -}}
image: {{ include "skein.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [skein-admin, kubernetes]
resources: {{- toYaml .Values.reload.resources | nindent 2 }}
{{- end }}

{{/* The containers `secrets` and `reload`. */}}
{{- define "skein.reloadContainer" -}}
{{ include "skein.sideContainer" . }}
volumeMounts:
  - {name: generated, mountPath: /run/skein}
  {{- include "skein.secretMounts" . | nindent 2 }}
  {{- if .Values.auth.usersSecret }}
  - {name: users, mountPath: /etc/skein/users, readOnly: true}
  {{- end }}
{{- end }}
