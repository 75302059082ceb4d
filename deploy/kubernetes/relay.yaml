# Generated from deploy/helm by `npm run manifests`.
# Two relays as the group address (docs/operate/relay.md). Apply it after ringledger.yaml, whose Service ringledger-group it changes.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ringledger-relay
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: ringledger-relay }
---
apiVersion: v1
kind: Service
metadata:
  name: ringledger-relay
  labels: { app: ringledger-relay }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: ringledger-relay }
  ports:
    - { name: metrics, port: 5556 }
---
# The group address, which routes name as the master.
apiVersion: v1
kind: Service
metadata:
  name: ringledger-group
spec:
  selector: { app: ringledger-relay }
  ports:
    - { name: group, port: 10901, targetPort: group }
    # The VIP channel, which Java clients up to 4.4.0 use.
    - { name: vip, port: 10899 }
---
# Keeps the clients' connections open during a failover. It is stateless, and needs no credentials.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ringledger-relay
spec:
  replicas: 2
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app: ringledger-relay }
  template:
    metadata:
      labels: { app: ringledger-relay }
      annotations:
        prometheus.io/port: "5556"
        prometheus.io/scrape: "true"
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
          # A relay that fails together with the leader shortens no pause.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchExpressions: [{ key: app, operator: In, values: [ringledger-relay, ringledger] }]
      containers:
        - name: relay
          image: ringledger:0.8.0-dev
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            limits:
              memory: 768Mi
            requests:
              cpu: 250m
              memory: 256Mi
          command:
            - ringledger
            - relay
            - -n
            - ringledger-namesrv-0.ringledger-namesrv:9876;ringledger-namesrv-1.ringledger-namesrv:9876
            - -b
            - broker-a
            - --listen=0.0.0.0:10901
            - --metrics=0.0.0.0:5556
            # The Service sends new connections to a terminating pod until every node has seen the change.
            - --stop-delay=3000
          env:
            - name: RINGLEDGER_METRICS_TOKEN
              valueFrom: { secretKeyRef: { name: ringledger, key: metrics-token, optional: true } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
          ports:
            - { name: group, containerPort: 10901 }
            - { name: metrics, containerPort: 5556 }
          livenessProbe:
            httpGet: { path: /-/healthy, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /-/ready, port: metrics }
            periodSeconds: 1
            failureThreshold: 3
            timeoutSeconds: 5
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
