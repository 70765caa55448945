# Two tiers, as in Docker's voting application. The store is in an internal network, and has aliases.
version: "3.8"
services:
  vote:
    image: redis
    environment:
      PAGE: |
        #!/bin/sh
        echo
        echo $$(redis-cli -h cache config get dbfilename | tail -n1) $$HOSTNAME
    command:
      - sh
      - -c
      - mkdir /cgi-bin; echo "$$PAGE" >/cgi-bin/index.cgi; chmod +x /cgi-bin/index.cgi; exec httpd -f -p 80 -h /
    networks: [front, back]
    deploy:
      replicas: 2
      update_config: { monitor: 1s }
  worker:
    image: redis
    command: [sleep, "100000"]
    networks: [back]
    deploy: { mode: global }
  redis:
    image: redis
    command: [redis-server, --protected-mode, "no", --dbfilename, "${STAGE}"]
    networks:
      back: { aliases: [cache, cache.example.org] }
    deploy:
      placement: { constraints: [node.role == manager] }
networks:
  front:
  back: { internal: true }
