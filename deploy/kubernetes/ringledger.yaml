# Generated from deploy/helm by `npm run manifests`.
# Two name servers, a broker group of three replicas, and the console. In your copy, change image, storage and resources.
# docs/operate/containers.md says how to make the Secret that this needs.
# Port 40911 carries replication, so only brokers may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ringledger
spec:
  podSelector:
    matchLabels: { app: ringledger }
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: 10899 }
        - { port: 10901 }
        - { port: 10909 }
        - { port: 10911 }
        - { port: 5557 }
    - ports:
        - { port: 40911 }
      from:
        - podSelector:
            matchLabels: { app: ringledger }
---
# Writes need a majority of the replicas.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ringledger
spec:
  minAvailable: 2
  selector:
    matchLabels: { app: ringledger }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ringledger-namesrv
spec:
  minAvailable: 1
  selector:
    matchLabels: { app: ringledger-namesrv }
---
apiVersion: v1
kind: Service
metadata:
  name: ringledger
  labels: { app: ringledger }
spec:
  clusterIP: None
  # The replicas find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: ringledger }
  ports:
    - { name: clients, port: 10911 }
    - { name: members, port: 40911 }
    - { name: metrics, port: 5557 }
---
# The group address, which routes name as the master. Every ready replica forwards its connections to the leader.
apiVersion: v1
kind: Service
metadata:
  name: ringledger-group
spec:
  selector: { app: ringledger }
  ports:
    - { name: group, port: 10901, targetPort: group }
    # The VIP channel, which Java clients up to 4.4.0 use.
    - { name: vip, port: 10899 }
---
apiVersion: v1
kind: Service
metadata:
  name: ringledger-console
spec:
  selector: { app: ringledger-console }
  ports:
    - { name: page, port: 9877 }
---
apiVersion: v1
kind: Service
metadata:
  name: ringledger-namesrv
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: ringledger-namesrv }
  ports:
    - { name: clients, port: 9876 }
---
# The web console. It is stateless, and visitors sign in with a user's keys.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ringledger-console
spec:
  selector:
    matchLabels: { app: ringledger-console }
  template:
    metadata:
      labels: { app: ringledger-console }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: console
          image: ringledger:0.8.0-dev
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 128Mi
          command:
            - ringledger
            - console
            - --host=0.0.0.0
            - --name=ringledger-console
            - --namesrvAddr=ringledger-namesrv-0.ringledger-namesrv:9876;ringledger-namesrv-1.ringledger-namesrv:9876
          env:
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
          ports:
            - { name: page, containerPort: 9877 }
          readinessProbe:
            tcpSocket: { port: page }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ringledger
  annotations:
    ringledger/replicas: "3"
spec:
  serviceName: ringledger
  replicas: 3
  # The first start of a broker group waits for all replicas.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: ringledger }
  template:
    metadata:
      labels: { app: ringledger }
      annotations:
        prometheus.io/port: "5557"
        prometheus.io/scrape: "true"
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # The preStop hook, 15 s, and stopGraceMs.
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          # Two replicas on one node fail together, but a pod that cannot be scheduled has failed already.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: ringledger }
      containers:
        - name: broker
          image: ringledger:0.8.0-dev
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 1Gi
          # A replica finds itself in dLegerPeers by the name of its pod.
          command:
            - mqbroker
            - -c
            - /etc/ringledger/broker.conf
            - storePathRootDir=/data
            - metricsPromExporterHost=0.0.0.0
            - metricsPromExporterPort=5557
            - groupAddress=ringledger-group.$(POD_NAMESPACE).svc:10901
          env:
            - name: RINGLEDGER_METRICS_TOKEN
              valueFrom: { secretKeyRef: { name: ringledger, key: metrics-token, optional: true } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
          ports:
            - { name: clients, containerPort: 10911 }
            - { name: group, containerPort: 10901 }
            - { name: members, containerPort: 40911 }
            - { name: metrics, containerPort: 5557 }
          # The Service sends new connections to a terminating pod until every node has seen the change.
          lifecycle:
            preStop:
              exec: { command: [sleep, "3"] }
          # The process is alive. It responds from the start, also while it recovers a large store.
          livenessProbe:
            httpGet: { path: /-/healthy, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # /-/writable succeeds only on the leader, so as a readiness probe it would block a rolling update.
          readinessProbe:
            httpGet: { path: /-/ready, port: metrics }
            # A replica without a leader leaves the group address after 3 s, which outlasts an election.
            periodSeconds: 1
            failureThreshold: 3
            timeoutSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: settings, mountPath: /etc/ringledger, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: settings
          secret:
            secretName: ringledger
            defaultMode: 0440
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 100Gi } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ringledger-namesrv
spec:
  serviceName: ringledger-namesrv
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: ringledger-namesrv }
  template:
    metadata:
      labels: { app: ringledger-namesrv }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: ringledger-namesrv }
      containers:
        - name: namesrv
          image: ringledger:0.8.0-dev
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 256Mi
          command: [mqnamesrv, -c, /etc/ringledger/namesrv.conf, kvConfigPath=/data/kvConfig.json]
          env:
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
          ports:
            - { name: clients, containerPort: 9876 }
          readinessProbe:
            tcpSocket: { port: clients }
            periodSeconds: 2
          livenessProbe:
            tcpSocket: { port: clients }
            failureThreshold: 6
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: settings, mountPath: /etc/ringledger, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: settings
          secret:
            secretName: ringledger
            defaultMode: 0440
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
