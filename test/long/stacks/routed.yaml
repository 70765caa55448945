# A site behind the Swarm's one Traefik, with the labels for its Swarm provider.
version: "3.8"
services:
  web:
    image: busybox
    command: [sh, -c, "echo ${STAGE} $$HOSTNAME >/index.html; exec httpd -f -p 80 -h /"]
    networks: [public]
    deploy:
      replicas: 2
      update_config: { monitor: 1s }
      labels:
        - traefik.enable=true
        - traefik.swarm.network=public
        - traefik.http.routers.${STAGE}.rule=Host(`${STAGE}.example`)
        - traefik.http.routers.${STAGE}.middlewares=${STAGE}-packed@swarm
        - traefik.http.middlewares.${STAGE}-packed.compress=true
        - traefik.http.services.${STAGE}.loadbalancer.server.port=80
networks:
  public: { external: true }
