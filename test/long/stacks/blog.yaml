# An application with its scheduler and its database, as in the stacks of WordPress and Nextcloud. No service declares a port.
version: "3.8"
services:
  app:
    image: postgres
    environment:
      PAGE: |
        #!/bin/sh
        echo
        echo $$(/usr/lib/postgresql/*/bin/psql -h db -U postgres -Atc 'show cluster_name') $$HOSTNAME
    command:
      - sh
      - -c
      - mkdir /cgi-bin; echo "$$PAGE" >/cgi-bin/index.cgi; chmod +x /cgi-bin/index.cgi; exec httpd -f -p 80 -h /
    deploy:
      replicas: 2
      update_config: { monitor: 1s }
  cron:
    image: busybox
    command: [sleep, "100000"]
    deploy:
      placement: { constraints: [node.role == manager] }
  db:
    image: postgres
    user: "65534"
    environment: { PGDATA: /dev/shm/data }
    command:
      - sh
      - -c
      - >-
        cd /usr/lib/postgresql/*/bin; ./initdb -N -U postgres -A trust && echo 'host all all all trust' >>$$PGDATA/pg_hba.conf &&
        exec ./postgres -h '*' -k /dev/shm -c cluster_name=${STAGE}
    deploy:
      placement: { constraints: [node.role == manager] }
