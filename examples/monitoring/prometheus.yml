# Scrapes one machine and loads the alert rules. Prometheus reads Heddle on the same machine here.
# Other addresses need an HTTPS listener on the node, see docs/reference/metrics.md.
global:
  scrape_interval: 15s

rule_files:
  - heddle-alerts.yml

scrape_configs:
  - job_name: heddle
    metrics_path: /v1/agent/metrics
    params:
      format: [prometheus]
    # With ACLs, write the output of `heddle acl token create --for prometheus` to this file.
    # authorization: { credentials_file: /etc/prometheus/heddle.token }
    static_configs:
      - targets: ["127.0.0.1:8500"]
