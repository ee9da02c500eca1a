{{/* The pods that are not nodes. */}}

{{/*
The metadata and spec of a pod that runs `skein-admin kubernetes`. Takes a dict:
  root     $
  task     names the pod's labels and its container
  args     the action and its own options
  account  optional: a ServiceAccount
  claim    optional: a PersistentVolumeClaim to mount at /backups
  s3       optional: a Secret with the variables and files for object storage
  generates optional: not empty if the pod must start while the Secret is incomplete
  identity optional: values with serviceAccountName, webIdentity and env, as in .Values.backup
*/}}
{{- define "skein.adminPod" -}}
{{ include "skein.pod" (dict "root" .root "role" (eq .task "follower" | ternary "follower" "jobs") "early" (eq .task "scale") "pod" (include "skein.adminPodBase" .)) }}
{{- end }}

{{- define "skein.adminPodBase" -}}
{{- $root := .root -}}
{{- $identity := .identity | default dict -}}
{{- $web := $identity.webIdentity | default dict -}}
{{- $env := deepCopy ($identity.env | default dict) -}}
{{- with $web.roleArn }}
{{- $env = merge $env (dict "AWS_ROLE_ARN" . "AWS_WEB_IDENTITY_TOKEN_FILE" "/etc/skein/identity/token") }}
{{- end -}}
metadata:
  labels: {{- include "skein.taskLabels" (list $root .task) | nindent 4 }}
