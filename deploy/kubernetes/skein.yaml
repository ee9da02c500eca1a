# Made by ops/manifests out of deploy/helm/skein/: change that, and run it again.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: skein
  labels:
    app.kubernetes.io/instance: skein
    app.kubernetes.io/name: skein
    app.kubernetes.io/version: 0.6.0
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
    app.kubernetes.io/instance: skein
    app.kubernetes.io/name: skein
    app.kubernetes.io/version: 0.6.0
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
    app.kubernetes.io/instance: skein
    app.kubernetes.io/name: skein
    app.kubernetes.io/version: 0.6.0
  annotations:
    helm.sh/resource-policy: keep
    skein/primaries: "3"
    skein/tls: "false"
    skein/zones: ""
data:
  skein.conf: |
    dir /data
    port 6379
    cluster-port 16379
    http-port 9121
    include /etc/skein/secret/auth.con[f]
    cluster-secret-file /etc/skein/secret/cluster-secret
    cluster-seeds skein-nodes:16379
    cluster-node-timeout 5000
    cluster-primaries 3
    cluster-replicas 1
    cluster-auto-balance yes
    cluster-auto-balance-delay 5000
    cluster-preferred-endpoint-type ip
    include /etc/skein/config/chart-0.5.0.con[f]
    maxmemory 805306368
  chart-0.5.0.conf: |
    # Only for pods of chart 0.5.0 that restart during an upgrade. Later pods have this volume at another path.
    write-commit replica
    appendonly yes
---
# Kubernetes refuses a change of these values, also where the chart cannot look at the installed release. Argo CD applies
# this object first, and then stops.
apiVersion: v1
kind: ConfigMap
metadata:
  name: skein-fixed-values
  labels:
    app.kubernetes.io/instance: skein
    app.kubernetes.io/name: skein
    app.kubernetes.io/version: 0.6.0
  annotations:
    argocd.argoproj.io/sync-wave: "-1"
immutable: true
data:
  zones: ""
  tls: "false"
  topology: "sharding=true"

---
# Every pod, ready or not: how nodes find each other, and the names of the pods.
apiVersion: v1
kind: Service
metadata:
  name: skein-nodes
  labels:
    app.kubernetes.io/instance: skein
    app.kubernetes.io/name: skein
    app.kubernetes.io/version: 0.6.0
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
    app.kubernetes.io/instance: skein
    app.kubernetes.io/name: skein
    app.kubernetes.io/version: 0.6.0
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
    app.kubernetes.io/instance: skein
    app.kubernetes.io/name: skein
    app.kubernetes.io/version: 0.6.0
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
    app.kubernetes.io/instance: skein
    app.kubernetes.io/name: skein
    app.kubernetes.io/version: 0.6.0
spec:
  replicas: 6
  serviceName: skein-nodes
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Kubernetes restarts only the pods from this ordinal on.
    rollingUpdate: {partition: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: skein
      app.kubernetes.io/instance: skein
  template:
    metadata:
      annotations:
        argocd.argoproj.io/sync-options: Prune=false
        checksum/config: e0fdb8085d99c0ce3ed1f3196e30dfd31eeaaff45fefe3aeebbbeae66986d9d2
      labels:
        app.kubernetes.io/instance: skein
        app.kubernetes.io/name: skein
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/instance: skein
                  app.kubernetes.io/name: skein
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - /etc/skein/node/skein.conf
        - --cluster-announce-ip=$(POD_IP)
        - --cluster-announce-hostname=$(POD_NAME).skein-nodes.$(POD_NAMESPACE).svc.cluster.local
        - --cluster-announce-human-nodename=$(POD_NAME)
        - --cluster-announce-machine=$(NODE_NAME)
        - --proxy-port=6380
        - --write-commit=in-sync
        - --cluster-local-state=user/skein-reload
        - --aclfile=/run/skein/users.acl
        - --include=/run/skein/auth.conf
        command:
        - skein-node
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        image: skein:0.6.0
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: http
          periodSeconds: 10
          terminationGracePeriodSeconds: 60
          timeoutSeconds: 5
        name: skein
        ports:
        - containerPort: 6379
          name: redis
        - containerPort: 16379
          name: bus
        - containerPort: 9121
          name: http
        - containerPort: 6380
          name: proxy
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 60
          httpGet:
            path: /livez
            port: http
          periodSeconds: 1
          terminationGracePeriodSeconds: 60
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /etc/skein/node
          name: config
          readOnly: true
        - mountPath: /etc/skein/secret
          name: secret
          readOnly: true
        - mountPath: /run/skein
          name: generated
          readOnly: true
      - args:
        - reload
        - --interval=10
        command:
        - skein-admin
        - kubernetes
        image: skein:0.6.0
        imagePullPolicy: IfNotPresent
        name: reload
        resources:
          limits:
            cpu: 200m
            memory: 32Mi
          requests:
            cpu: 5m
            memory: 16Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /run/skein
          name: generated
        - mountPath: /etc/skein/secret
          name: secret
          readOnly: true
      enableServiceLinks: false
      initContainers:
      - args:
        - secrets
        command:
        - skein-admin
        - kubernetes
        image: skein:0.6.0
        imagePullPolicy: IfNotPresent
        name: secrets
        resources:
          limits:
            cpu: 200m
            memory: 32Mi
          requests:
            cpu: 5m
            memory: 16Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /run/skein
          name: generated
        - mountPath: /etc/skein/secret
          name: secret
          readOnly: true
      securityContext:
        fsGroup: 10001
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      volumes:
      - configMap:
          name: skein
        name: config
      - name: secret
        projected:
          defaultMode: 288
          sources:
          - secret:
              name: skein
              optional: true
          - secret:
              items:
              - key: password
                path: password
              name: skein
          - secret:
              items:
              - key: previous-password
                path: previous-password
              name: skein
              optional: true
          - secret:
              items:
              - key: cluster-secret
                path: cluster-secret
              name: skein
      - emptyDir:
          medium: Memory
          sizeLimit: 4Mi
        name: generated
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: ["ReadWriteOnce"]
        resources: {requests: {storage: 8Gi}}
