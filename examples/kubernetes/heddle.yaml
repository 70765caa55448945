# Heddle as the pod network of a cluster: kubectl apply -f heddle.yaml
# Adapt the image, and pod-pool in the ConfigMap heddle-config. See docs/guides/kubernetes.md.
# Generated from examples/kubernetes/chart by `npm run manifests`.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: heddle-agent
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: agent
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: heddle-server
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: server
---
# The settings of servers and agents. pod-pool should equal kube-proxy's clusterCIDR.
apiVersion: v1
kind: ConfigMap
metadata:
  name: heddle-config
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: config
data:
  heddle.yaml: |
    default-pool: none
    docker: false
    kubernetes: kubernetes
    kubernetes-account: kube-system/heddle-agent
    pod-backend: auto
    pod-pool:
    - 10.244.0.0/16
---
# Servers write the fabric's certificate authority here, so that a new node can verify them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: heddle-authority
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: authority
---
# The first start of the server adds a node affinity to this volume, so the server always returns to its store.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: heddle-store
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: store
spec:
  hostPath: { path: /var/lib/heddle-server, type: DirectoryOrCreate }
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  claimRef: { namespace: kube-system, name: heddle-store }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: heddle-store
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: store
spec:
  volumeName: heddle-store
  storageClassName: ""
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 1Gi }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: heddle-agent
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: agent
rules:
  # Labels and named ports, for policies.
  - { apiGroups: [""], resources: [pods, namespaces], verbs: [list, watch] }
  # The endpoints on this node, for the catalog and for LoadBalancers.
  - { apiGroups: [""], resources: [services], verbs: [list, watch] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
  # The label that excludes this node from LoadBalancers.
  - { apiGroups: [""], resources: [nodes], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: heddle-server
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: server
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
  # Tie the volume of the store to its node.
  - { apiGroups: [""], resources: [persistentvolumes], resourceNames: [heddle-store], verbs: [get, patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: heddle-agent
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: agent
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: heddle-agent }
subjects:
  - { kind: ServiceAccount, name: heddle-agent, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: heddle-server
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: server
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: heddle-server }
subjects:
  - { kind: ServiceAccount, name: heddle-server, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: heddle-agent
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: agent
rules:
  # The authority with which a new node verifies the servers.
  - { apiGroups: [""], resources: [configmaps], resourceNames: [heddle-authority], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: heddle-server
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: server
rules:
  # Publish the authority.
  - { apiGroups: [""], resources: [configmaps], resourceNames: [heddle-authority], verbs: [get, list, watch, patch] }
  # Record which store the cluster uses. RBAC cannot restrict `create` to a name.
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [heddle-store], verbs: [get, patch] }
  # Leave a node that does not have the store.
  - { apiGroups: [""], resources: [pods], resourceNames: [heddle-server-0], verbs: [delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: heddle-agent
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: agent
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: heddle-agent }
subjects:
  - { kind: ServiceAccount, name: heddle-agent, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: heddle-server
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: server
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: heddle-server }
subjects:
  - { kind: ServiceAccount, name: heddle-server, namespace: kube-system }
---
apiVersion: v1
kind: Service
metadata:
  name: heddle-server
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: server
spec:
  selector:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: server
  ports:
    - { name: control, port: 8502 }
  publishNotReadyAddresses: true
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: heddle-agent
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: agent
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: heddle
      app.kubernetes.io/component: agent
  # Pods keep their network while the agent is replaced. An agent that crashes stops the rollout.
  minReadySeconds: 5
  updateStrategy:
    rollingUpdate: { maxUnavailable: 1 }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: heddle
        app.kubernetes.io/component: agent
      annotations:
        kubectl.kubernetes.io/default-container: agent
        heddle.io/config: "4493d9aaefdc4a74"
    spec:
      hostNetwork: true
      tolerations: [{ operator: Exists }]
      # Some runtimes name the network namespace of a pod by a process.
      hostPID: true
      serviceAccountName: heddle-agent
      priorityClassName: system-node-critical
      nodeSelector: { kubernetes.io/os: linux }
      terminationGracePeriodSeconds: 10
      initContainers:
        - name: install-plugin
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          args: [cni, install, --network=pods, --no-verify, --no-with-status, --first]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [DAC_OVERRIDE] }
          volumeMounts:
            - { name: cni-bin, mountPath: /opt/cni/bin }
            - { name: cni-conf, mountPath: /etc/cni/net.d }
      containers:
        - name: agent
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          args:
            - agent
            - --node=$(NODE_NAME)
            - --advertise=$(NODE_IP)
            - --http=127.0.0.1:8500
            - --server=$(HEDDLE_SERVER_SERVICE_HOST):8502
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: NODE_IP
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
          # The agent enters the network namespaces of pods and writes sysctls.
          securityContext: { privileged: true }
          resources:
            requests:
              cpu: 50m
              memory: 96Mi
          # A process serves the web page once it has started, without a token, a server or a store.
          startupProbe:
            httpGet: &page { host: 127.0.0.1, port: 8500, path: /ui/ }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: *page
            timeoutSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - { name: config, mountPath: /etc/heddle, readOnly: true }
            - { name: join-token, mountPath: /var/run/secrets/heddle, readOnly: true }
            - { name: data, mountPath: /var/lib/heddle }
            - { name: run, mountPath: /run/heddle }
            - { name: netns, mountPath: /run/netns, mountPropagation: HostToContainer }
      volumes:
        - { name: config, configMap: { name: heddle-config } }
        - name: join-token
          projected:
            sources:
              - serviceAccountToken: { audience: heddle, path: token }
        - { name: data, hostPath: { path: /var/lib/heddle-agent, type: DirectoryOrCreate } }
        - { name: run, hostPath: { path: /run/heddle, type: DirectoryOrCreate } }
        - { name: netns, hostPath: { path: /run/netns, type: DirectoryOrCreate } }
        - { name: cni-bin, hostPath: { path: /opt/cni/bin, type: DirectoryOrCreate } }
        - { name: cni-conf, hostPath: { path: /etc/cni/net.d, type: DirectoryOrCreate } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: heddle-server
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: server
spec:
  serviceName: heddle-server
  # Otherwise a pod that cannot start is not replaced by a corrected one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: heddle
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: heddle
        app.kubernetes.io/component: server
      annotations:
        kubectl.kubernetes.io/default-container: server
        heddle.io/config: "4493d9aaefdc4a74"
    spec:
      hostNetwork: true
      tolerations: [{ operator: Exists }]
      serviceAccountName: heddle-server
      priorityClassName: system-cluster-critical
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
      terminationGracePeriodSeconds: 10
      initContainers:
        # The kubelet creates the directories for root.
        - name: own-directory
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          command: [chown, -R, "65532:65532", /var/lib/heddle, /var/lib/heddle-backup]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [CHOWN, DAC_OVERRIDE] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/heddle }
            - { name: backups, mountPath: /var/lib/heddle-backup }
        # An empty store must not assign the addresses of running pods again.
        - name: prepare-store
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          args:
            - kubernetes
            - prepare-store
            - --namespace=kube-system
            - --node=$(NODE_NAME)
            - --store=sqlite:/var/lib/heddle/store.sqlite
          env: &env
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: NODE_IP
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          volumeMounts: &mounts
            - { name: config, mountPath: /etc/heddle, readOnly: true }
            - { name: data, mountPath: /var/lib/heddle }
            - { name: run, mountPath: /run/heddle }
      containers:
        - name: server
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          args:
            - server
            - --grpc=$(NODE_IP):8502
            - --http=127.0.0.1:8503
            - --store=sqlite:/var/lib/heddle/store.sqlite
          env: *env
          ports:
            - { name: control, containerPort: 8502 }
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          resources:
            requests:
              cpu: 50m
              memory: 128Mi
          # A process serves the web page once it has started, without a token, a server or a store.
          startupProbe:
            httpGet: &page { host: 127.0.0.1, port: 8503, path: /ui/ }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: *page
            timeoutSeconds: 10
            failureThreshold: 6
          volumeMounts: *mounts
        # Saves a backup a minute after its start, and then hourly. A run that leaves no file is repeated after a minute.
        # The file .order lists the last 48 backups as they were made, because a wrong clock would mislead their names.
        - name: backup
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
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
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: NODE_IP
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          resources:
            requests: { cpu: 1m, memory: 16Mi }
          volumeMounts:
            - { name: config, mountPath: /etc/heddle, readOnly: true }
            - { name: data, mountPath: /var/lib/heddle }
            - { name: run, mountPath: /run/heddle }
            - { name: backups, mountPath: /var/lib/heddle-backup }
      volumes:
        - { name: backups, hostPath: { path: /var/lib/heddle-server-backup, type: DirectoryOrCreate } }
        - { name: config, configMap: { name: heddle-config } }
        - { name: data, persistentVolumeClaim: { claimName: heddle-store } }
        - { name: run, emptyDir: {} }
