apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "heddle.metadata" (list . "agent") | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "heddle.labels" "agent" | nindent 6 }}
  # Pods keep their network while the agent is replaced. An agent that crashes stops the rollout.
  minReadySeconds: 5
  updateStrategy:
    rollingUpdate: { maxUnavailable: {{ .Values.agent.maxUnavailable }} }
  template:
    metadata:
      labels:
        {{- include "heddle.labels" "agent" | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: agent
        heddle.io/config: {{ include "heddle.config" . | sha256sum | trunc 16 | quote }}
    spec:
      {{- include "heddle.pod" . | nindent 6 }}
      tolerations: [{ operator: Exists }]
      # Some runtimes name the network namespace of a pod by a process.
      hostPID: true
      serviceAccountName: heddle-agent
      priorityClassName: system-node-critical
      nodeSelector: { kubernetes.io/os: linux }
      terminationGracePeriodSeconds: 10
      initContainers:
        - name: install-plugin
          {{- include "heddle.image" . | nindent 10 }}
          args: [cni, install, --network=pods, --no-verify, --no-with-status, --{{ if not .Values.cni.first }}no-{{ end }}first]
          {{- include "heddle.root" (list "DAC_OVERRIDE") | nindent 10 }}
          volumeMounts:
            - { name: cni-bin, mountPath: /opt/cni/bin }
            - { name: cni-conf, mountPath: /etc/cni/net.d }
      containers:
        - name: agent
          {{- include "heddle.image" . | nindent 10 }}
          args:
            - agent
            - --node=$(NODE_NAME)
            - --advertise=$(NODE_IP)
            - --http=127.0.0.1:{{ .Values.agent.httpPort }}
            {{- range .Values.join.servers }}
            - --server={{ . }}
            {{- else }}
            - --server={{ include "heddle.address" (list . "HEDDLE_SERVER_SERVICE_HOST" .Values.server.port) }}
            {{- end }}
          env:
            {{- include "heddle.nodeEnv" . | nindent 12 }}
            {{- with .Values.agent.env }}{{ toYaml . | nindent 12 }}{{ end }}
          # The agent enters the network namespaces of pods and writes sysctls.
          securityContext: { privileged: true }
          resources:
            {{- toYaml .Values.agent.resources | nindent 12 }}
          {{- include "heddle.probes" (list .Values.agent.httpPort 150) | nindent 10 }}
          volumeMounts:
            - { name: config, mountPath: /etc/heddle, readOnly: true }
            - { name: join-token, mountPath: /var/run/secrets/heddle, readOnly: true }
            - { name: data, mountPath: /var/lib/heddle }
            - { name: run, mountPath: /run/heddle }
            - { name: netns, mountPath: /run/netns, mountPropagation: HostToContainer }
            {{- if .Values.agent.secret }}
            - { name: secret, mountPath: /etc/heddle-secret, readOnly: true }
            {{- end }}
      volumes:
        - { name: config, configMap: { name: heddle-config } }
        - name: join-token
          projected:
            sources:
              - serviceAccountToken: { audience: heddle, path: token }
        - { name: data, hostPath: { path: /var/lib/heddle-agent, type: DirectoryOrCreate } }
        - { name: run, hostPath: { path: /run/heddle, type: DirectoryOrCreate } }
        - { name: netns, hostPath: { path: /run/netns, type: DirectoryOrCreate } }
        - { name: cni-bin, hostPath: { path: {{ .Values.cni.binDir }}, type: DirectoryOrCreate } }
        - { name: cni-conf, hostPath: { path: {{ .Values.cni.confDir }}, type: DirectoryOrCreate } }
        {{- with .Values.agent.secret }}
        - { name: secret, secret: { secretName: {{ . }} } }
        {{- end }}
