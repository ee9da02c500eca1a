# The reference of the chart's values. What is misspelt, out of range or does not fit together is refused in words.

# ---- Names and labels
# `enabled` is accepted for the `condition` of a parent chart. The names stay as they are once installed.
nameOverride: ""       # replaces "skein", or the chart's alias, in names and in the label app.kubernetes.io/name
fullnameOverride: ""   # replaces RELEASE-skein
commonLabels: {}       # of all objects and pods, except the volume claims
commonAnnotations: {}

# ---- The cluster
# false: one primary holds all keys, and clients need no cluster support (README.md). primaries is then 1, and
# replicasPerPrimary is raised to 2 unless there is a witness. Stays as it is once installed.
sharding: true
# The 16384 slots are shared by so many primaries, and each has so many replicas: primaries * (1 + replicasPerPrimary)
# pods. An upgrade can change both (README.md).
primaries: 3
replicasPerPrimary: 1
# Fresh nodes that have found each other share the slots among themselves, once. false: you give them out (README.md).
formCluster: true
# With formCluster: new primaries get their share of the slots, and pods are drained before an upgrade takes them away.
# false: primaries stays as it is installed.
autoBalance: true
# Availability zones (label topology.kubernetes.io/zone of the machines), at least 1 + replicasPerPrimary of them.
# Each gets a StatefulSet of its own, and a primary and its replicas are in different ones. With three, the cluster
# survives the loss of one; with two, only of that with fewer primaries. Stays as it is once installed. []: one
# StatefulSet, wherever there is room.
zones: []

# ---- With sharding: false
sentinel:
  primaryName: mymaster
  auth: true           # whether the Sentinel port requires the password
# A small pod that votes and holds no data, so that two copies can fail over.
witness:
  enabled: false       # stays as it is once installed, as do zone and size
  zone: ""             # required with zones, and then none of them
  size: 1Gi            # of its volume
  resources:
    requests: {cpu: 20m, memory: 64Mi}
    limits: {memory: 256Mi}

# ---- Upgrades
rollout:
  # A controller restarts the pods of all zones, but only while all others are healthy. README.md lists its rights.
  # false: Kubernetes restarts them without that check, and with zones only those of updateZone.
  guarded: true
  # The most pods that it restarts at once; 0: as many as is safe.
  batchSize: 1
  # An upgrade or sync fails after so long without progress. Raise it if one pod takes longer to load or copy its data.
  stallSeconds: 600
# Limits the restarts of an upgrade to this zone, or to "witness". "": all zones, or none with rollout.guarded=false.
updateZone: ""

# ---- The data
# "": a write is acknowledged when the primary and its in-sync replicas have it, so that no failover loses it (in-sync).
# memory: it is acknowledged at once. The presets disk, replica, quorum and quorum-memory also work (README.md).
writeCommit: ""
persistence:
  enabled: true        # false: files live as long as the pod, and what comes in its place gets the data from the others
  size: 8Gi            # of each pod; the AOF and the snapshot are each rewritten beside the old file
  storageClass: ""     # "": global.storageClass, or else the cluster's default; "-": none
  ignoreGlobalStorageClass: false   # for a release from before 0.5.0 that is rendered without access to the cluster
  accessModes: [ReadWriteOnce]

# ---- Resources of each pod
resources:
  requests: {cpu: 100m, memory: 1Gi}
  limits: {memory: 1Gi}
# Per cent of the memory limit that data may take (maxmemory). Past it writes are refused, or keys go
# (maxmemory-policy in config), where the pod would be killed. The rest is for clients, replicas and saves.
maxmemoryPercent: 75
# Of the controller, the Jobs (check, scale, rollout, backup, restore) and `helm test`.
# A restore holds a few copies of the largest value.
jobs:
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {cpu: 1, memory: 256Mi}
# The pods of backup.follow and standby.source, where they differ from jobs: {resources: {limits: {memory: 1Gi}}}
follower: {}

# ---- Backups (README.md)
backup:
  schedule: ""         # as in a CronJob, such as "0 3 * * *"; "": no backups
  claimName: ""        # a PersistentVolumeClaim of yours; the backups go to its folder RELEASE-skein
  url: ""              # or object storage: s3://BUCKET/PREFIX
  # With url: a Secret whose keys become environment variables (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION,
  # AWS_ENDPOINT_URL) and files in /etc/skein/s3.
  secretName: ""
  # Or a ServiceAccount of yours that has a role, through EKS Pod Identity or the annotation eks.amazonaws.com/role-arn.
  serviceAccountName: ""
  # Where nothing injects the role: the chart mounts a token of that ServiceAccount, and the tool assumes this role.
  webIdentity: {roleArn: "", audience: sts.amazonaws.com}
  env: {}              # variables that are not secret: {AWS_REGION: eu-west-1, SKEIN_S3_SSE: "aws:kms"}
  maxAgeHours: 26      # the alert SkeinBackupTooOld fires after so long without a backup
  keep: 7              # how many; the oldest are deleted after a backup has succeeded
  sharedState: false   # include the shared users, with their password hashes, and settings
  follow: false        # also archive every change there, for restore.toTime
  keepHours: 168       # with follow: how far back a restore can reach
  snapshotHours: 24    # with follow: the time between snapshots
  maxLagSeconds: 60    # with follow: the alert SkeinArchiveBehind fires at this lag
