{{- if not .Values.existingSecret }}
{{- $credentials := printf "%s-credentials" .Release.Name }}
{{- $admin := include "ringledger.password" (list . $credentials "admin") }}
{{- $node := include "ringledger.password" (list . $credentials "node") }}
{{- $metrics := include "ringledger.password" (list . $credentials "metrics") }}
{{- $users := dict }}
{{- if .Values.auth.enabled }}
{{- $users = dict
  "authenticationEnabled" true
  "initAuthenticationUser" (dict "username" "admin" "password" $admin)
  "innerClientAuthenticationCredentials" (dict "accessKey" "node" "secretKey" $node) }}
# The volumes outlive the release, and the log in them has these passwords.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $credentials }}
  annotations: { helm.sh/resource-policy: keep }
data:
  admin: {{ b64enc $admin }}
  node: {{ b64enc $node }}
  metrics: {{ b64enc $metrics }}
---
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
data:
  {{- $nameServers := include "ringledger.nameServers" . }}
  {{- range $group := include "ringledger.groups" . | fromJsonArray }}
  {{- $peers := list }}
  {{- range $at := until (int .replicas) }}
  {{- $peers = append $peers (printf "n%d-%s-%d.%s:40911" $at $group.set $at $group.set) }}
  {{- end }}
  {{- with .witnessSet }}
  {{- $peers = append $peers (printf "n9-%s-0.%s:40911" . .) }}
  {{- end }}
  {{- $own := dict
    "brokerClusterName" $.Values.clusterName
    "brokerName" .name
    "namesrvAddr" $nameServers
    "dLegerPeers" (join ";" $peers)
    "foundingWaitMs" -1
    "cleanFileForciblyEnable" false
    "storePathRootDir" "/data"
    "authorizationEnabled" $.Values.auth.enabled }}
  {{- if .witnessSet }}
  {{- $_ := set $own "dLegerWitnesses" "n9" }}
  {{- end }}
  {{ .file }}: {{ include "ringledger.properties" (mergeOverwrite $own $users .settings) | printf "%s\n" | b64enc }}
  {{- end }}
  namesrv.conf: {{ include "ringledger.properties" $users | printf "%s\n" | b64enc }}
  {{- if .Values.auth.enabled }}
  metrics-token: {{ b64enc $metrics }}
  {{- end }}
  {{- $keys := ternary (printf " ROCKETMQ_ACCESS_KEY=admin ROCKETMQ_SECRET_KEY=%s" (replace "'" "'\\''" $admin | squote)) "" .Values.auth.enabled }}
  admin.env: {{ printf "export NAMESRV_ADDR='%s'%s\n" $nameServers $keys | b64enc }}
{{- end }}
