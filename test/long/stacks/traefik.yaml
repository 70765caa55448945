# The usual Traefik of a Swarm with overlays. On Heddle, the block of docs/guides/swarm.md takes its place.
version: "3.8"
services:
  traefik:
    image: traefik:v3
    networks: [public]
    ports: [{ target: 80, published: 80, mode: host }]
    volumes: ["${DOCKER_SOCKET}:/var/run/docker.sock:ro"]
    command:
      - --global.checknewversion=false
      - --entrypoints.web.address=:80
      - --providers.swarm.exposedbydefault=false
    deploy:
      placement: { constraints: [node.role == manager] }
networks:
  public: { external: true }
