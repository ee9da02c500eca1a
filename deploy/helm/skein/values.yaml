# The reference of the chart's values. What is misspelt, out of range or does not fit together is refused in words.

# ---- The cluster
# The 16384 slots are shared by so many primaries, and each has so many replicas: primaries * (1 + replicasPerPrimary)
# pods. An upgrade can change both (README.md).
primaries: 3
replicasPerPrimary: 1
# Fresh nodes that have found each other share the slots among themselves, once. false: you give them out (README.md).
formCluster: true
# With formCluster: new primaries get their share of the slots, and pods are drained before an upgrade takes them away.
# false: primaries stays as it is installed; also for an image that does not know cluster-auto-balance.
autoBalance: true
# Availability zones (label topology.kubernetes.io/zone of the machines), at least 1 + replicasPerPrimary of them.
# Each gets a StatefulSet of its own, and a primary and its replicas are in different ones. With three, the cluster
# survives the loss of one; with two, only of that with fewer primaries. Stays as it is once installed. []: one
# StatefulSet, wherever there is room.
zones: []
# With zones, an upgrade restarts the pods of this one only: StatefulSets know nothing of each other, and would
# restart a primary together with its replica. README.md has the loop that goes through all.
updateZone: ""

# ---- The data
# What a reply to a write waits for: memory (applied on the primary), disk (durable there too), replica (every replica
# that is in step has it). With replica, a primary continues alone while its replica restarts or after it has been away
# for the node timeout, and a failover can lose those writes. With quorum (every in-sync copy has it on disk), no
# failover can; it needs persistence. README.md compares them.
writeCommit: replica
persistence:
  enabled: true        # false: files live as long as the pod, and what comes in its place gets the data from the others
  size: 8Gi            # of each pod; a log that is being rewritten needs room beside the old one
  storageClass: ""     # "": the cluster's default
  accessModes: [ReadWriteOnce]

# ---- Resources of each pod
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}
# Per cent of the memory limit that data may take (maxmemory). Past it writes are refused, or keys go
# (maxmemory-policy in config), where the pod would be killed. The rest is for clients, replicas and saves.
maxmemoryPercent: 75

# ---- The node
image:
  repository: skein
  tag: ""              # "": the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []   # names of Secrets, for all images
# Milliseconds of silence after which a node is suspected: when a machine dies, writes to its slots pause a little
# longer.
nodeTimeout: 5000
# Further directives, as in a configuration file; `skein-node --help` lists them. A list gives a line for each
# element:
#   maxmemory-policy: allkeys-lru
#   client-output-buffer-limit: [normal 0 0 0, pubsub 32mb 8mb 60]
config: {}

# ---- Secrets
auth:
  password: ""         # of clients and replicas; "": made up at the first install, and kept by upgrades
  clusterSecret: ""    # what nodes prove to each other on the cluster bus, 16 to 1024 characters; "": likewise
  # A Secret of yours instead, with the keys password, cluster-secret and auth.conf: README.md shows how to make it.
  # Needed where the chart is rendered without access to the cluster (Argo CD, helm template): each time would make up
  # others.
  existingSecret: ""

tls:
  # Clients, replication and the cluster bus speak TLS, and nothing else. Stays as it is once installed.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt, for all pods. Its names:
  # *.RELEASE-skein-nodes.NAMESPACE.svc.cluster.local and RELEASE-skein.NAMESPACE.svc. Renewed files are taken in
  # while the nodes run (reload).
  secretName: ""
  # Or an issuer of cert-manager, which then makes and renews that Secret: {name: ca, kind: Issuer}
  issuer: {}
  authClients: "no"    # whether clients must show a certificate of that authority: "no", "optional", "yes"

# A container beside each node that tells it of renewed Secrets: certificates, password, cluster secret.
reload:
  enabled: null        # true, false; null: where TLS is enabled
  seconds: 10          # between two looks
  # Has valkey-cli or redis-cli with TLS, a shell and awk. `helm test` and the Job that drains pods use it as well.
  image: docker.io/valkey/valkey:9.0
  resources:
    requests: {cpu: 5m, memory: 16Mi}
    limits: {memory: 32Mi}

# ---- Clients
service:
  type: ClusterIP      # the others do not help clients of a cluster, which connect to each pod
  annotations: {}
# How nodes call themselves in MOVED and CLUSTER SLOTS: ip, or hostname, which certificates want. "": hostname with
# TLS, else ip.
endpointType: ""
clusterDomain: cluster.local
networkPolicy:
  enabled: true        # the cluster bus is for the cluster's own pods
  clients: []          # who else may connect as a client, as in `from` of a NetworkPolicy; []: everybody
  monitoring: []       # who may read /metrics; []: everybody

# ---- Monitoring
metrics:
  podMonitor:
    enabled: false     # for the Prometheus operator
    interval: 30s
    labels: {}         # by which your Prometheus chooses its PodMonitors and rules
  alerts:
    enabled: false     # a PrometheusRule
  dashboard:
    enabled: false     # a ConfigMap with a dashboard for Grafana's sidecar
    labels: {grafana_dashboard: "1"}

# ---- Pods: their end, and where they run
# A pod that is to end serves on for so long, while Services forget it. Then its node hands over to a replica and
# ends.
preStopSeconds: 5
terminationGracePeriodSeconds: 60
podDisruptionBudget:
  enabled: true        # one pod at a time is evicted, when machines are drained
# Two pods on one machine may be a primary and its replica. preferred: apart where possible; required: always, which
# needs as many machines as pods; none.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
