# The rights of tasks in Nomad's namespace "shop": they find all services, and read only their own keys.
#
#   heddle acl policy create --name shop-tasks --rules @shop-tasks.hcl
#   heddle acl role create --name nomad-shop-tasks --policy shop-tasks
key_prefix "shop/" { policy = "read" }
service_prefix "" { policy = "read" }
node_prefix "" { policy = "read" }
