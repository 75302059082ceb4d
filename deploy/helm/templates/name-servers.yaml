{{- /* The pod template of the name servers. */}}
{{- define "ringledger.nameServerTemplate" }}
{{- $name := printf "%s-namesrv" .Release.Name }}
{{- $role := list . "namesrv" }}
{{- $values := .Values.nameServer }}
    metadata:
      labels: { app: {{ $name }} }
      {{- $annotations := deepCopy $values.podAnnotations }}
      {{- if not .Values.existingSecret }}
      {{- $_ := set $annotations "checksum/settings" (toJson .Values.auth | sha256sum) }}
      {{- end }}
      {{- with $annotations }}
      annotations: {{ toJson . }}
      {{- end }}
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
        - name: namesrv
          {{- include "ringledger.container" (list . $values) | nindent 10 }}
          command: [mqnamesrv, -c, /etc/ringledger/namesrv.conf, kvConfigPath=/data/kvConfig.json{{ if .Values.ipv6 }}, "bindAddress=::"{{ end }}{{ if not .Values.auth.enabled }}, allowAnonymous=true{{ end }}]
          env:
            {{- include "ringledger.env" $role | nindent 12 }}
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
            {{- include "ringledger.mounts" $role | nindent 12 }}
      volumes:
        {{- include "ringledger.settings" (list . "broker.conf") | nindent 8 }}
        {{- include "ringledger.volumes" $role | nindent 8 }}
{{- end }}

{{- $name := printf "%s-namesrv" .Release.Name }}
{{- $values := .Values.nameServer }}
{{- $template := include "ringledger.nameServerTemplate" . }}
{{- include "ringledger.checkRestart" (dict "root" . "set" $name "template" $template "replicas" $values.replicas "needsMajority" false) -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ $name }} }
  ports:
    - { name: clients, port: 9876 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  annotations:
    checksum/template: "{{ sha256sum $template }}"
spec:
  serviceName: {{ $name }}
  replicas: {{ $values.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: {{ $name }} }
  template:
    {{- $template }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ $values.storage.size }} } }
{{- if gt (int $values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  minAvailable: 1
  selector:
    matchLabels: { app: {{ $name }} }
{{- end }}
