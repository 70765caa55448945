{{- /* The Lease is known only to `helm install` and `helm upgrade`. The pods repeat the checks that use it. */}}
{{- $lease := dict }}
{{- if not (or .Values.join.servers .Values.etcd.endpoints) }}
{{- $lease = lookup "coordination.k8s.io/v1" "Lease" .Release.Namespace "heddle-store" }}
{{- end }}
{{- $place := dig "spec" "holderIdentity" "" $lease }}
{{- $hasGrown := dig "metadata" "annotations" "heddle.io/grown" "" $lease }}
{{- with .Values.server.nodes }}
{{- if $.Values.join.servers }}
{{- fail "server.nodes has no effect with join.servers, because the cluster runs no server; remove one of them" }}
{{- end }}
{{- if $.Values.etcd.endpoints }}
{{- fail "server.nodes makes the servers run their own etcd, and etcd.endpoints names another one; remove one of them" }}
{{- end }}
{{- if eq (len .) 1 }}
{{- fail "server.nodes has one node; for one server, leave it empty and use server.nodeSelector" }}
{{- end }}
{{- if gt (len .) 7 }}
{{- fail (printf "server.nodes has %d nodes, but Heddle runs at most 7 members of etcd; list 3, 5 or 7" (len .)) }}
{{- end }}
{{- if eq (mod (len .) 2) 0 }}
{{- fail (printf "server.nodes has %d nodes, which survive no more losses than %d, because etcd needs a majority; list 3, 5 or 7" (len .) (sub (len .) 1)) }}
{{- end }}
{{- if $.Values.config.insecure }}
{{- fail "servers join each other only over TLS; remove config.insecure or server.nodes" }}
{{- end }}
{{- range list $.Values.agent.httpPort $.Values.server.httpPort $.Values.server.port | toStrings }}
{{- if has . (list "8504" "8505") }}
{{- fail (printf "the etcd of server.nodes needs port %s; choose another for agent.httpPort, server.httpPort or server.port" .) }}
{{- end }}
{{- end }}
{{- if contains ":" $place }}
{{- fail "the store is in your own etcd; keep etcd.endpoints, or restore a backup into one server before you set server.nodes" }}
{{- end }}
{{- if and $place (not $hasGrown) (not (has $place .)) }}
{{- fail (printf "the store is on node %s; add that node to server.nodes" $place) }}
{{- end }}
# Running servers put a token here for each of these nodes that has yet to join them.
apiVersion: v1
kind: Secret
metadata:
  {{- include "heddle.metadata" (list $ "invitations") | nindent 2 }}
  annotations:
    heddle.io/server-nodes: {{ join "," . | quote }}
{{- else }}
{{- if $hasGrown }}
{{- fail "this cluster has several servers; set server.nodes again, or see docs/guides/kubernetes.md#all-servers-are-lost-or-you-want-only-one for the way back to one" }}
{{- end }}
{{- end }}
