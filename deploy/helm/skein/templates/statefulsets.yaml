{{- include "skein.normalize" . }}
{{- $guarded := and .Release.IsUpgrade .Values.rollout.guarded }}
{{- range $set := (include "skein.sets" . | fromJsonArray) }}
{{- $pods := $set.pods }}
{{- with $ }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "skein.metadata" (dict "root" $ "name" $set.name) | nindent 2 }}
spec:
  replicas: {{ $pods }}
  serviceName: {{ include "skein.nodes" . }}
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    {{- if or $guarded (and $set.group (ne $set.group .Values.updateZone)) }}
    # No pod restarts until the Job of rollout.yaml lowers this, or updateZone names the zone.
    rollingUpdate: {partition: {{ $pods }}}
    {{- else if .Release.IsUpgrade }}
    # Replaces a partition that the Job of an earlier upgrade has left.
    rollingUpdate: {partition: 0}
    {{- end }}
  selector:
    matchLabels: {{- include "skein.setSelector" (list . $set) | nindent 6 }}
  {{- $pod := include "skein.nodePod" (list . $set) }}
  template: {{- include "skein.pod" (dict "root" . "role" ($set.witness | ternary "witness" "node") "pod" $pod) | nindent 4 }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: {{ toJson .Values.persistence.accessModes }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ include "skein.word" ($set.witness | ternary .Values.witness .Values.persistence).size }}}}
  {{- end }}
{{- end }}
{{- end }}
