# The application of kubernetes-embedded.yaml with persistent volumes, so that keyed locks and `once` records outlive
# its pods. docs/deploy/kubernetes.md compares the two. Add your own Service for the application's HTTP port.
#
# First:      kubectl create secret generic shop-lockd --from-literal=secret="$(openssl rand -hex 32)"
# Then, once: kubectl exec shop-0 -- node_modules/.bin/lockd init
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
  # Must select every pod that embeds this cluster, such as both sides of a blue-green deploy.
  selector: { lockd-cluster: shop }
  ports:
    - { name: lockd-client, port: 7101 }
    - { name: lockd-peer, port: 7201 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  # Draining machines must leave a quorum of the voters.
  maxUnavailable: 1
  # Covers both sides of a blue-green deploy. Add no second budget: Kubernetes cannot evict a pod that has two.
  selector:
    matchLabels: { lockd-cluster: shop }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
spec:
  serviceName: shop-headless
  # A deploy stops a pod before it starts the successor. With a fourth pod, another may fail meanwhile.
  # Before you scale to one or two, deploy with LOCKD_MIN_VOTERS set to 1.
  replicas: 3
  # After a full stop, the first pod may need the others for a quorum.
  podManagementPolicy: Parallel
  # A release that crashes soon after its start must not replace all voters.
  minReadySeconds: 10
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels:
        app: shop
        # The Service, the budget and Prometheus find the instances by this label. Put it on every pod that embeds this
        # cluster, and on no other.
        lockd-cluster: shop
    spec:
      automountServiceAccountToken: false
      # Covers the preStop hook, and the shutdown of docs/guides/shutdown.md with room for a longer `drain`.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      # lockd spreads the voters over the machines that have pods.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels: { app: shop }
                topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: shop }
      # No init container or postStart hook may need a lock: after a full stop, no voter runs until the application does.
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
            - { name: LOCKD_PEERS, value: "dns:shop-headless" }
            - name: LOCKD_SECRET
              valueFrom: { secretKeyRef: { name: shop-lockd, key: secret } }
            # The application passes this to embed() as `failureDomain`.
            - name: LOCKD_FAILURE_DOMAIN
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            # The application passes this to embed() as `minVoters`, so that a stopped pod keeps its vote and its log.
            - { name: LOCKD_MIN_VOTERS, value: "3" }
            # The default `dataDir` is below this directory.
            - { name: XDG_STATE_HOME, value: /state }
          ports:
            - { name: http, containerPort: 3000 }
            - { name: lockd-client, containerPort: 7101 }
            - { name: lockd-peer, containerPort: 7201 }
          # Both are routes of the application. /readyz succeeds once `cluster.settled()` has resolved.
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 2 }
          # Allows 3 minutes for a migration under a lock before listen().
          startupProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 2, failureThreshold: 90 }
          # Liveness must not depend on lockd: a restart does not bring a quorum back.
          livenessProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 10, failureThreshold: 6 }
          # Load balancers need a moment to stop sending requests.
          lifecycle:
            # The null removes an `exec` hook from a running installation, because a hook has only one action.
            preStop: { sleep: { seconds: 5 }, exec: null }
          volumeMounts: [{ name: state, mountPath: /state }]
  volumeClaimTemplates:
    - metadata: { name: state }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
