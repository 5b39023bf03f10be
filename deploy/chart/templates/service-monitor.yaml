{{- if .Values.metrics.serviceMonitor.enabled }}
{{- $name := include "raftkafka.name" . }}
{{- if .Values.users.superUsers }}
# A ServiceMonitor takes even the user's name from a Secret.
apiVersion: v1
kind: Secret
metadata:
  {{- include "raftkafka.metadata" (list . "-metrics") | nindent 2 }}
data:
  user: {{ required "metrics.user must name a user of users.existingSecret: with ACLs, Prometheus has to log in" .Values.metrics.user | b64enc | quote }}
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge dict .Values.metrics.serviceMonitor.labels (include "raftkafka.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "raftkafka.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: pods
  endpoints:
    - port: http
      path: /metrics
      scheme: {{ include "raftkafka.httpScheme" . | lower }}
      interval: {{ .Values.metrics.serviceMonitor.interval }}
      {{- with .Values.tls.existingSecret }}
      tlsConfig:
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
        # All pods have the same certificate.
        serverName: {{ $name }}-0.{{ include "raftkafka.domain" $ }}
      {{- end }}
      {{- if .Values.users.superUsers }}
      basicAuth:
        username: {name: {{ $name }}-metrics, key: user}
        password: {name: {{ .Values.users.existingSecret | quote }}, key: {{ .Values.metrics.user | quote }}}
      {{- end }}
      # The rules and dashboards depend on these labels. A pod keeps its name when its address changes.
      relabelings:
        - {action: replace, targetLabel: job, replacement: raftkafka}
        - {action: replace, targetLabel: cluster, replacement: {{ include "raftkafka.cluster" . | quote }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
