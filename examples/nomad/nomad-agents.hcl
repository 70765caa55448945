# The rights of Nomad's servers and clients. Unlike builtin/nomad-client they include no keys,
# because the templates of every task without a consul block use this token.
#
#   heddle acl policy create --name nomad-agents --rules @nomad-agents.hcl
#   heddle acl token create --policy nomad-agents
agent_prefix "" { policy = "read" }
node_prefix "" { policy = "read" }
service_prefix "" { policy = "write" }
