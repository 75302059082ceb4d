{{- range include "ringledger.groups" . | fromJsonArray }}
{{- if and .witnessSet (not .inMaintenance) (dig "updateJob" true $.Values.witness) }}
{{- $name := printf "%s-update" .witnessSet }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ .set }}, {{ .witnessSet }}], verbs: [get] }
  - { apiGroups: [""], resources: [pods], resourceNames: [{{ .witnessSet }}-0], verbs: [get, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace }} }]
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  annotations:
    helm.sh/hook: post-upgrade,post-rollback
    # Before the job for users, which waits for a healthy cluster.
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: 3600
  template:
    spec:
      {{- $pod := include "ringledger.pod" (list $ $.Values.broker) | fromYaml }}
      {{- set $pod "automountServiceAccountToken" true | toYaml | nindent 6 }}
      serviceAccountName: {{ $name }}
      restartPolicy: Never
      containers:
        - name: update
          {{- include "ringledger.container" (list $ $.Values.jobs) | nindent 10 }}
          command:
            - node
            - --input-type=module
            - --eval
            - |
              {{- $.Files.Get "files/update-witness.mjs" | trim | nindent 14 }}
          env:
            - { name: NAMESPACE, value: {{ quote $.Release.Namespace }} }
            - { name: DATA_SET, value: {{ .set }} }
            - { name: WITNESS_SET, value: {{ .witnessSet }} }
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
{{- end }}
{{- end }}
