# Add this file to the configuration of every Nomad server and client, for example in /etc/nomad.d.
# Clients find the servers in Heddle's catalog.
consul {
  address = "127.0.0.1:8500"
}

client {
  # The defaults of `heddle cni install`. Nomad's own default for the lists is /opt/cni/config.
  cni_path       = "/opt/cni/bin"
  cni_config_dir = "/etc/cni/net.d"
}
