# Add this file to the configuration of every Nomad server and client, for example in /etc/nomad.d.
# Nomad reads its ACL token (nomad-agents.hcl) from CONSUL_HTTP_TOKEN.
# Clients find the servers in Heddle's catalog.
consul {
  address = "127.0.0.1:8500"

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

client {
  # The defaults of `heddle cni install`. Nomad's own default for the lists is /opt/cni/config.
  cni_path       = "/opt/cni/bin"
  cni_config_dir = "/etc/cni/net.d"
}
