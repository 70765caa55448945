apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "heddle.metadata" (list . "server") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "heddle.clusterMetadata" "server" | nindent 2 }}
rules:
  # Verify the token of a joining node.
  - { apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create] }
  # Admit existing nodes, and forget deleted ones.
  - { apiGroups: [""], resources: [nodes], verbs: [get, list, watch] }
  # Copy the policies into the store.
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch] }
  # Give a LoadBalancer its address, or say why it gets none.
  - { apiGroups: [""], resources: [services, namespaces], verbs: [list, watch] }
  - { apiGroups: [""], resources: [services/status], verbs: [patch] }
  - { apiGroups: [""], resources: [events], verbs: [create] }
  {{- if not (or .Values.join.servers .Values.etcd.endpoints .Values.server.nodes) }}
  # Tie the volume of the store to its node.
  - { apiGroups: [""], resources: [persistentvolumes], resourceNames: [heddle-store], verbs: [get, patch] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "heddle.clusterMetadata" "server" | nindent 2 }}
{{ include "heddle.binding" (list . "server" "ClusterRole") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "heddle.metadata" (list . "server") | nindent 2 }}
rules:
  # Publish the authority.
  - { apiGroups: [""], resources: [configmaps], resourceNames: [heddle-authority], verbs: [get, list, watch, patch] }
  {{- if not .Values.join.servers }}
  # Record which store the cluster uses. RBAC cannot restrict `create` to a name.
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [heddle-store], verbs: [get, patch] }
  {{- if .Values.server.nodes }}
  # Invite further servers, and be invited.
  - { apiGroups: [""], resources: [secrets], resourceNames: [heddle-invitations], verbs: [get, patch] }
  {{- else if not .Values.etcd.endpoints }}
  # Leave a node that does not have the store.
  - { apiGroups: [""], resources: [pods], resourceNames: [heddle-server-0], verbs: [delete] }
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "heddle.metadata" (list . "server") | nindent 2 }}
{{ include "heddle.binding" (list . "server" "Role") }}
{{- if .Values.join.servers }}
---
# Kubernetes fills in the token for the kubeconfig of the servers outside of the cluster.
apiVersion: v1
kind: Secret
metadata:
  {{- include "heddle.metadata" (list . "server") | nindent 2 }}
  annotations:
    kubernetes.io/service-account.name: heddle-server
type: kubernetes.io/service-account-token
{{- end }}
