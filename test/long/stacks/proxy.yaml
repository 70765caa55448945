# A reverse proxy that resolves its backend once, in front of replicas with a health check.
version: "3.8"
services:
  nginx:
    image: nginx
    command:
      - sh
      - -c
      - >-
        echo 'events {} http { access_log off; server { location / { proxy_pass http://api:8080; } } }' >/nginx.conf;
        mkdir -p /var/lib/nginx; exec nginx -e stderr -c /nginx.conf -g 'daemon off; pid /nginx.pid;'
    ports:
      - target: 80
        published: ${PORT}
    deploy:
      placement: { constraints: [node.role == manager] }
  api:
    image: busybox
    command: [sh, -c, "echo ${STAGE} $$HOSTNAME >/index.html; exec httpd -f -p 8080 -h /"]
    healthcheck: { test: [CMD, wget, -qO, /dev/null, "http://127.0.0.1:8080/"], interval: 3s, retries: 10 }
    deploy:
      replicas: 2
      update_config: { monitor: 1s }
