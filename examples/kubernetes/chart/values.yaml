# docs/guides/kubernetes.md has further details on some values.

# The cluster's name in the fabric. Each cluster of a fabric needs its own.
clusterName: kubernetes

image:
  repository: heddle
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The network of the pods. Pools can be added later; nothing else can change.
pods:
  # IPv4, IPv6 or both. They should equal kube-proxy's clusterCIDR, in its order.
  pools: [10.244.0.0/16]
  backend: auto

loadBalancer:
  # Addresses for Services of type LoadBalancer, each as CIDR or FIRST-LAST.
  ranges: []
  # False leaves Services without a loadBalancerClass to another controller.
  isDefault: true

# Servers of an existing fabric, as HOST:PORT. The chart then runs agents only.
join:
  servers: []

# With endpoints, every selected node runs a server. Without them and server.nodes, one server keeps its store on its node.
etcd:
  endpoints: []
  prefix: heddle/
  # A Secret with the keys ca.crt, tls.crt and tls.key.
  tlsSecret: ""

# Further keys of docs/reference/configuration.md, for servers and agents.
# A new fabric has ACLs that deny, unless you set `acl: "off"` here. An existing one keeps its mode.
config: {}

server:
  # Three, five or seven nodes by name. Each runs a server and a member of an etcd that Heddle looks after.
  nodes: []
  # Without `nodes`, the nodes that may run a server.
  nodeSelector:
    node-role.kubernetes.io/control-plane: ""
  # Ports on the node. HTTP listens on loopback only.
  port: 8502
  httpPort: 8503
  # A Secret that is mounted at /etc/heddle-secret, for files that `config` names.
  secret: ""
  env: []
  resources:
    requests: { cpu: 50m, memory: 128Mi }

agent:
  httpPort: 8500
  secret: ""
  env: []
  # Nodes that are upgraded at the same time.
  maxUnavailable: 1
  resources:
    requests: { cpu: 50m, memory: 96Mi }

cni:
  binDir: /opt/cni/bin
  confDir: /etc/cni/net.d
  # Sorts Heddle's configuration before those of other plugins. Set false with Multus.
  first: true
