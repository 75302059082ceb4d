{{- if (.Values.sqs).enabled }}
{{- $name := printf "%s-sqs" .Release.Name }}
{{- $role := list . "sqs" }}
{{- $values := .Values.sqs }}
{{- $groups := include "ringledger.groups" . | fromJsonArray -}}
# The gateway for SQS clients. It is stateless, and has the brokers' credentials.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  {{- /* Without brokers no gateway is ready, and an upgrade with --wait would fail. */}}
  replicas: {{ empty .Values.maintenance | ternary $values.replicas 0 }}
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app: {{ $name }} }
  template:
    metadata:
      labels: { app: {{ $name }} }
      annotations:
        {{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "5555" }}
        {{- mergeOverwrite $annotations $values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "ringledger.pod" (list . $values) | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: {{ $name }} }
      containers:
        - name: sqs
          {{- include "ringledger.container" (list . $values) | nindent 10 }}
          command:
            - ringledger
            - sqs
            - --configFile=/etc/ringledger/broker.conf
            - --namesrvAddr={{ include "ringledger.nameServers" . }}
            - {{ if .Values.ipv6 }}"--host=::"{{ else }}--host=0.0.0.0{{ end }}
            - --metrics={{ ternary "[::]" "0.0.0.0" .Values.ipv6 }}:5555
            # The Service sends new connections to a terminating pod until every node has seen the change.
            - --stop-delay=3000
            {{- with $values.publicUrl }}
            - {{ printf "--public-url=%s" . | quote }}
            {{- end }}
          env:
            {{- with include "ringledger.metricsToken" $ }}{{ trim . | nindent 12 }}{{ end }}
            {{- include "ringledger.env" $role | nindent 12 }}
          ports:
            - { name: sqs, containerPort: 9324 }
            - { name: metrics, containerPort: 5555 }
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
            - { name: settings, mountPath: /etc/ringledger, readOnly: true }
            {{- include "ringledger.mounts" $role | nindent 12 }}
      volumes:
        {{- include "ringledger.settings" (list . (first $groups).file) | nindent 8 }}
        {{- include "ringledger.volumes" $role | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: { app: {{ $name }} }
spec:
  selector: { app: {{ $name }} }
  ports:
    - { name: sqs, port: 9324 }
    - { name: metrics, port: 5555 }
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
{{- end }}
