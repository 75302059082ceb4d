{{- if .Values.external.enabled }}
{{- $services := list (dict "app" (printf "%s-namesrv" .Release.Name) "host" .Values.external.nameServerHost "port" 9876) }}
{{- range include "ringledger.groups" . | fromJsonArray }}
{{- $services = append $services (dict "app" .set "front" .front "host" .externalHost "port" 10901) }}
{{- end }}
{{- range $services }}
{{- $isAddress := regexMatch "^[0-9.]+$|:" .host }}
{{- $annotations := deepCopy $.Values.external.annotations }}
{{- if and .host (not $isAddress) }}
{{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" .host }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .app }}-external
  annotations: {{ toJson $annotations }}
spec:
  type: LoadBalancer
  {{- if $isAddress }}
  loadBalancerIP: {{ quote .host }}
  {{- end }}
  {{- with $.Values.external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: { app: {{ .front | default .app }} }
  ports:
    - { name: clients, port: {{ .port }} }
    {{- if eq .port 10901 }}
    - { name: vip, port: 10899 }
    {{- end }}
{{- end }}
{{- end }}
