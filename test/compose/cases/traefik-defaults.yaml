# The names that Traefik derives, its default rule, and its constraints.
name: my_shop
services:
  proxy:
    image: traefik
    command:
      - --providers.docker.exposedbydefault=false
      - --providers.docker.defaultrule=Host(`{{ normalize .Name }}.test`) || Path(`/{{ index .Labels "com.docker.compose.service" }}/{{ .ContainerName }}`)
      - --providers.docker.constraints=Label(`com.docker.compose.project`, `my_shop`) && !Label(`traefik.zone`, `private`)
  bare:
    image: stand-in
    expose: [80]
    labels: { traefik.enable: true }
  static:
    image: stand-in
    expose: [80]
    labels:
      traefik.enable: true
      traefik.http.routers.static.rule: Host(`static.test`)
  # Its router has no rule, and must keep its middleware. The others refer to default names.
  app:
    image: stand-in
    labels:
      traefik.enable: true
      traefik.http.routers.app.middlewares: prefix
      traefik.http.middlewares.prefix.addprefix.prefix: /app
      traefik.http.services.app.loadbalancer.server.port: 8000
      traefik.http.routers.assets.rule: Host(`assets.test`)
      traefik.http.routers.assets.service: static-my-shop@docker
      traefik.http.routers.other.rule: Host(`other.test`)
      traefik.http.routers.other.service: bare-my-shop
  my_shop:
    image: stand-in
    expose: [80]
    labels: { traefik.enable: true }
  private:
    image: stand-in
    expose: [80]
    labels: { traefik.enable: true, traefik.zone: private }
x-comparison:
  steps: []
  hosts: { proxy: 1, bare: 2, static: 2, app: 1, private: 1 }
  requests: [http://private-my-shop.test/, http://any.test/bare/my_shop-bare-1]
