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
    - up --scale=web=3 web; run job
    - pause web; run --use-aliases job
    - unpause web; restart web
    - stop web
    - up --force-recreate web job
    - kill web; down job
    - down; up
