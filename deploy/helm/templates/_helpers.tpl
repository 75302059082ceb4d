{{/* The broker groups as a JSON list, with their defaults and Kubernetes names. */}}
{{- define "ringledger.groups" -}}
{{- $groups := list }}
{{- $common := deepCopy .Values.broker.settings }}
{{- if and .Values.broker.spreadLeaders (not .Values.existingSecret) }}
{{- $_ := merge $common (dict "preferredLeaderId" "n0") }}
{{- end }}
{{- $store := .Values.objectStore | default dict }}
{{- if $store.bucket }}
{{- /* The broker warns about an empty value. */}}
{{- range $key, $value := pick $store "bucket" "prefix" "endpoint" "region" "pathStyle" }}
{{- with toString $value }}{{ $_ := merge $common (dict (print "objectStore" (title $key)) .) }}{{ end }}
{{- end }}
{{- end }}
{{- range $name, $own := .Values.brokerGroups }}
{{- if not (kindIs "invalid" $own) }}
{{- $isFirst := eq $name "broker-a" }}
{{- $set := ternary $.Release.Name (printf "%s-%s" $.Release.Name $name) $isFirst }}
{{- /* Earlier charts gave a witness three data replicas, and scaling changes no Raft membership. */}}
{{- $replicas := $own.replicas | default 3 }}
{{- if and $own.witness (not $own.replicas) }}
{{- $installed := lookup "apps/v1" "StatefulSet" $.Release.Namespace $set }}
{{- /* The volumes of an uninstalled release remain. */}}
{{- $third := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-2" $set) }}
{{- $replicas = dig "metadata" "annotations" "ringledger/replicas" (empty $third | ternary 2 3) $installed | int }}
{{- end }}
{{- $groups = append $groups (dict
  "name" $name
  "set" $set
  "front" (and ($.Values.relay).enabled ($.Values.relay).serves | empty | ternary $set (printf "%s-relay" $set))
  "file" (ternary "broker.conf" (printf "%s.conf" $name) $isFirst)
  "replicas" $replicas
  "witnessSet" ($own.witness | default false | ternary (printf "%s-witness" $set) "")
  "settings" (mergeOverwrite (deepCopy $common) ($own.settings | default dict))
  "externalHost" ($own.externalHost | default "")
  "backupClaim" ($own.backupClaim | default $.Values.backup.claim)
  "inMaintenance" (regexMatch (printf "^%s-[0-9]$" $set) $.Values.maintenance)) }}
{{- end }}
{{- end }}
{{- toJson $groups }}
{{- end }}

{{/* Selects the pods of a broker group, with its witness. Takes the broker group. */}}
{{- define "ringledger.selector" -}}
{{- if .witnessSet -}}
matchExpressions: [{ key: app, operator: In, values: [{{ .set }}, {{ .witnessSet }}] }]
{{- else -}}
matchLabels: { app: {{ .set }} }
{{- end }}
{{- end }}

{{/* The Service of a group address. Takes the broker group, whose front is its brokers or its relays. */}}
{{- define "ringledger.groupService" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .set }}-group
spec:
  selector: { app: {{ .front }} }
  ports:
    - { name: group, port: 10901, targetPort: group }
    # The VIP channel, which Java clients up to 4.4.0 use.
    - { name: vip, port: 10899 }
{{- end }}

{{- define "ringledger.nameServers" -}}
{{- range $at := until (int .Values.nameServer.replicas) }}
{{- if $at }};{{ end }}{{ $.Release.Name }}-namesrv-{{ $at }}.{{ $.Release.Name }}-namesrv:9876
{{- end }}
{{- end }}

{{/* Takes a list of the root and a Secret's name and key. Its value is generated only once. */}}
{{- define "ringledger.password" -}}
{{- $secret := lookup "v1" "Secret" (first .).Release.Namespace (index . 1) }}
{{- dig "data" (last .) "" $secret | b64dec | default (randAlphaNum 24) }}
{{- end }}

{{/* Settings as lines. Helm reads every number as a float, which only JSON prints in full. */}}
{{- define "ringledger.properties" -}}
{{- range $key, $value := . }}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value) }}
{{- end }}
{{- end }}

