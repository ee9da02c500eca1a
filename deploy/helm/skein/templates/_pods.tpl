{{/* What the containers beside a node have in common. */}}
{{- define "skein.sideContainer" -}}
image: {{ include "skein.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [skein-admin, kubernetes]
resources: {{- toYaml .Values.reload.resources | nindent 2 }}
securityContext: {{- include "skein.confined" . | nindent 2 }}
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

{{/* Of (list $ task): the labels of a pod that is not a node. The NetworkPolicy admits them. */}}
{{- define "skein.taskLabels" -}}
app.kubernetes.io/name: skein-{{ index . 1 }}
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
{{- end }}

{{/* The spec of such a pod, without its containers, volumes and service account. */}}
{{- define "skein.taskSpec" -}}
restartPolicy: Never
enableServiceLinks: false
securityContext: {{- include "skein.podSecurity" . | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- range . }}{{ dict "name" . | list | toYaml | nindent 2 }}{{ end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/*
The metadata and spec of a pod that runs `skein-admin kubernetes`. Takes a dict:
  root     $
  task     names the pod's labels and its container
  args     the action and its own options
  account  optional: a ServiceAccount
  claim    optional: a PersistentVolumeClaim to mount at /backups
  s3       optional: a Secret with the variables and files for object storage
  identity optional: values with serviceAccountName, webIdentity and env, as in .Values.backup
*/}}
{{- define "skein.adminPod" -}}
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
  {{- include "skein.taskSpec" $root | nindent 2 }}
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
      resources: {{- toYaml $root.Values.jobs.resources | nindent 8 }}
      securityContext: {{- include "skein.confined" $root | nindent 8 }}
      volumeMounts:
        {{- include "skein.secretMounts" $root | nindent 8 }}
        {{- if $web.roleArn }}
        - {name: identity, mountPath: /etc/skein/identity, readOnly: true}
        {{- end }}
        {{- if .claim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
        {{- $scratch := and (eq .task "restore") $root.Values.restore.toTime }}
        {{- if $scratch }}
        - {name: scratch, mountPath: /var/tmp}
        {{- end }}
      {{- with .s3 }}
        - {name: s3, mountPath: /etc/skein/s3, readOnly: true}
      envFrom: [{secretRef: {name: {{ quote . }}}}]
      {{- end }}
  volumes:
    {{- /* Argo CD runs the hook of scale.yaml before the first installation too, when there are no Secrets yet. */}}
    {{- include "skein.secretVolumes" (list $root (eq .task "scale")) | nindent 4 }}
    {{- with .s3 }}
    - name: s3
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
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

{{/* Of (list $ task events): the metadata of a Job that Helm runs as a hook. */}}
{{- define "skein.hookMetadata" -}}
name: {{ include "skein.name" (index . 0) }}-{{ index . 1 }}
labels: {{- include "skein.labels" (index . 0) | nindent 2 }}
annotations:
  helm.sh/hook: {{ index . 2 }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  helm.sh/hook-output-log-policy: hook-failed
{{- end }}

{{/* The interactive client of NOTES.txt. Its password comes from the Secret, since what is typed ends up in the pod's log. */}}
{{- define "skein.clientPod" -}}
apiVersion: v1
metadata:
  labels: {{- include "skein.taskLabels" (list . "test") | nindent 4 }}
spec:
  {{- include "skein.taskSpec" . | nindent 2 }}
  automountServiceAccountToken: false
  containers:
    - name: client
      image: {{ .Values.reload.image | quote }}
      command: [valkey-cli, -c, -h, {{ include "skein.name" . }}
        {{- if .Values.tls.enabled }}, --tls, --cacert, /tls/ca.crt, --cert, /tls/tls.crt, --key, /tls/tls.key{{ end }}]
      stdin: true
      stdinOnce: true
      tty: true
      env:
        - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: {{ include "skein.secret" . | quote }}, key: password}}}
      resources: {{- toYaml .Values.jobs.resources | nindent 8 }}
      securityContext: {{- include "skein.confined" . | nindent 8 }}
  {{- if .Values.tls.enabled }}
      volumeMounts: [{name: tls, mountPath: /tls, readOnly: true}]
  volumes: [{name: tls, secret: {secretName: {{ include "skein.tlsSecret" . | quote }}}}]
  {{- end }}
{{- end }}
