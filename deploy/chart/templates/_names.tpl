{{/* 45 characters leave room for the longest suffix within a label of 63. */}}
{{- define "raftkafka.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{- define "raftkafka.domain" -}}
{{ include "raftkafka.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "raftkafka.cluster" -}}
{{ .Values.metrics.cluster | default (printf "%s/%s" .Release.Namespace (include "raftkafka.name" .)) }}
{{- end }}

{{- define "raftkafka.protocol" -}}
{{ if .Values.users.existingSecret }}SASL_{{ end }}{{ if .Values.tls.existingSecret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "raftkafka.httpScheme" -}}
{{ if .Values.tls.existingSecret }}HTTPS{{ else }}HTTP{{ end }}
{{- end }}

{{/* The Service's port for the schema registry, or nothing. With --reuse-values, an upgrade may lack these values. */}}
{{- define "raftkafka.registryPort" -}}
{{ with .Values.schemaRegistry }}{{ if .enabled }}{{ .port | default 8081 | int }}{{ end }}{{ end }}
{{- end }}

{{- define "raftkafka.releaseLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes, and not the pod of the hook. */}}
{{- define "raftkafka.selector" -}}
{{ include "raftkafka.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "raftkafka.labels" -}}
{{ include "raftkafka.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 }}
{{- end }}

{{/* The metadata of an object. Takes the root and a suffix for the name. */}}
{{- define "raftkafka.metadata" -}}
{{- $root := first . -}}
name: {{ include "raftkafka.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "raftkafka.labels" $root | nindent 2 }}
{{- end }}
