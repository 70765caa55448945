# Labels that mean something else in the catalog.
name: limits
services:
  proxy:
    image: traefik
    labels: { traefik.enable: false }
  implied:
    image: stand-in
    expose: [80]
    labels: { traefik.http.routers.implied.rule: Host(`implied.test`) }
  guarded:
    image: stand-in
    expose: [80]
    labels:
      traefik.enable: true
      traefik.http.routers.guarded.rule: Host(`guarded.test`)
      traefik.http.routers.guarded.middlewares: guard
      traefik.http.middlewares.guard.forwardauth.address: http://implied/
  sleepy:
    image: stand-in
    expose: [80]
    healthcheck: { test: [CMD, /bin/sh, -c, exit 1], interval: 2s, retries: 1 }
    labels:
      traefik.enable: true
      traefik.docker.allownonrunning: true
      traefik.http.routers.sleepy.rule: Host(`sleepy.test`)
x-comparison:
  hosts: { proxy: 1, implied: 1, guarded: 2, sleepy: 2 }
  differences:
    - { id: traefik-enable, container: limits-implied-1, observations: "^Traefik[^:]* (http://)?implied" }
    - {
        id: traefik-short-name,
        container: limits-guarded-1,
        observations: "^Traefik answers http://guarded|sends implied outside",
      }
    - { id: traefik-stopped, container: limits-sleepy-1, observations: "^Traefik.*sleepy" }
