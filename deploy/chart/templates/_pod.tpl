{{/* What the pods of the nodes and of the hook have in common. */}}

{{- define "raftkafka.pod" -}}
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- define "raftkafka.container" -}}
{{- with .Values.image -}}
image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ include "raftkafka.settingValue" (list (.tag | default $.Chart.AppVersion)) }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{- define "raftkafka.mounts" -}}
- {name: chart, mountPath: /etc/raftkafka/chart, readOnly: true}
- {name: cluster-secret, mountPath: /etc/raftkafka/cluster, readOnly: true}
- {name: scratch, mountPath: /run/raftkafka}
{{- if .Values.tls.existingSecret }}
- {name: tls, mountPath: /etc/raftkafka/tls, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Takes the root, and whether the pod may start without the ConfigMap and the Secrets. */}}
{{- define "raftkafka.volumes" -}}
{{- $optional := last . -}}
{{- with first . -}}
- name: chart
  configMap:
    name: {{ include "raftkafka.name" . }}
    optional: {{ $optional }}
- name: cluster-secret
  secret:
    secretName: {{ .Values.clusterSecret.existingSecret | default (print (include "raftkafka.name" .) "-cluster") | quote }}
    items:
      - {key: {{ .Values.clusterSecret.key | quote }}, path: secret}
    defaultMode: 288 # 0440
    optional: {{ $optional }}
- name: scratch
  emptyDir: {medium: Memory, sizeLimit: 8Mi}
{{- with .Values.tls.existingSecret }}
- name: tls
  secret:
    secretName: {{ quote . }}
    items:
      - {key: tls.crt, path: tls.crt}
      - {key: tls.key, path: tls.key}
      - {key: ca.crt, path: ca.crt}
    defaultMode: 288
    optional: {{ $optional }}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "raftkafka.affinity" -}}
{{- $nodes := dict "matchLabels" (include "raftkafka.selector" . | fromYaml) -}}
{{- $machine := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $nodes -}}
{{- $rules := dict -}}
{{- $preferred := list -}}
{{- if eq .Values.antiAffinity "required" -}}
  {{- $_ := set $rules "requiredDuringSchedulingIgnoredDuringExecution" (list $machine) -}}
{{- else if eq .Values.antiAffinity "preferred" -}}
  {{- $preferred = append $preferred (dict "weight" 100 "podAffinityTerm" $machine) -}}
{{- end -}}
{{- if .Values.racks.enabled -}}
  {{- /* An even spread of all pods could still put most voters into one rack. */ -}}
  {{- $votes := dict "key" "apps.kubernetes.io/pod-index" "operator" "In" "values" (until (int .Values.voters) | toStrings) -}}
  {{- $voters := merge (dict "matchExpressions" (list $votes)) $nodes -}}
  {{- $preferred = append $preferred (dict "weight" 100 "podAffinityTerm" (dict "topologyKey" .Values.racks.label "labelSelector" $voters)) -}}
{{- end -}}
{{- with $preferred }}{{ $_ := set $rules "preferredDuringSchedulingIgnoredDuringExecution" . }}{{ end -}}
{{- .Values.affinity | default (ternary dict (dict "podAntiAffinity" $rules) (empty $rules)) | toYaml -}}
{{- end }}