# Loads a backup into the new cluster. The cluster records that, and is never restored a second time.
restore:
  claimName: ""        # the PersistentVolumeClaim that has the backups; "" and no url: no restore
  folder: ""           # within it; "": RELEASE-skein
  url: ""              # or object storage, as in backup.url
  secretName: ""       # these four as in backup
  serviceAccountName: ""
  webIdentity: {roleArn: "", audience: sts.amazonaws.com}
  env: {}
  backup: ""           # such as 2026-03-02T03-00-00Z-5f0c1d9e27ab; "": the newest
  toTime: ""           # or a time that backup.follow has archived, such as "2026-03-02T04:00:00Z"
  clusterName: ""      # with toTime, if several clusters were archived there at that time

# ---- A standby in another region (README.md)
standby:
  enabled: false       # in both releases: retains the AOF, and lets the link reach all nodes through the Service `...-proxy`
  retentionHours: 6    # After a longer outage of the link, the data is copied again.
  source: ""           # only in the standby's release: HOST:PORT of the other cluster
  user: ""             # the link's user there; "": default
  secretName: ""       # a Secret with that user's `password`, and the source's `ca.crt`
  tls: true            # whether the source uses TLS
  serverName: ""       # a name in the source's certificate, if the host of `source` is not one
  clientCertificate: false  # whether that Secret also has `tls.crt` and `tls.key` for the link

# ---- The node
image:
  registry: ""         # global.imageRegistry replaces it; neither applies to a repository that names its registry
  repository: skein
  tag: ""              # "": the chart's appVersion
  digest: ""           # sha256:...
  pullPolicy: IfNotPresent
imagePullSecrets: []   # names of Secrets, for all images; global.imagePullSecrets adds to them
# Milliseconds of silence after which a node is suspected. With writeCommit: memory, disk or replica, a failover takes
# a little longer than this.
nodeTimeout: 5000
# In the other modes, the milliseconds of silence after which a primary or replica is replaced: at least 100, or 0 for
# nodeTimeout. null: 400, but with quorum and quorum-memory nodeTimeout if that is raised above 5000.
quorumTimeout: null
# Whether users, function libraries and `skein-admin config set` belong to the whole cluster: true, false, or null.
# null: a new cluster with volumes shares them, and an existing one stays as it is. true needs the container `reload`.
sharedState: null
# Further directives, as in a configuration file; `skein-node --help` lists them. A list gives a line for each
# element:
#   maxmemory-policy: allkeys-lru
#   client-output-buffer-limit: [normal 0 0 0, pubsub 32mb 8mb 60]
config: {}

# ---- Secrets
auth:
  password: ""         # of the user default; "": generated by the first install, and kept as long as the volumes
  # Also accepted, during a rotation. "": a `helm upgrade` that changes password keeps the old one until the next.
  previousPassword: ""
  clusterSecret: ""    # authenticates nodes on the cluster bus, 16 to 1024 characters; "": generated likewise
  existingSecret: ""   # a Secret of yours instead; README.md shows how to make it
  # The names of its keys. With clusterSecret: "", it needs only the password, and the chart keeps the cluster secret.
  secretKeys: {password: password, previousPassword: previous-password, clusterSecret: cluster-secret}
  usersSecret: ""      # a Secret whose key users.acl defines further users, in the format of an ACL file

tls:
  # Clients, replication and the cluster bus speak TLS, and nothing else. Stays as it is once installed.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt, for all pods. Its names:
  # *.RELEASE-skein-nodes.NAMESPACE.svc.cluster.local, RELEASE-skein.NAMESPACE.svc and any other Service that clients
  # use. Running nodes pick up renewed files (reload).
  secretName: ""
  secretKeys: {certificate: tls.crt, key: tls.key}
  # Where the root certificate is: by default in the same Secret. If that has no ca.crt, the certificate must be
  # self-signed or its chain must end with the root; authClients and metrics.podMonitor.https need the key itself.
  ca: {secretName: "", configMapName: "", key: ca.crt}
  # Or an issuer of cert-manager, which then makes and renews that Secret: {name: ca, kind: Issuer}
  issuer: {}
  authClients: "no"    # whether clients must show a certificate of that authority: "no", "optional", "yes"
# The console and /metrics over TLS, on port 9122.
https:
  enabled: null        # true, false, or null: with tls.enabled
  plainLogins: null    # whether the plain port 9121 takes passwords and shows data; null: only without tls.enabled

