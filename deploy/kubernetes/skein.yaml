# Made by ops/manifests out of deploy/helm/skein/: change that, and run it again.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: skein
  labels:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
    app.kubernetes.io/version: "0.4.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: skein
      app.kubernetes.io/instance: skein
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: bus}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: skein
              app.kubernetes.io/name: skein
    - ports: [{port: redis}, {port: proxy}]
    - ports: [{port: http}]

---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: skein
  labels:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
    app.kubernetes.io/version: "0.4.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: skein
      app.kubernetes.io/instance: skein
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: skein
  labels:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
    app.kubernetes.io/version: "0.4.0"
  annotations:
    skein/primaries: "3"
    skein/zones: ""
    skein/tls: "false"
    # Stays after `helm uninstall`, as the record of the cluster that is on the volumes.
    helm.sh/resource-policy: keep
data:
  skein.conf: |
    dir /data
    port 6379
    cluster-port 16379
    http-port 9121
    include /etc/skein/secret/auth.conf
    cluster-secret-file /etc/skein/secret/cluster-secret
    cluster-seeds skein-nodes:16379
    cluster-node-timeout 5000
    cluster-primaries 3
    cluster-replicas 1
    cluster-auto-balance yes
    cluster-auto-balance-delay 5000
    cluster-preferred-endpoint-type ip
    write-commit replica
    appendonly yes
    maxmemory 805306368

---
# Every pod, ready or not: how nodes find each other, and the names of the pods.
apiVersion: v1
kind: Service
metadata:
  name: skein-nodes
  labels:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
    app.kubernetes.io/version: "0.4.0"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: bus, port: 16379, targetPort: bus}
---
# Where clients begin: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: skein
  labels:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
    app.kubernetes.io/version: "0.4.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
  ports:
    - {name: redis, port: 6379, targetPort: redis}
---
# The whole cluster as one server, for clients without cluster support.
apiVersion: v1
kind: Service
metadata:
  name: skein-proxy
  labels:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
    app.kubernetes.io/version: "0.4.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
  ports:
    - {name: redis, port: 6379, targetPort: proxy}

---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: skein
  labels:
    app.kubernetes.io/name: skein
    app.kubernetes.io/instance: skein
    app.kubernetes.io/version: "0.4.0"
spec:
  replicas: 6
  serviceName: skein-nodes
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: skein
      app.kubernetes.io/instance: skein
  template:
    metadata:
      labels:
        app.kubernetes.io/name: skein
        app.kubernetes.io/instance: skein
      annotations:
        # Pods are restarted when their configuration changes, and not when a Secret does.
        checksum/config: 9b7810c434809b67726056c1cc0dbfa5c4d558a3340ecdf8e07c7e23b25289e3
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {"app.kubernetes.io/instance":"skein","app.kubernetes.io/name":"skein"}}
      initContainers:
        - name: secrets
          args: [secrets]
          image: "skein:0.4.0"
          imagePullPolicy: IfNotPresent
          command: [skein-admin, kubernetes]
          resources:
            limits:
              cpu: 200m
              memory: 32Mi
            requests:
              cpu: 5m
              memory: 16Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: generated, mountPath: /run/skein}
            - {name: secret, mountPath: /etc/skein/secret, readOnly: true}
      containers:
        - name: skein
          image: "skein:0.4.0"
          imagePullPolicy: IfNotPresent
          command: [skein-node]
          args:
            - /etc/skein/config/skein.conf
            - --cluster-announce-ip=$(POD_IP)
            - --cluster-announce-hostname=$(POD_NAME).skein-nodes.$(POD_NAMESPACE).svc.cluster.local
            - --cluster-announce-human-nodename=$(POD_NAME)
            - --cluster-announce-machine=$(NODE_NAME)
            - --proxy-port=6380
            - --aclfile=/run/skein/users.acl
            - --include=/run/skein/auth.conf
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: bus, containerPort: 16379}
            - {name: http, containerPort: 9121}
            - {name: proxy, containerPort: 6380}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          # A node that loads is alive. Six failures: a restart costs more than a machine that is slow for a while.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/skein/config, readOnly: true}
            - {name: secret, mountPath: /etc/skein/secret, readOnly: true}
            - {name: generated, mountPath: /run/skein, readOnly: true}
        - name: reload
          args: [reload, --interval=10]
          image: "skein:0.4.0"
          imagePullPolicy: IfNotPresent
          command: [skein-admin, kubernetes]
          resources:
            limits:
              cpu: 200m
              memory: 32Mi
            requests:
              cpu: 5m
              memory: 16Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: generated, mountPath: /run/skein}
            - {name: secret, mountPath: /etc/skein/secret, readOnly: true}
      volumes:
        - name: config
          configMap: {name: skein}
        - name: secret
          secret: {secretName: "skein", defaultMode: 0440}
        - name: generated
          emptyDir: {medium: Memory, sizeLimit: 4Mi}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: ["ReadWriteOnce"]
        resources: {requests: {storage: 8Gi}}
