# An application whose instances call embed({ peers: process.env.LOCKD_PEERS, secret: process.env.LOCKD_SECRET }).
# examples/web-shop/server.ts is such an application. Add your own Service for its HTTP port.
#
# First: kubectl create secret generic shop-lockd --from-literal=secret="$(openssl rand -hex 32)"
#
# The pods create their cluster, and replace it if it is lost. Keyed locks and `once` records can be lost with it.
# To keep them, use kubernetes-embedded-volumes.yaml instead. docs/deploy/kubernetes.md compares the two.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: shop-lockd
rules:
  # Each instance lists the pods to find the others, and watches its own to hand its vote over when it is deleted.
  - { apiGroups: [""], resources: [pods], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: shop-lockd
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: shop-lockd }
subjects: [{ kind: ServiceAccount, name: shop }]
---
# For Jobs that call connect({ endpoints: 'dns:shop-headless', secret }), and for pods whose `peers` is this name.
apiVersion: v1
kind: Service
metadata:
  name: shop-headless
spec:
  clusterIP: None
  # A pod may hold a vote before it is ready.
  publishNotReadyAddresses: true
  # Not `lockd-cluster`: in a move from `dns:`, the old pods lack that label, and find each other by this Service.
  selector: { app: shop }
  ports:
    - { name: lockd-client, port: 7101 }
    - { name: lockd-peer, port: 7201 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  # Draining machines must leave a pod to hand the cluster over to.
  maxUnavailable: 1
  # Covers both sides of a blue-green deploy. Add no second budget: Kubernetes cannot evict a pod that has two.
  selector:
    matchLabels: { lockd-cluster: shop }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  # Run at least three, on three machines. Fewer have one voter, and the loss of its machine needs an operator.
  # With a fourth, the cluster replaces the crashed voter without waiting for a new pod.
  replicas: 3
  # With Recreate, every deploy would end the cluster, and start an empty one.
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  # A release that crashes soon after its start must not replace all voters.
  minReadySeconds: 10
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels:
        app: shop
        # Put this label on every pod that embeds this cluster, such as both sides of a blue-green deploy, and on no
        # other. A Job with this label would keep the instances from creating or replacing the cluster.
        lockd-cluster: shop
    spec:
      serviceAccountName: shop
      automountServiceAccountToken: true
      # Covers the preStop hook, and the shutdown of docs/guides/shutdown.md with room for a longer `drain`.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      # lockd spreads the voters over the machines that have pods. `matchLabelKeys` ignores the pods that a deploy replaces.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels: { app: shop }
                matchLabelKeys: [pod-template-hash]
                topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: shop }
          matchLabelKeys: [pod-template-hash]
      # No init container or postStart hook may need a lock: after a full stop, no cluster exists until the application runs.
      containers:
        - name: shop
          image: shop:1.0.0
          # SIGTERM must reach Node.js. A shell or `npm start` may not pass it on.
          command: [node, server.ts]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          # Set no CPU limit: throttling delays heartbeats.
          resources:
            requests: { cpu: 500m, memory: 512Mi }
          env:
            - { name: LOCKD_PEERS, value: "kubernetes:lockd-cluster=shop" }
            - name: LOCKD_SECRET
              valueFrom: { secretKeyRef: { name: shop-lockd, key: secret } }
            # The default `dataDir` is below this directory.
            - { name: XDG_STATE_HOME, value: /state }
          ports:
            - { name: http, containerPort: 3000 }
            - { name: lockd-client, containerPort: 7101 }
            - { name: lockd-peer, containerPort: 7201 }
          # Both are routes of the application. /readyz succeeds once `cluster.settled()` has resolved.
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 2 }
          # Allows 3 minutes for a migration under a lock before listen(), which may have to wait for a new cluster.
          startupProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 2, failureThreshold: 90 }
          # Liveness must not depend on lockd: a restart does not bring a quorum back.
          livenessProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 10, failureThreshold: 6 }
          # Load balancers need a moment to stop sending requests.
          lifecycle:
            # The null removes an `exec` hook from a running installation, because a hook has only one action.
            preStop: { sleep: { seconds: 5 }, exec: null }
          volumeMounts: [{ name: state, mountPath: /state }]
      # Survives a crash of the container, so a restarted voter keeps its vote. It must not outlive the pod.
      volumes: [{ name: state, emptyDir: {} }]