# Running nodes pick up changed Secrets: passwords, users, the cluster secret and certificates. Adds the containers
# `secrets` and `reload` to each pod.
reload:
  # true, false, or null: unless `config` has user or aclfile. Without it, the password cannot be changed.
  enabled: null
  seconds: 10          # between two checks
  image: valkey/valkey:9.0   # only for the interactive client that `helm install` suggests; it needs valkey-cli
  resources:           # also of the container `route`
    requests: {cpu: 5m, memory: 16Mi}
    limits: {cpu: 200m, memory: 32Mi}

# ---- Clients
service:
  type: ClusterIP      # the others help only with sharding: false, since cluster clients connect to each pod
  annotations: {}
  labels: {}
  loadBalancerSourceRanges: []
# With sharding: false, the Service `...-read`, which leads to every ready copy of the data.
readService:
  enabled: true
  type: ClusterIP
  annotations: {}
  labels: {}
  loadBalancerSourceRanges: []
# The Service `...-proxy`, on which a sharded cluster looks like one server (proxy-port).
proxy:
  enabled: true
  type: ClusterIP      # NodePort or LoadBalancer for clients outside Kubernetes
  annotations: {}
  labels: {}
  loadBalancerSourceRanges: []
# A Service for each pod, for clients outside Kubernetes. All clients are then redirected to these addresses.
external:
  enabled: false
  type: NodePort       # or LoadBalancer
  firstNodePort: 30000 # with NodePort: the pods get consecutive ports from this one on
  # An IPv4 address for each pod. LoadBalancer needs them: reserve them first. With NodePort, []: that of its machine.
  addresses: []
  annotations: {}
  labels: {}
  loadBalancerSourceRanges: []
# How nodes call themselves in MOVED and CLUSTER SLOTS: ip, or hostname, which certificates want. "": hostname with
# TLS and without external, else ip.
endpointType: ""
clusterDomain: cluster.local
networkPolicy:
  enabled: true        # the cluster bus is for the cluster's own pods
  clients: []          # who else may connect as a client, as in `from` of a NetworkPolicy; []: everybody
  monitoring: []       # who may reach /metrics and the console; []: everybody
  # Limits where the release's pods may connect: to the nodes, and by these rules, as in `egress` of a NetworkPolicy.
  egress:
    enabled: false
    dns: []            # []: port 53 of any address
    apiServer: []      # the Kubernetes API; []: ports 443 and 6443 of any address
    objectStorage: []  # only for the pods of backup.url and restore.url; []: anywhere
    standbySource: []  # only for the pod of standby.source; []: anywhere
    extra: []          # such as the addresses of `external`, to which backups are redirected

# ---- Monitoring
metrics:
  podMonitor:
    enabled: false     # for the Prometheus operator
    interval: 30s
    https: false       # scrape port 9122, and verify the certificate
    labels: {}         # by which your Prometheus chooses its PodMonitors and rules
  alerts:
    enabled: false     # a PrometheusRule
  dashboard:
    enabled: false     # a ConfigMap with a dashboard for Grafana's sidecar
    labels: {grafana_dashboard: "1"}

# ---- Disruptions
# A pod that is to end serves on for so long, while Services forget it. Then its node hands over to a replica and
# ends.
preStopSeconds: 5
terminationGracePeriodSeconds: 60
# Added to that period: how long a pod keeps serving if `kubectl scale` or --no-hooks removes it without a drain.
# Keep the sum short, because Karpenter ignores the disruption budget for that long before a machine's deadline.
# 0: it does not wait, the node's container gets no token for the Kubernetes API, and `helm template` sets replicas.
drainSeconds: 120
podDisruptionBudget:
  enabled: true        # one pod at a time is evicted, when machines are drained
# Whether pods run on different machines. preferred: where possible; required: always, which needs as many machines as
# pods; none. A primary and its replicas are chosen on different machines, but a restarted pod may move.
antiAffinity: preferred

# ---- Pods
platformAssignsIds: false   # true, as on OpenShift: leaves out runAsUser, runAsGroup and fsGroup
# The controller always has its own account. With sharding: false, this one may patch the primary's Service.
serviceAccount:
  create: false
  name: ""             # "": RELEASE-skein with create, else the namespace's default
  annotations: {}
  automount: false     # whether all containers get its token

# The sections witness, jobs and follower accept each of the following values, and serviceAccountName. There, a
# security context is merged field by field, and any other value replaces this one.

# For all pods:
podSecurityContext:    # any IDs work
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001       # with backup.claimName, change it whenever you change runAsUser
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
securityContext:       # of each container, including extra ones that have none
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
nodeSelector: {}
tolerations: []
priorityClassName: ""
affinity: {}           # podAntiAffinity replaces antiAffinity; jobs and follower inherit only nodeAffinity
topologySpreadConstraints: []   # labelSelector defaults to the pods of the same kind
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# For the nodes and the witness:
podAnnotations: {}
podLabels: {}
extraInitContainers: []
extraContainers: []    # those under jobs run as sidecars, and end with the Job
