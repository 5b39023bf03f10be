{{- $scheme := include "raftkafka.httpScheme" . -}}
{{- /* With --reuse-values, an upgrade lacks the values that the installed chart did not have. */ -}}
{{- $cached := ternary .Values.dnsCacheSeconds 30 (hasKey .Values "dnsCacheSeconds") | int -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "raftkafka.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "raftkafka.name" . }}-pods
  # No pod is ready before a majority of the voters runs. Updates still replace one pod at a time, but
  # even if a lower one is down, so the preStop hook waits until the cluster can spare the node.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Without this key, a pod that is deleted ahead of its turn comes back with its old template.
    rollingUpdate: {}
  selector:
    matchLabels:
      {{- include "raftkafka.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "raftkafka.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ print (include "raftkafka.settings" .) (include "raftkafka.release" .) | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "raftkafka.pod" . | nindent 6 }}
      serviceAccountName: {{ include "raftkafka.name" . }}
      terminationGracePeriodSeconds: {{ int64 .Values.terminationGracePeriodSeconds }}
      affinity:
        {{- include "raftkafka.affinity" . | nindent 8 }}
      {{- if .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
      {{- else if .Values.racks.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.racks.label | quote }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              {{- include "raftkafka.selector" . | nindent 14 }}
      {{- end }}
      containers:
        - name: raftkafka
          {{- include "raftkafka.container" . | nindent 10 }}
          command: [rk, pod, start, /etc/raftkafka/chart]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: DNS_CACHE_SECONDS, value: "{{ $cached }}"}
            {{- if .Values.external.enabled }}
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- end }}
            {{- if .Values.racks.enabled }}
            - name: POD_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.racks.label }}']"}}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with (.Values.objectStore).existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: raft, containerPort: 9093}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: http, containerPort: 9644}
            {{- if include "raftkafka.registryPort" . }}
            - {name: registry, containerPort: 8081}
            {{- end }}
          startupProbe:
            httpGet: {path: /health/live, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: {path: /health/live, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /health/ready, port: http, scheme: {{ $scheme }}}
            {{- with $cached }}
            # The next pod hands its partitions to this one, so clients must have forgotten its previous address.
            initialDelaySeconds: {{ . }}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            preStop:
              exec:
                command: [rk, pod, leave, /etc/raftkafka/chart]
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- if .Values.users.existingSecret }}
            - {name: users, mountPath: /etc/raftkafka/users, readOnly: true}
            {{- end }}
            {{- include "raftkafka.mounts" . | nindent 12 }}
      volumes:
        {{- with .Values.users.existingSecret }}
        - name: users
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- include "raftkafka.volumes" (list . false) | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
