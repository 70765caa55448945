# Alert rules for Prometheus. The job that scrapes Heddle must be named "heddle", as in prometheus.yml.
groups:
  - name: heddle
    rules:
      - alert: HeddleDown
        expr: up{job="heddle"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Heddle on {{ $labels.instance }} does not answer"
          description: "Containers keep their network. Start the process, then see `heddle status`."

      - alert: HeddleCrashing
        expr: heddle_process_crashes >= 3 and delta(heddle_process_crashes[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "Heddle on {{ $labels.instance }} has crashed {{ $value }} times within a day"
          description: "`heddle status` shows the last error in the part `process`."

      - alert: HeddleDisconnected
        expr: heddle_server_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not connected to a server"
          description: "`heddle status` shows the reason in the part `server`."

      - alert: HeddleServerMissing
        expr: max(heddle_fabric_servers{state="missing"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} of the expected servers are missing"
          description: "Start them. `heddle server forget` retires one."

      - alert: HeddleStoreMemberLost
        expr: max(sum by (instance) (heddle_fabric_store_members{state=~"silent|leaderless"})) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} members of the store do not work"
          description: "`heddle status --fabric` names each, with its fix."

      - alert: HeddleNodeDown
        expr: min(heddle_fabric_nodes{state="down"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes are down outside of maintenance"
          description: "`heddle status --fabric` names each, with its fix."

      - alert: HeddlePacketsLost
        expr: max by (kind) (heddle_fabric_problems{kind=~"path|mtu|bgp"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} problems of kind {{ $labels.kind }} cut nodes off from each other"
          description: "`heddle status --fabric` names each, with its fix."

      - alert: HeddlePoolFull
        expr: max by (kind) (heddle_fabric_problems{kind=~"pool"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} networks have no address left for new containers"
          description: "Add a pool with `heddle network update NAME --pool CIDR`."

      - alert: HeddleFabricDegraded
        expr: max by (kind) (heddle_fabric_problems{kind=~"store|certificate|link|names|component"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The fabric has {{ $value }} problems of kind {{ $labels.kind }}"
          description: "`heddle status --fabric` names each, with its fix."

      - alert: HeddleBackupFailing
        expr: max by (kind) (heddle_fabric_problems{kind=~"backup"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The backups of {{ $value }} servers have failed or stopped"
          description: "`heddle status --fabric` names each, with its fix. heddle_fabric_backup_age_seconds is the age of the last good backup."

      - alert: HeddleViewsOld
        expr: heddle_views_age_seconds > 300
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} answers with names that are {{ $value | humanizeDuration }} old"
          description: "The node has no server, or its server has lost the store."

      - alert: HeddleStoreUnreachable
        expr: heddle_store_silence_seconds > 10
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The server {{ $labels.instance }} has lost its store"
          description: "Nothing can be registered until the store is back."

      - alert: HeddleStoreSlow
        expr: >-
          histogram_quantile(0.99, sum by (instance, request, le) (rate(heddle_store_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The store of {{ $labels.instance }} takes {{ $value | humanizeDuration }} per {{ $labels.request }}"
          description: "Check the disk of the store, or the network to it."

      - alert: HeddleNoLeader
        expr: sum(consul_server_isLeader{job="heddle"}) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No server runs the background jobs"
          description: "Addresses of removed nodes are not freed until one does."

      - alert: HeddleCatalogDamaged
        expr: heddle_catalog_damaged > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} records of the store cannot be read by {{ $labels.instance }}"
          description: "Install the same release on all servers, or restore a backup."

      - alert: HeddlePoolNearlyFull
        expr: min by (network, pool) (heddle_pool_addresses_free / heddle_pool_addresses) < 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of {{ $labels.pool }} (network {{ $labels.network }}) is left for nodes"
          description: "`heddle ipam show` lists the nodes that hold it. Forget nodes that are gone, or create a larger network."

      - alert: HeddleKernelRefuses
        expr: heddle_kernel_problems > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The kernel of {{ $labels.instance }} refuses {{ $value }} changes"
          description: "Containers may be unreachable. `heddle status --json` lists the problems."

      - alert: HeddleKernelContested
        expr: increase(heddle_kernel_repairs_total[10m]) > 20
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Another program on {{ $labels.instance }} undoes Heddle's kernel settings"
          description: "`heddle doctor` names programs that manage the same routes, devices or packet filter rules."

      - alert: HeddleDnsFailing
        expr: >-
          sum by (instance) (rate(heddle_dns_replies_total{result="SERVFAIL"}[5m]))
          / sum by (instance) (rate(heddle_dns_replies_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the DNS queries at {{ $labels.instance }} fail"
          description: "Check the name servers that Heddle forwards to; `heddle dns NAME` explains an answer."

      - alert: HeddleDnsSlow
        expr: >-
          histogram_quantile(0.99, sum by (instance, le) (rate(heddle_dns_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "DNS queries at {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: "Usually a name server that Heddle forwards to is slow."

      - alert: HeddleHttpErrors
        expr: >-
          sum by (instance) (rate(heddle_http_duration_seconds_count{code=~"5.."}[5m]))
          / sum by (instance) (rate(heddle_http_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the HTTP requests to {{ $labels.instance }} fail"
          description: "The log of the process has the reason of each."

      - alert: HeddleLimitReached
        expr: >-
          increase(heddle_dns_dropped_total[10m]) > 0
          or increase(heddle_agents_refused_total[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} turns clients away because of a limit"
          description: "Distribute the clients over more nodes or servers; docs/reference/limits.md has the limits."

      - alert: HeddleNodeCertificateExpires
        expr: consul_agent_tls_cert_expiry{job="heddle"} < 4 * 3600
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: "It should have been renewed 4 hours ago. Let the node reach a server."

      - alert: HeddleAuthorityExpires
        expr: min(consul_mesh_active_root_ca_expiry{job="heddle"}) < 90 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The fabric's CA ends in {{ $value | humanizeDuration }}"
          description: "Run `heddle ca rotate` on a server."

      - alert: HeddleChecksCritical
        expr: max(heddle_fabric_checks_failing) > 0
        for: 15m
        labels: { severity: info }
        annotations:
          summary: "{{ $value }} health checks are failing"
          description: "`heddle status --fabric` lists them with their output."
