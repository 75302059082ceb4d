{{- if (.Values.relay).enabled }}
{{- $role := list . "relay" }}
{{- $values := .Values.relay }}
{{- $everywhere := ternary "[::]" "0.0.0.0" .Values.ipv6 }}
{{- range include "ringledger.groups" . | fromJsonArray }}
{{- $name := printf "%s-relay" .set }}
---
# Keeps the clients' connections open during a failover. It is stateless, and needs no credentials.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  {{- /* Without a leader no relay is ready, and an upgrade with --wait would fail. */}}
  replicas: {{ ternary 0 $values.replicas .inMaintenance }}
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app: {{ $name }} }
  template:
    metadata:
      labels: { app: {{ $name }} }
      annotations:
        {{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "5556" }}
        {{- mergeOverwrite $annotations $values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "ringledger.pod" (list $ $values) | nindent 6 }}
      affinity:
        podAntiAffinity:
          # A relay that fails together with the leader shortens no pause.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchExpressions: [{ key: app, operator: In, values: [{{ $name }}, {{ .set }}] }]
      containers:
        - name: relay
          {{- include "ringledger.container" (list $ $values) | nindent 10 }}
          command:
            - ringledger
            - relay
            - -n
            - {{ include "ringledger.nameServers" $ }}
            - -b
            - {{ .name }}
            - --listen={{ $everywhere }}:10901
            - --metrics={{ $everywhere }}:5556
            # The Service sends new connections to a terminating pod until every node has seen the change.
            - --stop-delay=3000
          env:
            {{- with include "ringledger.metricsToken" $ }}{{ trim . | nindent 12 }}{{ end }}
            {{- include "ringledger.env" $role | nindent 12 }}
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
            {{- include "ringledger.mounts" $role | nindent 12 }}
      volumes:
        {{- include "ringledger.volumes" $role | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: { app: {{ $name }} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ $name }} }
  ports:
    - { name: metrics, port: 5556 }
{{- if gt (int $values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: {{ $name }} }
{{- end }}
{{- if ne .front .set }}
---
# The group address, which routes name as the master.
{{ include "ringledger.groupService" . }}
{{- end }}
{{- end }}
{{- end }}
