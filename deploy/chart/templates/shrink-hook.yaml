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
      automountServiceAccountToken: false
      containers:
        - name: shrink
          {{- include "raftkafka.container" . | nindent 10 }}
          command: [rk, pod, shrink, /etc/raftkafka/chart, --replicas, "{{ .Values.replicas }}"]
          {{- with .Values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: "1", memory: 256Mi}
          volumeMounts:
            {{- include "raftkafka.mounts" . | nindent 12 }}
      volumes:
        {{- include "raftkafka.volumes" (list . true) | nindent 8 }}
