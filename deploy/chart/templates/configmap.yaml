apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "raftkafka.metadata" (list . "") | nindent 2 }}
data:
  server.properties: |
    {{- include "raftkafka.settings" . | trim | nindent 4 }}
  release.json: |
    {{- include "raftkafka.release" . | nindent 4 }}
  {{- /* Without this key, the hook of release 0.6.0 refuses a rollback while a node is missing. */}}
  guards-rollouts: "true"
  size.json: |
    {{- dict "replicas" (int .Values.replicas) | toJson | nindent 4 }}
