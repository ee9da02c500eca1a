{{- if include "skein.scales" . }}
{{- $sets := list }}
{{- $changes := false }}
{{- range $index, $zone := (.Values.zones | default (list "")) }}
{{- $set := include "skein.set" (list $ $zone) }}
{{- $pods := include "skein.podsOfZone" (list $ $index) | int }}
{{- $sets = append $sets (printf "%s=%d" $set $pods) }}
{{- $running := lookup "apps/v1" "StatefulSet" $.Release.Namespace $set }}
{{- $changes = or $changes (ne (dig "spec" "replicas" -1 $running | int) $pods) }}
{{- end }}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (include "skein.name" .) }}
{{- $changes = or $changes (ne (dig "metadata" "annotations" "skein/primaries" "" $live) (toString .Values.primaries)) }}
# Drains the pods that a new size takes away, before they are deleted. An upgrade that is seen to keep the size skips it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "skein.name" . }}-scale
  labels: {{- include "skein.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ if $changes }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 86400
  template:
    metadata:
      labels: {{- include "skein.selector" . | nindent 8 | replace "name: skein" "name: skein-scale" }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- include "skein.podSecurity" . | nindent 8 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- range . }}{{ dict "name" . | list | toYaml | nindent 8 }}{{ end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: scale
          image: {{ .Values.reload.image }}
          command: [sh, -c]
          # Not from the ConfigMap, which is still that of the revision before.
          args:
            - |
              {{- .Files.Get "files/scale.sh" | nindent 14 }}
          env:
            - {name: SERVICE, value: {{ include "skein.nodes" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}}
            - {name: SETS, value: {{ join " " $sets | quote }}}
            - {name: PRIMARIES, value: {{ int .Values.primaries | quote }}}
            - {name: REPLICAS, value: {{ int .Values.replicasPerPrimary | quote }}}
            # The readiness probe takes up to 5 s to notice.
            - {name: GRACE_SECONDS, value: {{ add 5 .Values.preStopSeconds | quote }}}
            # Optional: Argo CD runs this before the first installation, too.
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: {{ include "skein.secret" . }}, key: password, optional: true}}
            - name: PLANNER
              value: |
                {{- .Files.Get "files/scale.awk" | nindent 16 }}
          resources: {{- toYaml .Values.reload.resources | nindent 12 }}
          securityContext: {{- include "skein.confined" . | nindent 12 }}
          {{- if .Values.tls.enabled }}
          volumeMounts:
            - {name: tls, mountPath: /etc/skein/tls, readOnly: true}
          {{- end }}
      {{- if .Values.tls.enabled }}
      volumes:
        - name: tls
          secret: {secretName: {{ include "skein.tlsSecret" . }}, defaultMode: 0440, optional: true}
      {{- end }}
{{- end }}
