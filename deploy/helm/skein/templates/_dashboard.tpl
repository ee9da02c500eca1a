{{/*
Of (list $ namespace release): the label matchers for this cluster's series. The name separates two aliases of the chart in
one release. It may be missing if something other than the PodMonitor scrapes the pods.
*/}}
{{- define "skein.series" -}}
{{- $name := get (include "skein.selector" (index . 0) | fromYaml) "app.kubernetes.io/name" }}
{{- printf "namespace=%q,app_kubernetes_io_instance=%q,app_kubernetes_io_name=~\"%s|\"" (index . 1) (index . 2) $name }}
{{- end }}

{{/* Grafana's JSON out of files/dashboard.yaml. Numbers stand above; the rest has two panels a row. */}}
{{- define "skein.dashboard" -}}
{{- $source := dict "type" "prometheus" "uid" "${source}" }}
{{- $series := include "skein.series" (list . "$namespace" "$release") }}
{{- $panels := list }}
{{- $graphs := 0 }}
{{- range $index, $panel := .Files.Get "files/dashboard.yaml" | fromYamlArray }}
{{- $targets := list }}
{{- range $number, $query := $panel.queries }}
{{- $targets = append $targets (dict "refId" (printf "Q%d" $number) "datasource" $source "expr" (index $query 0 | replace "SERIES" $series) "legendFormat" (index $query 1)) }}
{{- end }}
{{- $place := dict "w" 6 "h" 4 "x" (mul 6 $index) "y" 0 }}
{{- $defaults := dict "unit" $panel.unit }}
{{- if eq (default "" $panel.type) "stat" }}
{{- /* With a range query, the panel would show the last value in the dashboard's time range, however old. */}}
{{- range $targets }}{{ $_ := merge . (dict "instant" true) }}{{ $_ = set . "range" false }}{{ end }}
{{- $steps := list (dict "value" nil "color" "red") }}
{{- range $panel.colors }}{{ $steps = append $steps (dict "value" (first .) "color" (last .)) }}{{ end }}
{{- $_ := set $defaults "thresholds" (dict "mode" "absolute" "steps" $steps) }}
{{- else }}
{{- $place = dict "w" 12 "h" 8 "x" (mul 12 (mod $graphs 2)) "y" (add 4 (mul 8 (div $graphs 2))) }}
{{- $graphs = add $graphs 1 }}
{{- end }}
{{- $panels = append $panels (dict "id" (add $index 1) "title" $panel.title "type" (default "timeseries" $panel.type) "datasource" $source "gridPos" $place "targets" $targets "fieldConfig" (dict "defaults" $defaults "overrides" list)) }}
{{- end }}
{{- /* Grafana replaces the value of a query variable once its series are gone, and would then show another cluster. */}}
{{- $variables := list
      (dict "name" "source" "type" "datasource" "query" "prometheus" "hide" 0)
      (dict "name" "namespace" "type" "textbox" "query" .Release.Namespace "current" (dict "text" .Release.Namespace "value" .Release.Namespace))
      (dict "name" "release" "type" "textbox" "query" .Release.Name "current" (dict "text" .Release.Name "value" .Release.Name)) }}
{{- $id := printf "%s/%s" .Release.Namespace .Release.Name }}
{{- if ne .Chart.Name "skein" }}{{ $id = printf "%s/%s" $id .Chart.Name }}{{ end }}
{{- dict "title" (printf "Skein: %s" (include "skein.name" .)) "uid" ($id | sha256sum | trunc 16) "tags" (list "skein") "schemaVersion" 39 "refresh" "30s" "time" (dict "from" "now-1h" "to" "now") "templating" (dict "list" $variables) "panels" $panels | toPrettyJson }}
{{- end }}
