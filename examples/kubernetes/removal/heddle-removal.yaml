# Disconnects all pods and removes Heddle from all nodes, except its store. Adapt the image, then:
#   kubectl delete -f heddle.yaml
#   kubectl apply -f heddle-removal.yaml
#   kubectl -n kube-system wait job/heddle-removal --for=condition=complete --timeout=5m
#   kubectl delete -f heddle-removal.yaml
# Generated from examples/kubernetes/chart by `npm run manifests`.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: heddle-removal
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: removal
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: heddle-removal
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: removal
rules:
  # Wait until the agents are gone, and until every node is clean.
  - { apiGroups: [apps], resources: [daemonsets], resourceNames: [heddle-agent, heddle-removal], verbs: [get] }
  - { apiGroups: [""], resources: [pods], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: heddle-removal
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: removal
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: heddle-removal }
subjects:
  - { kind: ServiceAccount, name: heddle-removal, namespace: kube-system }
---
# A pod is ready when its node is clean.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: heddle-removal
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: removal
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: heddle
      app.kubernetes.io/component: removal
  template:
    metadata:
      labels:
        app.kubernetes.io/name: heddle
        app.kubernetes.io/component: removal
    spec:
      hostNetwork: true
      tolerations: [{ operator: Exists }]
      serviceAccountName: heddle-removal
      priorityClassName: system-node-critical
      nodeSelector: { kubernetes.io/os: linux }
      terminationGracePeriodSeconds: 1
      initContainers:
        # Fails while Heddle is installed, so that the steps below do not run.
        - name: begin
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          args: [kubernetes, begin-removal, --namespace=kube-system, --node=$(NODE_NAME)]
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
        - name: remove-plugin
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          args: [cni, uninstall]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [DAC_OVERRIDE] }
          volumeMounts:
            - { name: cni-bin, mountPath: /opt/cni/bin }
            - { name: cni-conf, mountPath: /etc/cni/net.d }
        - name: purge
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          args: [down, --purge, --force, --yes, --data-dir=/host/var/lib/heddle-agent]
          securityContext: { privileged: true }
          volumeMounts:
            - { name: lib, mountPath: /host/var/lib, mountPropagation: HostToContainer }
            - { name: run, mountPath: /run/heddle }
        # The store in /var/lib/heddle-server and its backups stay.
        - name: remove-data
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          command: [rm, -rf, /host/var/lib/heddle-agent]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [DAC_OVERRIDE] }
          volumeMounts:
            - { name: lib, mountPath: /host/var/lib, mountPropagation: HostToContainer }
      containers:
        - name: done
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          command: [sleep, infinity]
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
      volumes:
        - { name: lib, hostPath: { path: /var/lib } }
        - { name: run, hostPath: { path: /run/heddle, type: DirectoryOrCreate } }
        - { name: cni-bin, hostPath: { path: /opt/cni/bin, type: DirectoryOrCreate } }
        - { name: cni-conf, hostPath: { path: /etc/cni/net.d, type: DirectoryOrCreate } }
---
# Completes when all nodes are clean. Otherwise it fails, and its log names the others.
apiVersion: batch/v1
kind: Job
metadata:
  name: heddle-removal
  namespace: kube-system
  labels:
    app.kubernetes.io/name: heddle
    app.kubernetes.io/component: removal
spec:
  backoffLimit: 0
  template:
    spec:
      hostNetwork: true
      # Without its plugin, a node is not ready. An unreachable node would never run this pod.
      tolerations:
        - { key: node.kubernetes.io/not-ready, operator: Exists }
        - { key: node.kubernetes.io/network-unavailable, operator: Exists }
        - { key: node.kubernetes.io/unschedulable, operator: Exists }
        - { key: node-role.kubernetes.io/control-plane, operator: Exists }
      nodeSelector: { kubernetes.io/os: linux }
      restartPolicy: Never
      serviceAccountName: heddle-removal
      containers:
        - name: finish
          image: heddle:0.11.0
          imagePullPolicy: IfNotPresent
          args: [kubernetes, finish-removal, --namespace=kube-system]
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
