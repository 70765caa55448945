# Names follow the commands of Compose.
name: life
services:
  client:
    image: stand-in
  web:
    image: stand-in
    deploy: { replicas: 2 }
    networks:
      default: { aliases: [www.example.test] }
  job:
    image: stand-in
    profiles: [tools]
    networks:
      default: { aliases: [job.example.test] }
x-comparison:
  hosts: { client: 1, web: 2, job: 2 }
  steps:
    - up --scale=web=3 web; run job; run --use-aliases job
    - pause web
    - unpause web; restart web; kill job
    - stop web
    - down; up; up --force-recreate web job
