# A fabric on one machine: a server with its embedded store, three nodes, two services, a load balancer.
#
#   docker compose up            (or docker-compose up, from 1.29 on)
#   curl http://127.0.0.1:8080/       the service `web`: two instances, on node2 and node3, in turn
#   curl http://127.0.0.1:8080/api    the service `api`, on node3
#   docker compose exec node1 heddle service ls
#   docker compose stop web2          and curl again
#
# Each node is a container that simulates a host, with its own network namespace and agent. Workloads share
# their node's network and PID namespaces, as programs on a host do. examples/compose/three-servers.yml has several servers.

x-image: &image
  image: heddle:compose

x-node: &node
  <<: *image
  # Agents create interfaces, routes and rules, and set kernel parameters of their own network namespace.
  cap_add: [NET_ADMIN, SYS_ADMIN]
  security_opt: ["apparmor:unconfined"]
  entrypoint: ["sh", "/opt/heddle/examples/compose/node"]
  healthcheck:
    # An agent is healthy when it runs and has reached the server.
    test: ["CMD", "curl", "-sf", "--max-time", "3", "http://127.0.0.1:8500/v1/status/leader"]
    interval: 3s
    timeout: 5s
    retries: 30

x-workload: &workload
  <<: *image
  cap_add: [NET_ADMIN, SYS_ADMIN]
  security_opt: ["apparmor:unconfined"]
  stop_grace_period: 3s
  entrypoint: ["sh", "/opt/heddle/examples/compose/workload"]

services:
  server:
    <<: *node
    # The image is built once, here: every other service waits for this one.
    build:
      context: .
      args:
        BASE: ${HEDDLE_BASE:-node:26-bookworm-slim}
        GO_BASE: ${HEDDLE_GO_BASE:-golang:1.27-bookworm}
    command: ["server", "--grpc", "0.0.0.0:8502", "--insecure"]

  node1:
    <<: *node
    command: ["agent", "--server", "server:8502", "--node", "node1", "--no-docker", "--insecure"]
    depends_on: { server: { condition: service_healthy } }
    ports: ["8080:8080"]
    volumes: ["run1:/run/heddle"]

  node2:
    <<: *node
    command: ["agent", "--server", "server:8502", "--node", "node2", "--no-docker", "--insecure"]
    depends_on: { server: { condition: service_healthy } }
    volumes: ["run2:/run/heddle"]

  node3:
    <<: *node
    command: ["agent", "--server", "server:8502", "--node", "node3", "--no-docker", "--insecure"]
    depends_on: { server: { condition: service_healthy } }
    volumes: ["run3:/run/heddle"]

  web2:
    <<: *workload
    command: ["web", "hello from node2"]
    network_mode: "service:node2"
    pid: "service:node2"
    depends_on: { node2: { condition: service_healthy } }
    volumes: ["run2:/run/heddle"]

  web3:
    <<: *workload
    command: ["web", "hello from node3"]
    network_mode: "service:node3"
    pid: "service:node3"
    depends_on: { node3: { condition: service_healthy } }
    volumes: ["run3:/run/heddle"]

  api3:
    <<: *workload
    command: ["api", "the api on node3"]
    network_mode: "service:node3"
    pid: "service:node3"
    depends_on: { node3: { condition: service_healthy } }
    volumes: ["run3:/run/heddle"]

  balancer:
    <<: *image
    entrypoint: ["haproxy", "-db", "-f", "/opt/heddle/examples/compose/haproxy.cfg"]
    network_mode: "service:node1"
    depends_on: { node1: { condition: service_healthy } }

volumes:
  run1:
  run2:
  run3:
