# An application whose instances call embed({ peers: process.env.LOCKD_PEERS, secret: process.env.LOCKD_SECRET }).
# examples/web-shop/server.js is such an application. Add your own Service for its HTTP port.
#
# First:      kubectl create secret generic shop-lockd --from-literal=secret="$(openssl rand -hex 32)"
# Then, once: kubectl exec deploy/shop -- node_modules/.bin/lockd init
#
# Do not turn the second command into a Job or a hook. If DNS ever missed the running cluster, it would create another.
apiVersion: v1
kind: Service
metadata:
  name: shop-headless
spec:
  clusterIP: None
  # A pod becomes ready only after it has found the others.
  publishNotReadyAddresses: true
  # Must select every pod that uses these locks, such as both sides of a blue-green deploy.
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
  selector:
    matchLabels: { app: shop }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  # Three survive one crash. With a fourth, the cluster replaces the crashed voter without waiting for a new pod.
  replicas: 3
  # Never use Recreate or scale to zero: the cluster ends with its last pod.
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  # A release that crashes soon after its start must not replace all voters.
  minReadySeconds: 10
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      # Covers the preStop hook, the shutdown of the HTTP server, and close(): the longer of `handover` (10 s) and
      # `drain` plus `releaseTimeout` (5 s).
      terminationGracePeriodSeconds: 60
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
      # One machine must not take two voters with it. Make this required if you have more machines than replicas.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels: { app: shop }
                topologyKey: kubernetes.io/hostname
      containers:
        - name: shop
          image: shop:1.0.0
          # SIGTERM must reach Node.js. A shell or `npm start` may not pass it on.
          command: [node, server.js]
          # Set no CPU limit: throttling delays heartbeats.
          resources:
            requests: { cpu: 500m, memory: 512Mi }
          env:
            - { name: LOCKD_PEERS, value: "dns:shop-headless" }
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
          # Liveness must not depend on lockd: a restart does not bring a quorum back.
          livenessProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 10, failureThreshold: 6 }
          # Load balancers need a moment to stop sending requests.
          lifecycle:
            preStop: { exec: { command: [sleep, "5"] } }
          volumeMounts: [{ name: state, mountPath: /state }]
      # Survives a crash of the container, so a restarted voter keeps its vote.
      volumes: [{ name: state, emptyDir: {} }]