{{/* The start of a pod's spec. Takes a list of the root and the values with its placement. */}}
{{- define "ringledger.pod" -}}
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets:
{{- range . }}
  - name: {{ quote . }}
{{- end }}
{{- end }}
{{- with (last .).nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with (last .).tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* What all containers have. Takes a list of the root and the values with its resources. */}}
{{- define "ringledger.container" -}}
{{- $root := first . -}}
image: {{ $root.Values.image.repository }}:{{ $root.Values.image.tag | default $root.Chart.AppVersion }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
resources:
  {{- toYaml (last .).resources | nindent 2 }}
{{- end }}

{{/* Servers, mqadmin and the console all read TLS settings from JAVA_OPT. Takes a list of the root and a role. */}}
{{- define "ringledger.env" -}}
{{- $tls := (first .).Values.tls }}
{{- $role := last . -}}
- name: POD_NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
{{- $options := list }}
{{- if $tls.existingSecret }}
{{- $options = list "tls.client.authServer=true" "tls.client.trustCertPath=/etc/tls/ca.crt" }}
{{- /* While servers are permissive, some may still lack the certificate. */}}
{{- if eq $tls.mode "enforcing" }}{{ $options = append $options "tls.enable=true" }}{{ end }}
{{- if ne $role "client" }}
{{- $options = concat $options (list (print "tls.server.mode=" $tls.mode) "tls.server.certPath=/etc/tls/tls.crt" "tls.server.keyPath=/etc/tls/tls.key") }}
{{- end }}
{{- end }}
{{- if and $tls.peerSecret (eq $role "broker") }}
{{- $options = concat $options (list (print "tls.peer.mode=" $tls.peerMode) "tls.peer.certPath=/etc/peer-tls/tls.crt" "tls.peer.keyPath=/etc/peer-tls/tls.key" "tls.peer.trustCertPath=/etc/peer-tls/ca.crt") }}
{{- end }}
{{- with $options }}
- name: JAVA_OPT
  value: -D{{ join " -D" . }}
{{- end }}
{{- end }}

{{/* The variable with the token of a metrics port. Takes the root. An existingSecret may lack the key. */}}
{{- define "ringledger.metricsToken" -}}
{{- if .Values.auth.enabled }}
- name: RINGLEDGER_METRICS_TOKEN
  valueFrom: { secretKeyRef: { name: {{ .Values.existingSecret | default .Release.Name }}, key: metrics-token, optional: true } }
{{- end }}
{{- end }}

{{/* The mounts of ringledger.volumes. Takes a list of the root and a role. */}}
{{- define "ringledger.mounts" -}}
{{- $tls := (first .).Values.tls -}}
- { name: tmp, mountPath: /tmp }
{{- if $tls.existingSecret }}
- { name: tls, mountPath: /etc/tls, readOnly: true }
{{- end }}
{{- if and $tls.peerSecret (eq (last .) "broker") }}
- { name: peer-tls, mountPath: /etc/peer-tls, readOnly: true }
{{- end }}
{{- end }}

{{/* Takes a list of the root and a role. A client gets no private key. */}}
{{- define "ringledger.volumes" -}}
{{- $tls := (first .).Values.tls -}}
- { name: tmp, emptyDir: {} }
{{- with $tls.existingSecret }}
- name: tls
  secret:
    secretName: {{ quote . }}
    defaultMode: 0440
    {{- if eq (last $) "client" }}
    items: [{ key: ca.crt, path: ca.crt }]
    {{- end }}
{{- end }}
{{- if and $tls.peerSecret (eq (last .) "broker") }}
- name: peer-tls
  secret: { secretName: {{ quote $tls.peerSecret }}, defaultMode: 0440 }
{{- end }}
{{- end }}

{{/* The volume for /etc/ringledger. Takes a list of the root and the file that becomes broker.conf. */}}
{{- define "ringledger.settings" -}}
{{- $root := first . -}}
- name: settings
  secret:
    secretName: {{ $root.Values.existingSecret | default $root.Release.Name }}
    defaultMode: 0440
    {{- if ne (last .) "broker.conf" }}
    items:
      - { key: {{ last . }}, path: broker.conf }
      - { key: admin.env, path: admin.env }
    {{- end }}
{{- end }}

{{/* The spec of a pod with one replica's store, but no broker. Takes root, group, pod, script and isReadOnly. */}}
{{- define "ringledger.storePod" -}}
{{ include "ringledger.pod" (list .root .root.Values.broker) }}
# mqadmin finds the replica in dLegerPeers by this name.
hostname: {{ .pod }}
{{- with (.root.Values.objectStore).serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
restartPolicy: Never
containers:
  - name: store
    {{- include "ringledger.container" (list .root .root.Values.jobs) | nindent 4 }}
    command:
      - sh
      - -ec
      - |
        {{- .script | trim | nindent 8 }}
    {{- with (.root.Values.objectStore).existingSecret }}
    envFrom: [{ secretRef: { name: {{ quote . }} } }]
    {{- end }}
    volumeMounts:
      - { name: data, mountPath: /data, readOnly: {{ .isReadOnly }} }
      - { name: backup, mountPath: /backup }
      - { name: settings, mountPath: /etc/ringledger, readOnly: true }
      - { name: tmp, mountPath: /tmp }
volumes:
  - name: data
    persistentVolumeClaim: { claimName: data-{{ .pod }} }
  - name: backup
    {{- if .group.backupClaim }}
    persistentVolumeClaim: { claimName: {{ quote .group.backupClaim }} }
    {{- else }}
    emptyDir: {}
    {{- end }}
  {{- include "ringledger.settings" (list .root .group.file) | nindent 2 }}
  - { name: tmp, emptyDir: {} }
{{- end }}

{{/* The spec of a pod that runs mqadmin once the cluster is up. Takes root, script and optionally env. */}}
{{- define "ringledger.adminPod" -}}
{{- $role := list .root "client" }}
{{- $names := list }}
{{- range include "ringledger.groups" .root | fromJsonArray }}{{ $names = append $names .name }}{{ end -}}
{{ include "ringledger.pod" (list .root .root.Values.broker) }}
restartPolicy: Never
containers:
  - name: mqadmin
    {{- include "ringledger.container" (list .root .root.Values.jobs) | nindent 4 }}
    command:
      - sh
      - -ec
      - |
        . /etc/ringledger/admin.env
        cluster={{ .root.Values.clusterName }}
        groups='{{ join " " $names }}'
        mqadmin doctor --wait 240 --expect {{ join "," $names }}
        {{- .script | trim | nindent 8 }}
    env:
      {{- include "ringledger.env" $role | nindent 6 }}
      {{- with .env }}{{ toYaml . | nindent 6 }}{{ end }}
    volumeMounts:
      - { name: settings, mountPath: /etc/ringledger, readOnly: true }
      {{- include "ringledger.mounts" $role | nindent 6 }}
volumes:
  {{- include "ringledger.settings" (list .root "broker.conf") | nindent 2 }}
  {{- include "ringledger.volumes" $role | nindent 2 }}
{{- end }}
