# docs/operations/kubernetes.md shows the common tasks with these values.

# The number of nodes. Lowering it runs a hook, whose account may patch the StatefulSet. The hook empties the removed
# nodes' volumes of replicas, and waits for any remaining pod that it needs.
replicas: 3
# The first pods elect the controller, up to this many: 1, 3, 5 or 7. The others are observers.
voters: 3

image:
  # Build the image from deploy/Containerfile and push it to your registry.
  repository: raftkafka
  # Default: the chart's appVersion.
  tag: ""
  # Takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Settings of server.properties, such as `log.retention.hours: 72`. A change restarts the pods one by one.
# The chart sets broker.machine to the pod's Kubernetes node, which `config` cannot override.
# Unless set here, default.replication.factor is `replicas`, up to 3, and min.insync.replicas is 2 with a factor of 3.
# After growing to three pods, a topic with two replicas therefore needs both, until `rk cluster replicate` adds one.
config: {}

persistence:
  size: 20Gi
  # Default: the cluster's default class. Use block devices, because a log needs working fsync and file locks.
  # An upgrade cannot change it. If the claims stay unbound, uninstall, delete them, and install again.
  storageClass: ""

# A node sizes its buffers by the memory limit. The rest of the limit serves as page cache.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

clusterSecret:
  # A Secret with at least 16 bytes, with which the nodes authenticate each other. Default: a generated one.
  # Set it if the manifests come from `helm template`, as with Argo CD.
  existingSecret: ""
  key: cluster-secret

tls:
  # A Secret with tls.crt, tls.key and ca.crt. It turns on TLS for all ports.
  existingSecret: ""

users:
  # A Secret whose keys are user names and whose values are passwords. Clients must then log in.
  existingSecret: ""
  # If any are listed, all other users need ACLs.
  superUsers: []

# The store for tiered topics, and for the backup that backup.enable in `config` turns on.
objectStore:
  # s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX.
  url: ""
  # For a service other than Amazon's, Google's or Azure's own, such as https://minio.example.com:9000.
  endpoint: ""
  # S3: the region of the bucket.
  region: ""
  # Azure: the storage account.
  account: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, GOOGLE_SERVICE_ACCOUNT_KEY, or AZURE_STORAGE_ACCOUNT_KEY.
  # Default: the identity of the service account.
  existingSecret: ""

serviceAccount:
  # These give the pods an identity in the cloud, such as eks.amazonaws.com/role-arn.
  annotations: {}

racks:
  # Spread pods and replicas over the values of a label of the Kubernetes nodes.
  enabled: false
  label: topology.kubernetes.io/zone
  # Create a ClusterRole that lets the pods read nodes. Kubernetes 1.35 does not need it for zones and regions.
  readNodes: true

# Access from outside of Kubernetes, through one Service for each pod and one for bootstrapping.
external:
  enabled: false
  # Admit clients from outside that do not log in. Each of them can then read, write and delete everything.
  allowAnonymous: false
  # NodePort or LoadBalancer.
  type: NodePort
  # The name under which clients reach a pod; {id} stands for its ordinal. Default for NodePort: its machine's address.
  host: ""
  # NodePort: the bootstrap port. Pod N has this port + 1 + N.
  nodePort: 30090
  # LoadBalancer: the port of every Service.
  port: 9094
  sourceRanges: []
  # For each Service. {id} stands for the ordinal, or for "bootstrap".
  annotations: {}

schemaRegistry:
  # Every node serves the schema registry, with the TLS, users and ACLs of the cluster.
  enabled: false
  # The port of the Service.
  port: 8081

metrics:
  # The label `cluster` of all series. Default: NAMESPACE/NAME.
  # They also get job="raftkafka", and the pod's name as `instance`.
  cluster: ""
  # With ACLs, Prometheus logs in as this user of users.existingSecret. The user gets DESCRIBE on the cluster.
  user: ""
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
    # The URL of your copy of the repository, for the links to the runbooks.
    runbookPrefix: ""

podDisruptionBudget:
  enabled: true

# Whether pods must run on different machines: preferred, required or none. `affinity` replaces this.
antiAffinity: preferred
affinity: {}
# Replaces the spread over racks.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""

# A restart takes seconds. A pod has this long to wait for missing nodes in a rollout, and to hand over its replicas
# after `kubectl scale`. Then it stops, whatever stops with it.
terminationGracePeriodSeconds: 86400

# How long name servers and clients keep the previous address of a pod. A new pod is not ready sooner.
# Its node starts once DNS has the new address, or after this time plus 5 s. Otherwise writes could stall until the
# caches expire.
dnsCacheSeconds: 30

podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Set the three ids to null where the platform assigns them, as OpenShift does.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

clusterDomain: cluster.local
# Default: RELEASE-raftkafka, or RELEASE if that contains "raftkafka".
fullnameOverride: ""
