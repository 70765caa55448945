# Every attribute that gives a container a name. The client runs on another host than the others.
name: shop
services:
  client:
    image: stand-in
  db:
    image: stand-in
    hostname: postgres
    networks:
      default:
        aliases: [database, under_score]
x-comparison:
  hosts: { client: 1, db: 2 }
  names: [DB, db.]
