# Routers, services and middlewares from labels.
name: routes
services:
  proxy:
    image: traefik
    command:
      - --providers.docker.exposedbydefault=false
      - --entrypoints.web.address=:80
      - --entrypoints.ssh.address=:2222
      - --entrypoints.log.address=:514/udp
    labels:
      traefik.enable: true
      traefik.http.routers.ping.rule: Host(`proxy.test`)
      traefik.http.routers.ping.service: noop@internal
      traefik.http.routers.ping.entrypoints: web
      traefik.http.services.dummy.loadbalancer.server.port: 9999
  # Two services, in a network that does not have the default route.
  shop:
    image: stand-in
    networks: [back, default]
    hostname: localhost # Docker writes the addresses of a host name to /etc/hosts in any order.
    environment: { SERVICE_ID: 1, SERVICE_KEY: secret, SERVICE_CHECK_HTTP: ":1/" }
    labels:
      traefik.enable: true
      traefik.docker.network: routes_default
      traefik.docker.lbswarm: true
      traefik.http.routers.shop.rule: Host(`shop.test`) && PathPrefix(`/shop`)
      traefik.http.routers.shop.entrypoints: web
      traefik.http.routers.shop.middlewares: strip@docker,login
      traefik.http.routers.shop.service: shop@docker
      traefik.http.middlewares.strip.stripprefix.prefixes: /shop
      traefik.http.services.shop.loadbalancer.server.port: 8000
      traefik.http.services.shop.loadbalancer.server.weight: 3
      traefik.http.routers.admin.rule: Host(`admin.test`)
      traefik.http.routers.admin.entrypoints: web
      traefik.http.routers.admin.tls: true
      traefik.http.routers.admin.service: admin
      traefik.http.services.admin.loadbalancer.server.port: 8001
      traefik.http.services.admin.loadbalancer.server.scheme: http
      traefik.http.services.admin.loadbalancer.sticky.cookie.name: seat
  # Other spellings, and the container's own name in a URL.
  login:
    image: stand-in
    expose: [9091]
    environment: { SERVICE_ID: 1 }
    labels:
      traefik.Enable: "1"
      traefik.HTTP.Routers.Login.Rule: Host(`login.test`)
      traefik.HTTP.Routers.Login.EntryPoints: web
      traefik.http.middlewares.login.forwardAuth.address: http://login:9091/verify
  # Only the TCP service has a port, so HTTP and UDP get the lowest exposed one.
  git:
    image: stand-in
    expose: [3000, 1500, 1500/udp]
    labels:
      traefik.enable: "TRUE"
      traefik.http.routers.git.rule: Host(`git.test`)
      traefik.http.routers.git.entrypoints: web
      traefik.tcp.routers.ssh.rule: HostSNI(`*`)
      traefik.tcp.routers.ssh.entrypoints: ssh
      traefik.tcp.services.ssh.loadbalancer.server.port: 2022
      traefik.udp.routers.log.entrypoints: log
  # Has no port of its own.
  outside:
    image: stand-in
    labels:
      traefik.enable: t
      traefik.http.routers.outside.rule: Host(`outside.test`)
      traefik.http.routers.outside.entrypoints: web
      traefik.http.services.outside.loadbalancer.server.url: http://api.example.org/base
      traefik.http.services.outside.loadbalancer.server.preservepath: true
networks: { back: {} }
x-comparison:
  steps: []
  hosts: { proxy: 1, shop: 2, login: 2, git: 2, outside: 1 }
  requests: [http://shop.test/shop/cart, "http://git.test:2222/"]
