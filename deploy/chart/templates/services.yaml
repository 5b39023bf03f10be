# Clients bootstrap here.
apiVersion: v1
kind: Service
metadata:
  {{- include "raftkafka.metadata" (list . "") | nindent 2 }}
spec:
  selector:
    {{- include "raftkafka.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka, appProtocol: tcp}
    {{- with include "raftkafka.registryPort" . }}
    - {name: registry, port: {{ . }}, targetPort: registry, appProtocol: {{ include "raftkafka.httpScheme" $ | lower }}}
    {{- end }}
---
# Gives each pod its name. The nodes must find each other before they are ready, and while they stop.
apiVersion: v1
kind: Service
metadata:
  {{- include "raftkafka.metadata" (list . "-pods") | nindent 2 }}
    app.kubernetes.io/component: pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "raftkafka.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka, appProtocol: tcp}
    - {name: raft, port: 9093, targetPort: raft, appProtocol: tcp}
    - {name: http, port: 9644, targetPort: http}
