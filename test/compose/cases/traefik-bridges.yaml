# Containers that stay on one of Docker's bridges.
name: bridges
services:
  proxy:
    image: traefik
    command: [--providers.docker.exposedbydefault=false]
  published:
    image: stand-in
    ports: ["8081:80"]
    labels: { traefik.enable: true, traefik.http.routers.published.rule: Host(`published.test`) }
  local:
    image: stand-in
    ports: ["127.0.0.1:8082:80"]
    labels: { traefik.enable: true, traefik.http.routers.local.rule: Host(`local.test`) }
x-comparison:
  onlyRoutes: true
  hosts: { proxy: 1, published: 2, local: 2 }
  bridges: [default]
  steps: [cure; up]
  differences:
    - id: traefik-unreachable
      container: bridges-local-1
      observations: "^Traefik.*local"
      cure: { local: { ports: [{ target: 80, published: "8082", protocol: tcp }] } }
