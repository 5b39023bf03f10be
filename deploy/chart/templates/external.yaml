{{- if .Values.external.enabled }}
{{- $external := .Values.external }}
{{- range $number, $id := prepend (until (int .Values.replicas) | toStrings) "bootstrap" }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "raftkafka.metadata" (list $ (print "-ext-" $id)) | nindent 2 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ replace "{id}" $id $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  {{- if and (eq $external.type "LoadBalancer") $external.sourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml $external.sourceRanges | nindent 4 }}
  {{- end }}
  {{- if ne $id "bootstrap" }}
  # A node can lead partitions while it is not ready.
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    {{- include "raftkafka.selector" $ | nindent 4 }}
    {{- if ne $id "bootstrap" }}
    statefulset.kubernetes.io/pod-name: {{ include "raftkafka.name" $ }}-{{ $id }}
    {{- end }}
  ports:
    - name: kafka
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.nodePort $number }}
      {{- end }}
{{- end }}
{{- end }}