spec:
  restartPolicy: {{ has .task (list "follower" "controller") | ternary "Always" "Never" }}
  automountServiceAccountToken: {{ not (empty .account) }}
  {{- with .account | default $identity.serviceAccountName }}
  serviceAccountName: {{ toYaml . }}
  {{- end }}
  containers:
    - name: {{ .task }}
      image: {{ include "skein.image" $root | quote }}
      imagePullPolicy: {{ $root.Values.image.pullPolicy }}
      command: [skein-admin, kubernetes]
      args:
        {{- toYaml .args | nindent 8 }}
        - --domain={{ include "skein.nodes" $root }}.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}
        {{- range (include "skein.sets" $root | fromJsonArray) }}
        - --set={{ .name }}={{ .pods }}
        {{- end }}
        {{- if $root.Values.formCluster }}
        - --replicas={{ int $root.Values.replicasPerPrimary }}
        {{- end }}
      {{- with $env }}
      env:
        {{- range $name, $value := . }}
        - {name: {{ quote $name }}, value: {{ quote $value }}}
        {{- end }}
      {{- end }}
      {{- if eq .task "controller" }}
      # The pod's events show what a failing probe prints.
      readinessProbe:
        exec: {command: [sh, -c, 'read -r state </run/skein/state; echo "$state"; [ "${state%%:*}" = Ready ]']}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 1
      {{- end }}
      volumeMounts:
        {{- include "skein.secretMounts" $root | nindent 8 }}
        {{- if eq .task "controller" }}
        - {name: generated, mountPath: /run/skein}
        {{- end }}
        {{- if $web.roleArn }}
        - {name: identity, mountPath: /etc/skein/identity, readOnly: true}
        {{- end }}
        {{- if .claim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
        {{- $scratch := or (eq .task "follower") (and (eq .task "restore") $root.Values.restore.toTime) }}
        {{- if $scratch }}
        - {name: scratch, mountPath: /var/tmp}
        {{- end }}
      {{- with .s3 }}
        - {name: s3, mountPath: /etc/skein/s3, readOnly: true}
      envFrom: [{secretRef: {name: {{ quote . }}}}]
      {{- end }}
  volumes:
    {{- /* Argo CD runs the hook of scale.yaml before the first installation too, when there are no Secrets yet. */}}
    {{- include "skein.secretVolumes" (list $root (or (eq .task "scale") .generates)) | nindent 4 }}
    {{- if eq .task "controller" }}
    - {name: generated, emptyDir: {medium: Memory, sizeLimit: 4Mi}}
    {{- end }}
    {{- with .s3 }}
    - name: s3
      secret: {secretName: {{ quote . }}}
    {{- end }}
    {{- if $web.roleArn }}
    - name: identity
      projected:
        sources: [{serviceAccountToken: {path: token, audience: {{ $web.audience | default "sts.amazonaws.com" | quote }}}}]
    {{- end }}
    {{- with .claim }}
    - name: backups
      persistentVolumeClaim: {claimName: {{ quote . }}}
    {{- end }}
    {{- if $scratch }}
    - {name: scratch, emptyDir: {}}
    {{- end }}
{{- end }}

{{/* The pod of standby.source. Its passwords are variables, so that commands of `kubectl exec` have them too. */}}
{{- define "skein.standbyPod" -}}
{{- $link := .Values.standby -}}
metadata:
  labels: {{- include "skein.taskLabels" (list . "standby") | nindent 4 }}
spec:
  restartPolicy: Always
  automountServiceAccountToken: false
  containers:
    - name: standby
      image: {{ include "skein.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [skein-admin, standby]
      args:
        - {{ quote $link.source }}
        - {{ include "skein.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:6379
        {{- with $link.user }}
        - {{ print "--source-user=" . | quote }}
        {{- end }}
        {{- if dig "tls" true $link }}
        - --source-tls
        - --source-cacert=/etc/skein/source/ca.crt
        {{- with $link.serverName }}
        - {{ print "--source-sni=" . | quote }}
        {{- end }}
        {{- if $link.clientCertificate }}
        - --source-cert=/etc/skein/source/tls.crt
        - --source-key=/etc/skein/source/tls.key
        {{- end }}
        {{- end }}
        {{- if .Values.tls.enabled }}
        - --tls
        {{- /* Every certificate of a release covers the names of its pods, but not always that of the Service. */}}
        - --sni=node.{{ include "skein.nodes" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
        - --cacert=/etc/skein/tls/ca.crt
        - --cert=/etc/skein/tls/tls.crt
        - --key=/etc/skein/tls/tls.key
        {{- end }}
      env:
        - {name: SKEIN_SOURCE_AUTH, valueFrom: {secretKeyRef: {name: {{ quote $link.secretName }}, key: password}}}
        - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: {{ include "skein.secret" . | quote }}, key: {{ quote .Values.auth.secretKeys.password }}}}}
      volumeMounts:
        {{- include "skein.secretMounts" . | nindent 8 }}
        - {name: source, mountPath: /etc/skein/source, readOnly: true}
        - {name: scratch, mountPath: /var/tmp}
  volumes:
    {{- include "skein.secretVolumes" (list . false) | nindent 4 }}
    - {name: source, secret: {secretName: {{ quote $link.secretName }}}}
    - {name: scratch, emptyDir: {}}
{{- end }}

{{/* The interactive client of NOTES.txt. Its password comes from the Secret, since what is typed ends up in the pod's log. */}}
{{- define "skein.clientPod" -}}
apiVersion: v1
metadata:
  labels: {{- include "skein.taskLabels" (list . "test") | nindent 4 }}
spec:
  restartPolicy: Never
  containers:
    - name: client
      image: {{ include "skein.inRegistry" (list (.Values.global).imageRegistry .Values.reload.image) | quote }}
      command: [valkey-cli, -c, -h, {{ include "skein.name" . }}
        {{- if .Values.tls.enabled }}, --tls, --cacert, /tls/ca.crt, --cert, /tls/tls.crt, --key, /tls/tls.key{{ end }}]
      stdin: true
      stdinOnce: true
      tty: true
      env:
        - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: {{ include "skein.secret" . | quote }}, key: {{ quote .Values.auth.secretKeys.password }}}}}
  {{- if .Values.tls.enabled }}
      volumeMounts: [{name: tls, mountPath: /tls, readOnly: true}]
  volumes: [{{ include "skein.secretVolumes" (list . false) | fromYamlArray | last | toJson }}]
  {{- end }}
{{- end }}
