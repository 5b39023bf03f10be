{{- $name := include "raftkafka.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "raftkafka.metadata" (list . "") | nindent 2 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
# A stopping pod reads its StatefulSet to tell a scale-down from a restart. A new pod reads that and the claim of
# pod 0 to tell an installation from a growing cluster. In a rollout, pods read each other and replace those that are down.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "raftkafka.metadata" (list . "") | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: [data-{{ $name }}-0], verbs: [get]}
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, delete]
    # A role cannot select by label. The spare names are for `kubectl scale`.
    resourceNames:
      {{- range until (add .Values.replicas 32 | int) }}
      - {{ $name }}-{{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "raftkafka.metadata" (list . "") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- if and .Values.racks.enabled .Values.racks.readNodes }}
{{- $global := printf "%s:%s:racks" .Release.Namespace $name }}
---
# A starting pod reads its rack from the labels of its Kubernetes node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $global }}
  labels:
    {{- include "raftkafka.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $global }}
  labels:
    {{- include "raftkafka.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $global }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
