{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "raftkafka.name" .) -}}
{{- $size := dig "data" "size.json" "{}" $installed | fromJson -}}
{{- $wasAlone := or (eq (int .Values.replicas) 1) (dig "was_alone" false $size) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "raftkafka.metadata" (list . "") | nindent 2 }}
data:
  server.properties: |
    {{- include "raftkafka.settings" . | trim | nindent 4 }}
  release.json: |
    {{- include "raftkafka.release" . | nindent 4 }}
  size.json: |
    {{- dict "replicas" (int .Values.replicas) "was_alone" $wasAlone | toJson | nindent 4 }}
