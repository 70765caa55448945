# Fixed addresses, beside a range for the others, and a service on both hosts.
name: fixed
services:
  any:
    image: stand-in
  dns:
    image: stand-in
    networks:
      default: { ipv4_address: 172.28.0.10 }
      small: { ipv4_address: 172.29.0.2 }
  mail:
    image: stand-in
    networks:
      default: { ipv4_address: 172.28.0.11 }
      small:
  spread:
    image: stand-in
    networks: [default, small]
  late:
    image: stand-in
    profiles: [late]
    networks:
      default: { ipv4_address: 172.28.0.12 }
networks:
  default:
    ipam:
      config: [{ subnet: 172.28.0.0/24, gateway: 172.28.0.1, ip_range: 172.28.0.128/25 }]
  small:
    ipam:
      config: [{ subnet: 172.29.0.0/28, ip_range: 172.29.0.8/29 }]
x-comparison:
  hosts: { any: 1, dns: 2, mail: 1, spread: both, late: 2 }
  steps: [up late]
  names: [fixed-spread]
  differences:
    - id: local-replicas
      container: fixed-spread-1
      observations: "resolves (spread[ .]|the (name|address) of spread-)"
    # The cure.
    - id: local-replicas
      container: fixed-spread-1
      observations: "resolves fixed-spread .* but spread-1@\\w+ spread-2@\\w+ on Heddle"
