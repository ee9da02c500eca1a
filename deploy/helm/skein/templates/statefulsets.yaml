{{- $name := include "skein.name" . }}
{{- $reloads := include "skein.reloads" . }}
{{- $conf := include "skein.conf" . }}
{{- /* Running nodes are told a new size by scale.yaml. */}}
{{- if include "skein.scales" . }}{{ $conf = regexReplaceAll "cluster-(primaries|replicas) [0-9]+\n" $conf "" }}{{ end }}
{{- range $index, $zone := (.Values.zones | default (list "")) }}
{{- $pods := include "skein.podsOfZone" (list $ $index) }}
{{- with $ }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "skein.set" (list . $zone) }}
  labels: {{- include "skein.labels" . | nindent 4 }}
spec:
  replicas: {{ $pods }}
  serviceName: {{ include "skein.nodes" . }}
  podManagementPolicy: Parallel
  {{- if not .Values.persistence.enabled }}
  # What comes in the place of a pod is a new node. It is ready before it has taken the place of the old one, which it does when that
  # has failed.
  minReadySeconds: {{ add 5 (div (mul 2 .Values.nodeTimeout) 1000) }}
  {{- end }}
  updateStrategy:
    type: RollingUpdate
    {{- if and $zone (ne $zone .Values.updateZone) }}
    # Waits for its turn: see updateZone.
    rollingUpdate: {partition: {{ $pods }}}
    {{- end }}
  selector:
    matchLabels:
      {{- include "skein.selector" . | nindent 6 }}
      {{- with $zone }}
      skein/zone: {{ . }}
      {{- end }}
  template:
    metadata:
      labels:
        {{- include "skein.selector" . | nindent 8 }}
        {{- with $zone }}
        skein/zone: {{ . }}
        {{- end }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        # Pods are restarted when their configuration changes, and not when a Secret does.
        checksum/config: {{ sha256sum $conf }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext: {{- include "skein.podSecurity" . | nindent 8 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- range . }}{{ dict "name" . | list | toYaml | nindent 8 }}{{ end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- if or $zone .Values.nodeSelector }}
      nodeSelector:
        {{- with $zone }}
        topology.kubernetes.io/zone: {{ . }}
        {{- end }}
        {{- with .Values.nodeSelector }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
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
      containers:
        - name: skein
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [skein-node]
          args:
            - /etc/skein/config/skein.conf
            - --cluster-announce-ip=$(POD_IP)
            - --cluster-announce-hostname=$(POD_NAME).{{ include "skein.nodes" . }}.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}
            - --cluster-announce-human-nodename=$(POD_NAME)
            {{- with $zone }}
            - --availability-zone={{ . }}
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: bus, containerPort: 16379}
            - {name: http, containerPort: 9121}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          # A node that loads is alive. Six failures: a restart costs more than a machine that is slow for a while.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep: {seconds: {{ .Values.preStopSeconds }}}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "skein.confined" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/skein/config, readOnly: true}
            - {name: secret, mountPath: /etc/skein/secret, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/skein/tls, readOnly: true}
            {{- end }}
        {{- if $reloads }}
        - name: reload
          image: {{ .Values.reload.image }}
          command: [sh, /etc/skein/config/reload.sh]
          env:
            - {name: RELOAD_SECONDS, value: {{ .Values.reload.seconds | quote }}}
          resources: {{- toYaml .Values.reload.resources | nindent 12 }}
          securityContext: {{- include "skein.confined" . | nindent 12 }}
          volumeMounts:
            - {name: known, mountPath: /run/known}
            - {name: config, mountPath: /etc/skein/config, readOnly: true}
            - {name: secret, mountPath: /etc/skein/secret, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/skein/tls, readOnly: true}
            {{- end }}
        {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: secret
          secret: {secretName: {{ include "skein.secret" . }}, defaultMode: 0440}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret: {secretName: {{ include "skein.tlsSecret" . }}, defaultMode: 0440}
        {{- end }}
        {{- if $reloads }}
        - name: known
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: {{ toJson .Values.persistence.accessModes }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
  {{- end }}
{{- end }}
{{- end }}
