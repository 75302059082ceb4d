# Generated from deploy/helm by `npm run manifests`.
# A pod with the store of ringledger-0, for `mqadmin store` while the brokers are stopped.
apiVersion: v1
kind: Pod
metadata:
  name: ringledger-maintenance
spec:
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  # mqadmin finds the replica in dLegerPeers by this name.
  hostname: ringledger-0
  restartPolicy: Never
  containers:
    - name: store
      image: ringledger:0.8.0-dev
      imagePullPolicy: IfNotPresent
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      resources:
        limits:
          memory: 1Gi
        requests:
          cpu: 100m
          memory: 256Mi
      command:
        - sh
        - -ec
        - |
          trap exit TERM
          sleep infinity &
          wait
      volumeMounts:
        - { name: data, mountPath: /data, readOnly: false }
        - { name: backup, mountPath: /backup }
        - { name: settings, mountPath: /etc/ringledger, readOnly: true }
        - { name: tmp, mountPath: /tmp }
  volumes:
    - name: data
      persistentVolumeClaim: { claimName: data-ringledger-0 }
    - name: backup
      emptyDir: {}
    - name: settings
      secret:
        secretName: ringledger
        defaultMode: 0440
    - { name: tmp, emptyDir: {} }
