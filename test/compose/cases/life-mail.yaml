# The shape of mailcow and Pi-hole: fixed addresses without an ip_range, servers of one's own, and port 53.
name: mail
services:
  app:
    image: stand-in
    dns: [10.77.1.1]
  db:
    image: stand-in
    ports: ["8080:80"]
    networks:
      default: { aliases: [sql.example.test] }
  hole:
    image: stand-in
    ports: ["53:53/udp", "53:53/tcp"]
    networks:
      default: { ipv4_address: 172.22.1.254 }
  low:
    image: stand-in
    profiles: [late]
    networks:
      default: { ipv4_address: 172.22.1.20 }
networks:
  default:
    ipam:
      config: [subnet: 172.22.1.0/24]
x-comparison:
  hosts: { app: 1, db: 2, hole: 1, low: 2 }
  steps: [life, up low]
