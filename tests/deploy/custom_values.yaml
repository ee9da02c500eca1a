# The customary values, on a release that has every kind of pod.
sharding: false
witness: {enabled: true}
tls: {enabled: true, issuer: {name: ca}}
backup: {schedule: "@daily", follow: true, claimName: backups}
restore: {claimName: backups}
metrics: {podMonitor: {enabled: true, https: true}, alerts: {enabled: true}, dashboard: {enabled: true}}

global: {imageRegistry: mirror.example, imagePullSecrets: [{name: mirror}]}
imagePullSecrets: [own, mirror]
nameOverride: store
fullnameOverride: carts
commonLabels: {team: "42"}
commonAnnotations: {owner: "shop: carts"}
serviceAccount: {name: ours}
podSecurityContext: {runAsUser: 1000680000}
securityContext: {readOnlyRootFilesystem: false}
priorityClassName: high
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: ssd, operator: Exists}]}]}
topologySpreadConstraints: [{maxSkew: 1, topologyKey: rack, whenUnsatisfiable: DoNotSchedule}]
extraEnv: [{name: TZ, value: UTC}]
extraVolumes: [{name: extra, emptyDir: {}}]
extraVolumeMounts: [{name: extra, mountPath: /extra}]
extraInitContainers: [{name: prepare, image: mirror.example/prepare}]
extraContainers: [{name: agent, image: mirror.example/agent}]
