{{- if .Values.console.enabled }}
{{- $name := printf "%s-console" .Release.Name }}
{{- $role := list . "client" }}
{{- $values := .Values.console -}}
# The web console. It is stateless, and visitors sign in with a user's keys.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  selector:
    matchLabels: { app: {{ $name }} }
  template:
    metadata:
      labels: { app: {{ $name }} }
      {{- with $values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "ringledger.pod" (list . $values) | nindent 6 }}
      containers:
        - name: console
          {{- include "ringledger.container" (list . $values) | nindent 10 }}
          command:
            - ringledger
            - console
            - {{ if .Values.ipv6 }}"--host=::"{{ else }}--host=0.0.0.0{{ end }}
            {{- range prepend $values.hosts $name }}
            - --name={{ . }}
            {{- end }}
            - --namesrvAddr={{ include "ringledger.nameServers" . }}
          env:
            {{- include "ringledger.env" $role | nindent 12 }}
          ports:
            - { name: page, containerPort: 9877 }
          readinessProbe:
            tcpSocket: { port: page }
          volumeMounts:
            {{- include "ringledger.mounts" $role | nindent 12 }}
      volumes:
        {{- include "ringledger.volumes" $role | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  selector: { app: {{ $name }} }
  ports:
    - { name: page, port: 9877 }
{{- end }}
