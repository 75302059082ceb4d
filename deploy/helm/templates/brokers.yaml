{{- /* The pod template of a broker group. Takes a list of the root, whether it is the witness's, and the broker group. */}}
{{- define "ringledger.brokerTemplate" }}
{{- $root := first . }}
{{- $role := list $root "broker" }}
{{- $isWitness := index . 1 }}
{{- $values := $root.Values.broker }}
{{- if $isWitness }}{{ $values = merge (pick $values "requireSpread" "topologyKey") $root.Values.witness }}{{ end }}
{{- with last . }}
    metadata:
      labels: { app: {{ ternary .witnessSet .set $isWitness }}{{ if $values.spreadLeaders }}, ringledger/brokers: {{ quote $root.Release.Name }}{{ end }} }
      annotations:
        {{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "5557" }}
        {{- if not $root.Values.existingSecret }}
        {{- $inputs := list .settings $root.Values.clusterName $root.Values.auth $root.Values.nameServer.replicas }}
        {{- $_ := set $annotations "checksum/settings" (toJson $inputs | sha256sum) }}
        {{- end }}
        {{- mergeOverwrite $annotations $values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "ringledger.pod" (list $root $values) | nindent 6 }}
      {{- $store := $isWitness | ternary dict ($root.Values.objectStore | default dict) }}
      {{- with $store.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      # The preStop hook, 15 s, and stopGraceMs.
      terminationGracePeriodSeconds: {{ add 60 (div (.settings.stopGraceMs | default 0 | int) 1000) }}
      affinity:
        podAntiAffinity:
          {{- if $values.requireSpread }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ $values.topologyKey }}
              labelSelector:
                {{ include "ringledger.selector" . }}
          {{- else }}
          # Two replicas on one node fail together, but a pod that cannot be scheduled has failed already.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ $values.topologyKey }}
                labelSelector:
                  {{ include "ringledger.selector" . }}
          {{- end }}
          {{- if $values.spreadLeaders }}
          {{- if $values.requireSpread }}
          preferredDuringSchedulingIgnoredDuringExecution:
          {{- end }}
            # Pods with the same ordinal avoid each other, but less than the replicas of one broker group.
            - weight: 10
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { ringledger/brokers: {{ quote $root.Release.Name }} }
                matchLabelKeys: [apps.kubernetes.io/pod-index]
          {{- end }}
      containers:
        - name: broker
          {{- include "ringledger.container" (list $root $values) | nindent 10 }}
          # A replica finds itself in dLegerPeers by the name of its pod.
          command:
            - mqbroker
            - -c
            - /etc/ringledger/broker.conf
            - storePathRootDir=/data
            - metricsPromExporterHost=0.0.0.0
            - metricsPromExporterPort=5557
            {{- /* Not in the Secret, which pods of 0.7.0 also read during an upgrade. They would reject the key. */}}
            {{- if not $root.Values.auth.enabled }}
            - allowAnonymous=true
            {{- end }}
            {{- $host := .externalHost | default (printf "%s-group.$(POD_NAMESPACE).svc" .set) }}
            - groupAddress={{ contains ":" $host | ternary (printf "[%s]" $host) $host }}:10901
            {{- if $root.Values.ipv6 }}
            - brokerIP1=$(POD_IP)
            {{- end }}
          env:
            {{- with include "ringledger.metricsToken" $root }}{{ trim . | nindent 12 }}{{ end }}
            {{- include "ringledger.env" $role | nindent 12 }}
            {{- if $root.Values.ipv6 }}
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            {{- end }}
          {{- with $store.existingSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          ports:
            {{- if not $isWitness }}
            - { name: clients, containerPort: 10911 }
            - { name: group, containerPort: 10901 }
            {{- end }}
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
            {{- include "ringledger.mounts" $role | nindent 12 }}
      volumes:
        {{- include "ringledger.settings" (list $root .file) | nindent 8 }}
        {{- include "ringledger.volumes" $role | nindent 8 }}
{{- end }}
{{- end }}

{{- /* Takes the values of a storage. */}}
{{- define "ringledger.claimTemplates" -}}
volumeClaimTemplates:
  - metadata: { name: data }
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .className }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources: { requests: { storage: {{ .size }} } }
{{- end }}

{{- range include "ringledger.groups" . | fromJsonArray }}
{{- $template := include "ringledger.brokerTemplate" (list $ false .) }}
{{- if not .inMaintenance }}
{{- include "ringledger.checkRestart" (dict "root" $ "set" .set "template" $template "replicas" .replicas "needsMajority" true "witnessSet" .witnessSet) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .set }}
  labels: { app: {{ .set }} }
spec:
  clusterIP: None
  # The replicas find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: {{ .set }} }
  ports:
    - { name: clients, port: 10911 }
    - { name: members, port: 40911 }
    - { name: metrics, port: 5557 }
{{- if eq .front .set }}
---
# The group address, which routes name as the master. Every ready replica forwards its connections to the leader.
{{ include "ringledger.groupService" . }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .set }}
  annotations:
    ringledger/replicas: "{{ .replicas }}"
    checksum/template: "{{ sha256sum $template }}"
spec:
  serviceName: {{ .set }}
  replicas: {{ ternary 0 .replicas .inMaintenance }}
  # The first start of a broker group waits for all replicas.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: {{ .set }} }
  template:
    {{- $template }}
  {{- include "ringledger.claimTemplates" $.Values.broker.storage | nindent 2 }}
{{- if .witnessSet }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .witnessSet }}
  labels: { app: {{ .set }} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ .witnessSet }} }
  ports:
    - { name: members, port: 40911 }
    - { name: metrics, port: 5557 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .witnessSet }}
spec:
  serviceName: {{ .witnessSet }}
  replicas: {{ ternary 0 1 .inMaintenance }}
  podManagementPolicy: Parallel
  # Two StatefulSets would update at the same time, and leave one replica of three. A job updates this one.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app: {{ .witnessSet }} }
  template:
    {{- include "ringledger.brokerTemplate" (list $ true .) }}
  {{- include "ringledger.claimTemplates" $.Values.witness.storage | nindent 2 }}
{{- end }}
{{- if gt (int .replicas) 1 }}
---
# Writes need a majority of the replicas.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .set }}
spec:
  minAvailable: {{ add1 (div (add .replicas (empty .witnessSet | ternary 0 1)) 2) }}
  selector:
    {{ include "ringledger.selector" . }}
{{- end }}
{{- if $.Values.networkPolicy.enabled }}
---
# Port 40911 carries replication, so only brokers may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .set }}
spec:
  podSelector:
    {{ include "ringledger.selector" . }}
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
            {{ include "ringledger.selector" . }}
{{- end }}
{{- end }}
