{{- define "heddle.removal" -}}
{{ include "heddle.metadata" (list (first .) "removal") }}
annotations:
  helm.sh/hook: post-delete
  helm.sh/hook-weight: "{{ index . 1 }}"
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "heddle.removal" (list . 0) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "heddle.removal" (list . 0) | nindent 2 }}
rules:
  # Wait until the agents are gone, and until every node is clean.
  - { apiGroups: [apps], resources: [daemonsets], resourceNames: [heddle-agent, heddle-removal], verbs: [get] }
  - { apiGroups: [""], resources: [pods], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "heddle.removal" (list . 0) | nindent 2 }}
{{ include "heddle.binding" (list . "removal" "Role") }}
---
# A pod is ready when its node is clean.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "heddle.removal" (list . 1) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "heddle.labels" "removal" | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "heddle.labels" "removal" | nindent 8 }}
    spec:
      {{- include "heddle.pod" . | nindent 6 }}
      tolerations: [{ operator: Exists }]
      serviceAccountName: heddle-removal
      priorityClassName: system-node-critical
      nodeSelector: { kubernetes.io/os: linux }
      terminationGracePeriodSeconds: 1
      initContainers:
        # Fails while Heddle is installed, so that the steps below do not run.
        - name: begin
          {{- include "heddle.image" . | nindent 10 }}
          args: [kubernetes, begin-removal, --namespace={{ .Release.Namespace }}, --node=$(NODE_NAME)]
          env:
            {{- include "heddle.nodeEnv" . | nindent 12 }}
            {{- with .Values.agent.env }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- include "heddle.unprivileged" . | nindent 10 }}
        - name: remove-plugin
          {{- include "heddle.image" . | nindent 10 }}
          args: [cni, uninstall]
          {{- include "heddle.root" (list "DAC_OVERRIDE") | nindent 10 }}
          volumeMounts:
            - { name: cni-bin, mountPath: /opt/cni/bin }
            - { name: cni-conf, mountPath: /etc/cni/net.d }
        - name: purge
          {{- include "heddle.image" . | nindent 10 }}
          args: [down, --purge, --force, --yes, --data-dir=/host/var/lib/heddle-agent]
          securityContext: { privileged: true }
          volumeMounts:
            - { name: lib, mountPath: /host/var/lib, mountPropagation: HostToContainer }
            - { name: run, mountPath: /run/heddle }
        # The store in /var/lib/heddle-server and its backups stay.
        - name: remove-data
          {{- include "heddle.image" . | nindent 10 }}
          command: [rm, -rf, /host/var/lib/heddle-agent]
          {{- include "heddle.root" (list "DAC_OVERRIDE") | nindent 10 }}
          volumeMounts:
            - { name: lib, mountPath: /host/var/lib, mountPropagation: HostToContainer }
      containers:
        - name: done
          {{- include "heddle.image" . | nindent 10 }}
          command: [sleep, infinity]
          {{- include "heddle.unprivileged" . | nindent 10 }}
      volumes:
        - { name: lib, hostPath: { path: /var/lib } }
        - { name: run, hostPath: { path: /run/heddle, type: DirectoryOrCreate } }
        - { name: cni-bin, hostPath: { path: {{ .Values.cni.binDir }}, type: DirectoryOrCreate } }
        - { name: cni-conf, hostPath: { path: {{ .Values.cni.confDir }}, type: DirectoryOrCreate } }
---
# Completes when all nodes are clean. Otherwise it fails, and its log names the others.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "heddle.removal" (list . 2) | nindent 2 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    spec:
      {{- include "heddle.job" . | nindent 6 }}
      serviceAccountName: heddle-removal
      containers:
        - name: finish
          {{- include "heddle.image" . | nindent 10 }}
          args: [kubernetes, finish-removal, --namespace={{ .Release.Namespace }}]
          {{- with .Values.agent.env }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- include "heddle.unprivileged" . | nindent 10 }}
