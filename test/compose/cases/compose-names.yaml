# Every attribute that gives a container a name. The client runs on another host than the others.
name: shop
services:
  client:
    image: stand-in
  db:
    image: stand-in
    hostname: postgres
    domainname: corp.example.test
    networks:
      default:
        aliases:
          - database
          - s3.example.test
          - a.b.c.d.e.example.test
          - Upper.Case
          - under_score
          - an-alias-that-has-the-sixty-three-characters-of-a-longest-label
          - first-label-of-a-long-name-that-is-longer-than-any-one-label.second-label-of-a-long-name-that-is-longer-than-any-one-label.third-label-of-a-long-name-that-is-longer-than-any-one-label.example.test
          - shared
  app.v2:
    image: stand-in
    hostname: mail.example.test
    networks:
      default:
        aliases: [shared, db.service.consul, nas.home.arpa]
  Realtime_1:
    image: stand-in
    container_name: realtime-dev.Supabase-realtime
x-comparison:
  steps: []
  hosts: { client: 1, db: 2, app.v2: 2, Realtime_1: 2 }
  names:
    [DB, db., upper.case, s3.example.test, s3.example.test.shop_default, other.example.test, example.test]
