# Proxies that take only the first address of a name, before servers on 0.0.0.0 of the same and of another host.
name: front
services:
  proxy:
    image: stand-in
    ports: ["8080:80"]
  near:
    image: stand-in
    environment: { ONLY_IPV4: "true" }
  far:
    image: stand-in
    environment: { ONLY_IPV4: "true" }
x-comparison:
  hosts: { proxy: 1, near: 1, far: 2 }
  backends: [near, far]
