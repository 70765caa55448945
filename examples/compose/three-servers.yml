# Three servers on one machine, over the etcd that they run themselves. Each one is also a node.
#
#   cd examples/compose
#   export COMPOSE_FILE=three-servers.yml
#   docker compose up -d
#   docker compose exec server1 heddle status --fabric
#   docker compose kill server1
#   docker compose exec server2 heddle kv put still works
#
# The members of etcd know each other by name and address, so both are fixed. No server waits for another one here, because
# after `docker compose stop` none of them is ready before a second one runs.

x-server: &server
  image: heddle:compose
  cap_add: [NET_ADMIN, SYS_ADMIN]
  security_opt: ["apparmor:unconfined"]
  # A further server ends as long as the token is missing.
  restart: on-failure
  entrypoint: ["sh", "/opt/heddle/examples/compose/node"]
  command:
    [
      "up",
      "--grpc",
      "0.0.0.0:8502",
      "--no-docker",
      "--server",
      "172.31.85.11:8502",
      "--join-token",
      "@/tokens/server",
    ]

services:
  server1:
    <<: *server
    build:
      context: ../..
      args:
        BASE: ${HEDDLE_BASE:-node:26-bookworm-slim}
        GO_BASE: ${HEDDLE_GO_BASE:-golang:1.27-bookworm}
    hostname: server1
    entrypoint: ["sh", "/opt/heddle/examples/compose/first-server"]
    command: ["up", "--grpc", "0.0.0.0:8502", "--no-docker"]
    networks: { default: { ipv4_address: 172.31.85.11 } }
    volumes: ["data1:/var/lib/heddle", "tokens:/tokens"]

  server2:
    <<: *server
    hostname: server2
    depends_on: [server1]
    networks: { default: { ipv4_address: 172.31.85.12 } }
    volumes: ["data2:/var/lib/heddle", "tokens:/tokens:ro"]

  server3:
    <<: *server
    hostname: server3
    depends_on: [server1]
    networks: { default: { ipv4_address: 172.31.85.13 } }
    volumes: ["data3:/var/lib/heddle", "tokens:/tokens:ro"]

networks:
  default:
    ipam: { config: [{ subnet: 172.31.85.0/24 }] }

volumes:
  data1:
  data2:
  data3:
  tokens:
