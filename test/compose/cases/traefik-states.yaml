# Routes follow health, replicas, one-off containers, stops, and a network that two containers share.
name: states
services:
  proxy:
    image: traefik
    command: [--providers.docker.exposedbydefault=false]
  web:
    image: stand-in
    healthcheck: { test: [CMD, /bin/sh, -c, exit 0], interval: 2s }
    expose: [80]
    labels: { traefik.enable: true, traefik.http.routers.web.rule: Host(`web.test`) }
  sick:
    image: stand-in
    healthcheck: { test: [CMD, /bin/sh, -c, exit 1], interval: 2s, retries: 1 }
    expose: [80]
    stop_grace_period: 0s
    labels: { traefik.enable: true, traefik.http.routers.sick.rule: Host(`sick.test`) }
  vpn:
    image: stand-in
    stop_grace_period: 0s
  app:
    image: stand-in
    network_mode: service:vpn
    stop_grace_period: 0s
    labels:
      traefik.enable: true
      traefik.http.routers.app.rule: Host(`app.test`)
      traefik.http.services.app.loadbalancer.server.port: 8000
x-comparison:
  hosts: { proxy: 1, web: 2, sick: 1, vpn: 2 }
  requests: [http://sick.test/, http://app.test/]
  steps: ["up --scale web=2 web; run web; stop vpn", "start vpn; restart --no-deps app"]
