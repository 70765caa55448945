apiVersion: v2
name: heddle
description: Pod network, NetworkPolicy, LoadBalancer addresses and service discovery, shared with containers and machines outside of the cluster
type: application
version: 0.11.0
appVersion: 0.11.0
# Since 1.30 the token of a pod names its node.
kubeVersion: ">=1.30.0-0"
