# Routers, services and middlewares from labels.
name: routes
services:
  proxy:
    image: traefik
    command: [--providers.docker.exposedbydefault=false, "--entrypoints.web.address=:80"]
  shop:
    image: stand-in
    labels:
      traefik.enable: true
      traefik.http.routers.shop.rule: Host(`shop.test`) && PathPrefix(`/shop`)
      traefik.http.routers.shop.middlewares: strip@docker
      traefik.http.middlewares.strip.stripprefix.prefixes: /shop
      traefik.http.services.shop.loadbalancer.server.port: 8000
  hidden:
    image: stand-in
    expose: [80]
x-comparison:
  hosts: { proxy: 1, shop: 2, hidden: 1 }
  requests: [http://shop.test/shop/cart, http://hidden.test/]
