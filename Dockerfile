# Heddle with nft, BIRD and etcd, plus a load balancer and curl for the demo in docker-compose.yml. The fast path reads the
# rules of Docker and kube-proxy with iptables. Tools and packages that the base image already has are not fetched, so a
# complete base image builds offline.
ARG BASE=node:26-bookworm-slim
ARG GO_BASE=golang:1.27-bookworm

FROM ${GO_BASE} AS etcd
COPY packaging/etcd /src
RUN [ -x /usr/lib/heddle/etcd ] || sh /src/build /usr/lib/heddle

FROM ${BASE} AS build
WORKDIR /opt/heddle
COPY package.json package-lock.json .npmrc ./
RUN [ -d node_modules ] || npm ci --ignore-scripts
COPY . .
RUN node packaging/prepare.js --this-node

FROM ${BASE}
RUN for tool in nft iptables-nft-save bird chown haproxy curl nsenter; do command -v "$tool" || missing=yes; done; \
    [ -z "$missing" -a -f /etc/protocols ] || { apt-get update \
    && apt-get install -y --no-install-recommends nftables iptables netbase bird2 haproxy curl util-linux \
    && rm -rf /var/lib/apt/lists/*; }
COPY --from=etcd /usr/lib/heddle /usr/lib/heddle
WORKDIR /opt/heddle
COPY --from=build /opt/heddle/node_modules/@koromix node_modules/@koromix
COPY --from=build /opt/heddle/dist/release dist/release
COPY package.json LICENSE ./
COPY cli/heddle cli/fit-node.cjs cli/
COPY examples/compose examples/compose
RUN ln -sf /opt/heddle/cli/heddle /usr/local/bin/heddle

ENTRYPOINT ["heddle"]
CMD ["up"]
