# Names that only one container has, its resolver's settings, network modes, and ports in all forms.
name: hosts
services:
  db:
    image: stand-in
    container_name: legacy-db
    expose: ["5432", "6000-6001/udp"]
    ports:
      - "8080:80"
      - "127.0.0.1:8081:81"
      - "5353:53/udp"
      - "9000-9001:90-91"
      - { target: 82, published: "8082", mode: host }
      - "83"
      - "9100-9105:84"
  linked:
    image: stand-in
    links: [db, "db:database"]
    external_links: ["legacy-db:old", "legacy-db:old.example.test"]
    extra_hosts: ["fixed=198.51.100.7", "six=2001:db8::7", "host.docker.internal:host-gateway"]
  searching:
    image: stand-in
    dns_search: [example.test, example.org]
    dns_opt: ["ndots:2"]
  resolver:
    image: stand-in
    dns: [10.77.1.1]
  selfish:
    image: stand-in
    dns: [127.0.0.1]
  vpn:
    image: stand-in
    ports: ["8090:7009"]
  behind:
    image: stand-in
    network_mode: service:vpn
  alone:
    image: stand-in
    network_mode: none
  monitor:
    image: stand-in
    network_mode: host
  zeroconf:
    image: stand-in
    networks:
      default: { link_local_ips: [169.254.8.8] }
x-comparison:
  hosts:
    { db: 2, linked: 1, searching: 1, resolver: 1, selfish: 1, vpn: 1, alone: 2, monitor: 1, zeroconf: 1 }
  steps: [cure; up]
  differences:
    - id: link-local
      container: hosts-zeroconf-1
      observations: "^zeroconf-1 (reaches|resolves)"
      cure: { zeroconf: { networks: { default: { link_local_ips: null } } } }
    - id: host-gateway
      container: hosts-linked-1
      observations: "^linked-1 reaches host.docker.internal:(?!8090)"
      cure: { linked: { extra_hosts: null } }
