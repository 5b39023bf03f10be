{{- if not .Values.clusterSecret.existingSecret }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace (print (include "raftkafka.name" .) "-cluster") -}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "raftkafka.metadata" (list . "-cluster") | nindent 2 }}
# `helm template` cannot look up the installed secret and draws a new one. Applying that would split the cluster.
immutable: true
data:
  {{ .Values.clusterSecret.key | quote }}: {{ dig "data" .Values.clusterSecret.key (randAlphaNum 48 | b64enc) $installed | quote }}
{{- end }}
