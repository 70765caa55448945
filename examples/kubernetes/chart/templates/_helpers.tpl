{{/* Takes the name of a component. */}}
{{- define "heddle.labels" -}}
app.kubernetes.io/name: heddle
app.kubernetes.io/component: {{ . }}
{{- end }}

{{/* Takes the root and the name of a component. */}}
{{- define "heddle.metadata" -}}
name: heddle-{{ index . 1 }}
namespace: {{ (first .).Release.Namespace }}
labels:
  {{- include "heddle.labels" (index . 1) | nindent 2 }}
{{- end }}

{{- define "heddle.image" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* Every pod must start on a node that has no pod network. */}}
{{- define "heddle.pod" -}}
hostNetwork: true
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "heddle.job" -}}
{{ include "heddle.pod" . }}
# Without its plugin, a node is not ready. An unreachable node would never run this pod.
tolerations:
  - { key: node.kubernetes.io/not-ready, operator: Exists }
  - { key: node.kubernetes.io/network-unavailable, operator: Exists }
  - { key: node.kubernetes.io/unschedulable, operator: Exists }
  - { key: node-role.kubernetes.io/control-plane, operator: Exists }
nodeSelector: { kubernetes.io/os: linux }
restartPolicy: Never
{{- end }}

{{- define "heddle.nodeEnv" -}}
- name: NODE_NAME
  valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
- name: NODE_IP
  valueFrom: { fieldRef: { fieldPath: status.hostIP } }
{{- end }}

{{- define "heddle.serverEnv" -}}
{{ include "heddle.nodeEnv" . }}
{{- with .Values.server.env }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{- define "heddle.serverMounts" -}}
- { name: config, mountPath: /etc/heddle, readOnly: true }
- { name: data, mountPath: /var/lib/heddle }
- { name: run, mountPath: /run/heddle }
{{- if .Values.etcd.tlsSecret }}
- { name: etcd, mountPath: /etc/heddle-etcd, readOnly: true }
{{- end }}
{{- if .Values.server.secret }}
- { name: secret, mountPath: /etc/heddle-secret, readOnly: true }
{{- end }}
{{- end }}

{{/* Takes the root, a variable with an address, and a port. A cluster's primary family is that of its first pool. */}}
{{- define "heddle.address" -}}
{{- $isIpv6 := contains ":" (first (first .).Values.pods.pools | default "") -}}
{{ printf (ternary "[$(%s)]:%v" "$(%s):%v" $isIpv6) (index . 1) (index . 2) }}
{{- end }}

{{/* Takes an address. Gives each of its groups a fixed width, so that addresses of one family compare as text. */}}
{{- define "heddle.sortable" -}}
{{- if contains ":" . -}}
{{- $halves := splitList "::" (lower .) -}}
{{- $head := compact (splitList ":" (first $halves)) -}}
{{- $tail := compact (splitList ":" (join ":" (rest $halves))) -}}
{{- range $head }}{{ printf "%04s" . }}{{ end -}}
{{- if rest $halves }}{{ repeat (int (max 0 (sub 8 (add (len $head) (len $tail))))) "0000" }}{{ end -}}
{{- range $tail }}{{ printf "%04s" . }}{{ end -}}
{{- else -}}
{{- range splitList "." . }}{{ printf "%03s" . }}{{ end -}}
{{- end -}}
{{- end }}

{{- define "heddle.unprivileged" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{/* Takes the names of the capabilities that root keeps. */}}
{{- define "heddle.root" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL], add: [{{ join ", " . }}] }
{{- end }}

{{/* Takes the HTTP port, and the number of probes that may fail at the start. */}}
{{- define "heddle.probes" -}}
# A process serves the web page once it has started, without a token, a server or a store.
startupProbe:
  httpGet: &page { host: 127.0.0.1, port: {{ first . }}, path: /ui/ }
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: {{ last . }}
livenessProbe:
  httpGet: *page
  timeoutSeconds: 10
  failureThreshold: 6
{{- end }}

{{- define "heddle.store" -}}
{{- with .Values.etcd.endpoints -}}
- --store=etcd:{{ join "," . }}
- --store-prefix={{ $.Values.etcd.prefix }}
{{- if $.Values.etcd.tlsSecret }}
- --store-ca=/etc/heddle-etcd/ca.crt
- --store-cert=/etc/heddle-etcd/tls.crt
- --store-key=/etc/heddle-etcd/tls.key
{{- end }}
{{- else -}}
- --store=sqlite:/var/lib/heddle/store.sqlite
{{- end }}
{{- end }}

{{/* The configuration file of servers and agents. Each skips the keys of the other. */}}
{{- define "heddle.config" -}}
{{- $own := dict "kubernetes" .Values.clusterName "docker" false }}
{{- if not .Values.join.servers }}
{{- $_ := set $own "kubernetes-account" (printf "%s/heddle-agent" .Release.Namespace) }}
{{- $_ := set $own "default-pool" "none" }}
{{- with .Values.pods.pools }}
{{- $_ := set $own "pod-pool" . }}
{{- $_ := set $own "pod-backend" $.Values.pods.backend }}
{{- end }}
{{- with .Values.loadBalancer.ranges }}{{ $_ := set $own "public-range" . }}{{ end }}
{{- if not .Values.loadBalancer.isDefault }}{{ $_ := set $own "no-default-load-balancer" true }}{{ end }}
{{- end }}
{{- range $key, $value := .Values.config }}{{ $_ := set $own $key $value }}{{ end }}
{{- toYaml $own }}
{{- end }}

{{/* Takes the root, the name of a ServiceAccount, and Role or ClusterRole. Binds the role of the same name. */}}
{{- define "heddle.binding" -}}
{{- $kind := index . 2 -}}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: heddle-{{ index . 1 }} }
subjects:
  - { kind: ServiceAccount, name: heddle-{{ index . 1 }}, namespace: {{ (first .).Release.Namespace }} }
{{- end }}

{{/* Takes the name of a component. */}}
{{- define "heddle.clusterMetadata" -}}
name: heddle-{{ . }}
labels:
  {{- include "heddle.labels" . | nindent 2 }}
{{- end }}
