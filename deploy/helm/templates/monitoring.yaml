{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchExpressions:
      - key: app
        operator: In
        values:
          {{- range include "ringledger.groups" . | fromJsonArray }}
          - {{ .set }}
          {{- if ($.Values.relay).enabled }}
          - {{ .set }}-relay
          {{- end }}
          {{- end }}
          {{- if (.Values.sqs).enabled }}
          - {{ .Release.Name }}-sqs
          {{- end }}
  endpoints:
    - port: metrics
      {{- if .Values.auth.enabled }}
      authorization:
        credentials: { name: {{ .Values.existingSecret | default .Release.Name }}, key: metrics-token }
      {{- end }}
      relabelings:
        # A pod keeps its name but not its address.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  {{- .Files.Get "files/alert-rules.yml" | nindent 2 }}
{{- end }}
