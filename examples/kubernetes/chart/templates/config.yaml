{{- if and .Values.join.servers .Values.etcd.endpoints }}
{{- fail "etcd.endpoints has no effect with join.servers, because the cluster runs no server; remove one of them" }}
{{- end }}
{{- if and .Values.join.servers .Values.loadBalancer.ranges }}
{{- fail "loadBalancer.ranges has no effect with join.servers; give the ranges to the fabric's servers" }}
{{- end }}
{{- if and .Values.join.servers (ne .Values.pods.backend "auto") }}
{{- fail "pods.backend has no effect with join.servers; remove it, and give the fabric's servers --pod-backend" }}
{{- end }}
{{- if and .Values.join.servers (not .Values.loadBalancer.isDefault) }}
{{- fail "loadBalancer.isDefault has no effect with join.servers; remove it, and give the fabric's servers --no-default-load-balancer" }}
{{- end }}
{{- if and .Values.etcd.tlsSecret (not .Values.etcd.endpoints) }}
{{- fail "etcd.tlsSecret has no effect without etcd.endpoints; list the members of etcd" }}
{{- end }}
{{- if ne 3 (list .Values.agent.httpPort .Values.server.httpPort .Values.server.port | toStrings | uniq | len) }}
{{- fail "agent.httpPort, server.httpPort and server.port are ports of the same node; give each its own" }}
{{- end }}
{{- range $key, $_ := pick .Values.config "pod-pool" "pod-backend" "node" "advertise" "server" "grpc" "http" "server-http" "store" "store-prefix" "data-dir" "run-dir" }}
{{- fail (printf "config.%s is set by the chart; remove it, and see values.yaml for the value that sets it" $key) }}
{{- end }}
{{- $known := .Files.Lines "config-keys.txt" }}
{{- range $key, $value := .Values.config }}
{{- if and (eq $key "limits") (kindIs "map" $value) }}
{{- range $limit, $_ := $value }}
{{- if not (has (print "limits." $limit) $known) }}
{{- fail (printf "config.limits.%s is no limit of Heddle; see docs/reference/configuration.md" $limit) }}
{{- end }}
{{- end }}
{{- else if or (contains "." $key) (not (has $key $known)) }}
{{- fail (printf "config.%s is no key of Heddle's configuration; see docs/reference/configuration.md" $key) }}
{{- end }}
{{- end }}
{{- range .Values.loadBalancer.ranges }}
{{- if contains "-" . }}
{{- $ends := splitList "-" . }}
{{- $first := include "heddle.sortable" (first $ends) }}
{{- $last := include "heddle.sortable" (last $ends) }}
{{- if or (ne (len $first) (len $last)) (gt $first $last) }}
{{- fail (printf "loadBalancer.ranges: the ends of %s are reversed, or are not whole addresses of one family; write it as 192.0.2.200-192.0.2.220" .) }}
{{- end }}
{{- end }}
{{- end }}
# The settings of servers and agents. pod-pool should equal kube-proxy's clusterCIDR.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "heddle.metadata" (list . "config") | nindent 2 }}
data:
  heddle.yaml: |
    {{- include "heddle.config" . | nindent 4 }}
---
# Servers write the fabric's certificate authority here, so that a new node can verify them.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "heddle.metadata" (list . "authority") | nindent 2 }}
