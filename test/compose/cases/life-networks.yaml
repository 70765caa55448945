# Several networks: who finds whom, at which address, and who reaches the outside.
name: tiers
services:
  web:
    image: stand-in
    networks: [front]
  api:
    image: stand-in
    networks:
      front: { aliases: [gateway] }
      back: { priority: 100, aliases: [inner] }
      six:
  worker:
    image: stand-in
    networks: [front, back, outer]
  db:
    image: stand-in
    dns_search: [corp.example.test]
    networks:
      back: { aliases: [gateway, db.example.test] }
  cache:
    image: stand-in
    networks: [back, local]
  modern:
    image: stand-in
    networks:
      six: { mac_address: "02:42:ac:11:00:99" }
      outer:
networks:
  front:
  back: { internal: true }
  six:
    name: Dual.Stack
    enable_ipv6: true
    ipam: { config: [subnet: "fd60::/64"] }
  outer: { external: true }
  local:
x-comparison:
  steps: []
  hosts: { web: 1, api: 2, worker: 1, db: 2, cache: 1, modern: 1 }
  bridges: [local]
