# Refuses `helm uninstall` while pods use the network. The agents' account may list pods, and still exists at that time.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "heddle.metadata" (list . "removal-check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    spec:
      {{- include "heddle.job" . | nindent 6 }}
      serviceAccountName: heddle-agent
      containers:
        - name: check
          {{- include "heddle.image" . | nindent 10 }}
          args:
            - kubernetes
            - check-removal
            {{- /* With join.servers, only the fabric's servers know the pools, so every pod counts. */}}
            {{- if not .Values.join.servers }}
            {{- range .Values.pods.pools }}
            - --pool={{ . }}
            {{- end }}
            {{- end }}
          {{- with .Values.agent.env }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- include "heddle.unprivileged" . | nindent 10 }}
