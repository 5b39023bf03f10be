{{- define "raftkafka.hookAccount" -}}
{{ include "raftkafka.metadata" (list . "-shrink") }}
annotations:
  helm.sh/hook: pre-upgrade,pre-rollback
  helm.sh/hook-weight: "-1"
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- $name := include "raftkafka.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "raftkafka.hookAccount" . | nindent 2 }}
---
# The hook returns the field `replicas` to Helm after `kubectl scale`, and tries the new StatefulSet in a dry run.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "raftkafka.hookAccount" . | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "raftkafka.hookAccount" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-shrink}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-shrink, namespace: {{ .Release.Namespace | quote }}}
---
# Runs before the other manifests change, so it reads the ConfigMap of the running cluster.
# A Job is immutable, so its name follows the values. Otherwise `kubectl apply` would fail on the previous one.
{{- $suffix := print "-shrink-" (print .Chart.Version (toJson .Values) | sha256sum | trunc 8) }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "raftkafka.metadata" (list . $suffix) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- $labels := set (include "raftkafka.releaseLabels" . | fromYaml) "app.kubernetes.io/component" "shrink" }}
        {{- merge $labels .Values.podLabels | toYaml | nindent 8 }}
    spec:
      {{- include "raftkafka.pod" . | nindent 6 }}
      restartPolicy: Never
      serviceAccountName: {{ $name }}-shrink
      containers:
        - name: shrink
          {{- include "raftkafka.container" . | nindent 10 }}
          command: [rk, pod, shrink, /etc/raftkafka/chart, --replicas, "{{ .Values.replicas }}"]
          env:
            # Encoded, because Kubernetes would expand $(NAME) in it.
            - name: STATEFUL_SET
              value: {{ include (print .Template.BasePath "/statefulset.yaml") . | fromYaml | toJson | b64enc | quote }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: "1", memory: 256Mi}
          volumeMounts:
            {{- include "raftkafka.mounts" . | nindent 12 }}
      volumes:
        {{- include "raftkafka.volumes" (list . true) | nindent 8 }}
