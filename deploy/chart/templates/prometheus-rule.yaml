{{- if .Values.metrics.prometheusRule.enabled }}
{{- /* Each selector is limited to this cluster. Otherwise two releases would record and alert twice. */}}
{{- $own := printf "cluster=%q" (include "raftkafka.cluster" .) }}
{{- $groups := list }}
{{- range $file := list "rules/recording.yml" "rules/alerts.yml" }}
  {{- $groups = concat $groups ($.Files.Get $file | fromYaml).groups }}
{{- end }}
{{- range $group := $groups }}
  {{- range $rule := $group.rules }}
    {{- $expr := regexReplaceAll `\b(up|raftkafka[_:][\w:]+)\{` $rule.expr (printf "${1}{%s, " $own) }}
    {{- $_ := set $rule "expr" (regexReplaceAll `(^|[\s(])(raftkafka[_:][\w:]+)([^\w:{]|$)` $expr (printf "${1}${2}{%s}${3}" $own)) }}
    {{- with $rule.annotations }}
      {{- $_ := set . "runbook_url" (print $.Values.metrics.prometheusRule.runbookPrefix .runbook_url) }}
    {{- end }}
  {{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "raftkafka.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge dict .Values.metrics.prometheusRule.labels (include "raftkafka.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
