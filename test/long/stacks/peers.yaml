# Members that a monitor finds by DNS, as Prometheus does. The labels of their service register them in Heddle's catalog.
version: "3.8"
services:
  member:
    image: busybox
    command: [sh, -c, "echo ${STAGE} $$HOSTNAME >/index.html; exec httpd -f -p 80 -h /"]
    deploy:
      replicas: 2
      endpoint_mode: dnsrr
      update_config: { monitor: 1s }
      labels: { heddle.service: member, heddle.port: "80" }
  monitor:
    image: busybox
    command: [sleep, "100000"]
    deploy:
      placement: { constraints: [node.role == manager] }
