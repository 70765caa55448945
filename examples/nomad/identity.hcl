# With ACLs only: add this file beside agent.hcl. Nomad reads its own token (nomad-agents.hcl) from CONSUL_HTTP_TOKEN.
consul {
  # Every service, and every task with a consul block, logs in with its own identity.
  service_identity {
    aud = ["consul.io"]
    ttl = "1h"
  }
  task_identity {
    aud = ["consul.io"]
    ttl = "1h"
  }
}
