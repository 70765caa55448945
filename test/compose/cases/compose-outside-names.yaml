# Each form of name that only Heddle has, beside an outside name of the same spelling (docs/guides/dns.md).
name: site
services:
  client:
    image: stand-in
    dns_search: [other.example.org, corp.example.org]
  db:
    image: stand-in
    dns_search: [corp.example.org]
    networks:
      default: { aliases: [example.org, lan, app] }
  web:
    image: stand-in
    dns_search: [corp.example.org]
x-comparison:
  steps: []
  hosts: { client: 1, db: 2, web: 2 }
  names:
    - site-db # PROJECT-SERVICE, which the LAN has by a search domain
    - site-web # the same, without a search domain
    - tasks.lan # tasks.NAME in the LAN
    - tasks.example.org # tasks.NAME for an alias with a dot
    - tasks.app # tasks.NAME on the Internet
    - web.site # NAME.NETWORK with Heddle's name of the network, in a public domain with a private address
    - lan # TXT of a container's name
    - nas # no container's name
  addresses: [10.77.2.11] # a node
  differences:
    - id: public-name
      container: site-client-1
      observations: " resolves (tasks.app|web.site) with "
