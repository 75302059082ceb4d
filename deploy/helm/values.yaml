# docs/operate/helm.md explains the procedures. All names start with the name of the release.

image:
  repository: ringledger
  # Default: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

clusterName: DefaultCluster

# One StatefulSet each. broker-a has the name of the release, any other RELEASE-NAME. Each takes:
#   replicas       1, 3 or 5; default 3. With a witness, 2 or 4; default 2, or as installed
#   witness        true adds a witness (docs/operate/witness.md), in the StatefulSet NAME-witness
#   settings       like broker.settings, for this broker group
#   externalHost   see external
#   backupClaim    instead of backup.claim
brokerGroups:
  broker-a: {}

# An upgrade that changes the replicas of a broker group must repeat the new number here, because
# the Raft membership has to be changed too.
confirmReplicas: 0

# An upgrade is rejected if it would restart a pod that is needed because others are down. The
# error names the revision of the release. Repeat it here to accept the outage, once.
confirmOutage: 0

broker:
  # Lines of broker.conf, such as fileReservedTime: 48.
  settings: {}
  # Kubernetes does not allow changing the storage of an installed StatefulSet.
  storage:
    size: 100Gi
    # Default: that of the cluster.
    className: ""
  resources:
    requests: { cpu: "1", memory: 1Gi }
    limits: { memory: 2Gi }
  # true: never put two replicas of a broker group into one topology domain.
  requireSpread: false
  topologyKey: kubernetes.io/hostname
  # true: pod 0 of each broker group leads, and these pods prefer different nodes. Kubernetes 1.31+.
  spreadLeaders: false
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

# For the broker groups that have one. Place it at a third site with nodeSelector.
witness:
  # A job restarts it at the end of an upgrade or a rollback, with a Role for that one pod. With
  # false, delete the pod yourself.
  updateJob: true
  # It holds everything that is written while a data replica is down.
  storage:
    size: 20Gi
    className: ""
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 512Mi }
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

nameServer:
  replicas: 2
  storage:
    size: 1Gi
    className: ""
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 512Mi }
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

console:
  enabled: true
  # Host names in the console's URL, such as that of an Ingress.
  hosts: []
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

# `ringledger relay` behind each broker group's group address (docs/operate/relay.md), in the
# Deployment NAME-relay.
relay:
  enabled: false
  # false: the relays run, but the group address still leads to the brokers.
  serves: true
  replicas: 2
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 768Mi }
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

# The gateway for SQS clients (docs/develop/sqs.md), at RELEASE-sqs:9324.
sqs:
  enabled: false
  replicas: 2
  # The start of queue URLs, such as that of an Ingress. Default: the Host of each request.
  publicUrl: ""
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 1Gi }
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

auth:
  # false: everybody who reaches the ports has all permissions.
  enabled: true

# Each user's keys are in the Secret RELEASE-user-NAME, which is generated once.
#   shop:
#     permissions:
#       - { resources: ["Topic:orders", "Group:shop*"], actions: [Pub, Sub] }
#     existingSecret: ""   # your own Secret, with the key ROCKETMQ_SECRET_KEY
users: {}

# A Secret with the files of `ringledger configure`, instead of generated settings and passwords.
# Tools that only render the chart need it, because they would generate new passwords every time.
existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, for the client ports of brokers and name servers.
  existingSecret: ""
  # permissive also accepts plaintext.
  mode: enforcing
  # A Secret with the same keys and another CA, for replication.
  peerSecret: ""
  peerMode: enforcing

# Services of type LoadBalancer for clients outside the cluster. Each broker group needs an
# externalHost. A host is an IP address to request, or a DNS name of the load balancer.
external:
  enabled: false
  nameServerHost: ""
  annotations: {}
  sourceRanges: []

# true if the primary address of a pod is IPv6. Pods without an IPv4 address do not need it.
ipv6: false

networkPolicy:
  enabled: true

# Both need the Prometheus Operator. It selects them by their labels.
monitoring:
  serviceMonitor: false
  rules: false
  labels: {}

backup:
  # Your PersistentVolumeClaim. Backups are in GROUP/TIME there.
  claim: ""
  # In cron format, such as "0 3 * * *". Empty: no scheduled backups.
  schedule: ""
  # How many backups of each broker group to keep.
  keep: 7

# The continuous backup (docs/operate/continuous-backup.md), and the history of topics
# (docs/operate/history.md). Empty bucket: neither.
objectStore:
  bucket: ""
  prefix: ""
  # Empty: Amazon S3.
  endpoint: ""
  region: ""
  pathStyle: false
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  existingSecret: ""
  # Instead of the Secret: your ServiceAccount with a role that may use the bucket.
  serviceAccountName: ""

# The name of a broker pod. Its broker group is STOPPED, and the pod RELEASE-maintenance gets that
# replica's volume, for `mqadmin store`.
maintenance: ""

# For the pods of backups, maintenance, users and `helm test`.
jobs:
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 1Gi }
