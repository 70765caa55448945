{{- if not .Values.join.servers }}
{{- $nodes := .Values.server.nodes }}
{{- $isEmbedded := not (or .Values.etcd.endpoints $nodes) }}
apiVersion: v1
kind: Service
metadata:
  {{- include "heddle.metadata" (list . "server") | nindent 2 }}
spec:
  selector:
    {{- include "heddle.labels" "server" | nindent 4 }}
  ports:
    - { name: control, port: {{ .Values.server.port }} }
  {{- if $isEmbedded }}
  publishNotReadyAddresses: true
  {{- end }}
---
{{- if $isEmbedded }}
# The first start of the server adds a node affinity to this volume, so the server always returns to its store.
apiVersion: v1
kind: PersistentVolume
metadata:
  {{- include "heddle.clusterMetadata" "store" | nindent 2 }}
spec:
  hostPath: { path: /var/lib/heddle-server, type: DirectoryOrCreate }
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  claimRef: { namespace: {{ .Release.Namespace }}, name: heddle-store }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "heddle.metadata" (list . "store") | nindent 2 }}
spec:
  volumeName: heddle-store
  storageClassName: ""
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 1Gi }
---
{{- end }}
apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "DaemonSet" $isEmbedded }}
metadata:
  {{- include "heddle.metadata" (list . "server") | nindent 2 }}
spec:
  {{- if $isEmbedded }}
  serviceName: heddle-server
  # Otherwise a pod that cannot start is not replaced by a corrected one.
  podManagementPolicy: Parallel
  {{- else }}
  minReadySeconds: 5
  {{- end }}
  selector:
    matchLabels:
      {{- include "heddle.labels" "server" | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "heddle.labels" "server" | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: server
        heddle.io/config: {{ include "heddle.config" . | sha256sum | trunc 16 | quote }}
    spec:
      {{- include "heddle.pod" . | nindent 6 }}
      tolerations: [{ operator: Exists }]
      serviceAccountName: heddle-server
      priorityClassName: system-cluster-critical
      {{- if $nodes }}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              {{- range $nodes }}
              - matchFields: [{ key: metadata.name, operator: In, values: [{{ quote . }}] }]
              {{- end }}
      {{- else }}
      nodeSelector:
        {{- toYaml .Values.server.nodeSelector | nindent 8 }}
      {{- end }}
      terminationGracePeriodSeconds: {{ if $nodes }}20{{ else }}10{{ end }}
      initContainers:
        # The kubelet creates the directories for root.
        - name: own-directory
          {{- include "heddle.image" . | nindent 10 }}
          command: [chown, -R, "65532:65532", /var/lib/heddle, /var/lib/heddle-backup]
          {{- include "heddle.root" (list "CHOWN" "DAC_OVERRIDE") | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/heddle }
            - { name: backups, mountPath: /var/lib/heddle-backup }
        {{- if not $nodes }}
        # An empty store must not assign the addresses of running pods again.
        - name: prepare-store
          {{- include "heddle.image" . | nindent 10 }}
          args:
            - kubernetes
            - prepare-store
            - --namespace={{ .Release.Namespace }}
            - --node=$(NODE_NAME)
            {{- include "heddle.store" . | nindent 12 }}
          env: &env
            {{- include "heddle.serverEnv" . | nindent 12 }}
          {{- include "heddle.unprivileged" . | nindent 10 }}
          volumeMounts: &mounts
            {{- include "heddle.serverMounts" . | nindent 12 }}
        {{- end }}
      containers:
        - name: server
          {{- include "heddle.image" . | nindent 10 }}
          args:
            {{- if $nodes }}
            - kubernetes
            - supervise
            - --namespace={{ .Release.Namespace }}
            - --node=$(NODE_NAME)
            - --service={{ include "heddle.address" (list . "HEDDLE_SERVER_SERVICE_HOST" .Values.server.port) }}
            - --
            - heddle
            {{- end }}
            - server
            - --grpc={{ include "heddle.address" (list . "NODE_IP" .Values.server.port) }}
            - --http=127.0.0.1:{{ .Values.server.httpPort }}
            {{- include "heddle.store" . | nindent 12 }}
          env: {{- if $nodes }}{{ include "heddle.serverEnv" . | nindent 12 }}{{ else }} *env{{ end }}
          ports:
            - { name: control, containerPort: {{ .Values.server.port }} }
            {{- if $nodes }}
            - { name: etcd, containerPort: 8504 }
            - { name: etcd-peers, containerPort: 8505 }
            {{- end }}
          {{- include "heddle.unprivileged" . | nindent 10 }}
          resources:
            {{- toYaml .Values.server.resources | nindent 12 }}
          {{- /* A server that waits for a quorum must keep its etcd running, however long that takes. */}}
          {{- include "heddle.probes" (list .Values.server.httpPort (ternary 150 1000000 (empty $nodes))) | nindent 10 }}
          {{- if not $isEmbedded }}
          # A server that has lost etcd gets no agents.
          readinessProbe:
            httpGet: { host: 127.0.0.1, port: {{ .Values.server.httpPort }}, path: /v1/status/leader }
            periodSeconds: 5
            timeoutSeconds: 5
          {{- end }}
          volumeMounts: {{- if $nodes }}{{ include "heddle.serverMounts" . | nindent 12 }}{{ else }} *mounts{{ end }}
        # Saves a backup a minute after its start, and then hourly. A run that leaves no file is repeated after a minute.
        # The file .order lists the last 48 backups as they were made, because a wrong clock would mislead their names.
        - name: backup
          {{- include "heddle.image" . | nindent 10 }}
          workingDir: /var/lib/heddle-backup
          command:
            - sh
            - -c
            - |
              trap exit TERM
              pause=60
              while sleep $pause & wait $!; do
                rm -f heddle-*.partial
                file=heddle-`date -u +%Y%m%dT%H%M%SZ`.snapshot
                heddle snapshot save --every 1h $file
                pause=60
                [ -e $file ] || continue
                pause=3600
                set -- `cat .order 2>/dev/null` $file
                while [ $# -gt 48 ]; do rm -f $1; shift; done
                echo $* >.order
              done
          env:
            {{- include "heddle.serverEnv" . | nindent 12 }}
          {{- include "heddle.unprivileged" . | nindent 10 }}
          resources:
            requests: { cpu: 1m, memory: 16Mi }
          volumeMounts:
            {{- include "heddle.serverMounts" . | nindent 12 }}
            - { name: backups, mountPath: /var/lib/heddle-backup }
      volumes:
        - { name: backups, hostPath: { path: /var/lib/heddle-server-backup, type: DirectoryOrCreate } }
        - { name: config, configMap: { name: heddle-config } }
        {{- if $isEmbedded }}
        - { name: data, persistentVolumeClaim: { claimName: heddle-store } }
        {{- else if $nodes }}
        - { name: data, hostPath: { path: /var/lib/heddle-server, type: DirectoryOrCreate } }
        {{- else }}
        - { name: data, emptyDir: {} }
        {{- end }}
        - { name: run, emptyDir: {} }
        {{- with .Values.etcd.tlsSecret }}
        - { name: etcd, secret: { secretName: {{ . }} } }
        {{- end }}
        {{- with .Values.server.secret }}
        - { name: secret, secret: { secretName: {{ . }} } }
        {{- end }}
{{- end }}
