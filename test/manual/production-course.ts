/**
 * The course of test/long/production.test.ts: sections of the manual, in an order in which each finds the fabric that it needs.
 * The commands between them stage a fault, check a result, or supply what the pages only describe.
 */
import { section } from "./section.ts";

const commands = (script: string) => `\`\`\`sh\n${script}\n\`\`\``;
const from = (...where: Parameters<typeof section>) => `## ${section(...where)}`;

/** Leaves the servers `s1` to `s3`. */
export const firstDay = [
  from("guides/servers.md", "Set up three servers"),
  from("operations/monitoring.md", "Prometheus"),
  from("guides/servers.md", "Test a failure"),
].join("\n");

/** Runs the service `web` on `s1`, and calls it from the worker `w1`. */
const application = [
  commands(`# on s1
heddle init --docker-dns
heddle network create shop --pool 10.50.0.0/16 --docker
heddle token create
#> …
#>   heddle join heddle1.… --docker-dns
#> …`),
  commands(`# on w1
apt install -y ./heddle_*.deb
heddle join heddle1.… --docker-dns`),
  commands(`# on s1
apt install -y --no-install-recommends docker-compose
mkdir shop
cat > shop/docker-compose.yml <<END
services:
  web:
    image: busybox
    command: sh -c 'echo hello > /tmp/index.html; httpd -f -h /tmp'
    init: true
    restart: always
    labels: { heddle.service: web, heddle.port: "80", heddle.check.http: / }
networks:
  default:
    name: shop
    external: true
END
docker-compose -f shop/docker-compose.yml up -d`),
  commands(`# on w1
docker run --rm --network shop busybox wget -qO- http://web.service.consul  # after a moment
#> hello`),
];

const lostQuorum = [
  "## Lose the quorum",
  commands(`# on s3, s4
systemctl poweroff`),
  commands(`# on s1
heddle server ls  # fails, after a moment
#> …
#> problem: etcd has no quorum, … run \`heddle recover quorum --force --gone s3 s4\` on s1
#> …`),
  from("operations/recovery.md", "Most servers are lost", {
    "\nheddle token create": "\nheddle kv put drill recovered  # after a moment\nheddle token create",
  }),
  commands(`# on s2, s3
apt install -y ./heddle_*.deb
heddle join heddle1-server.…`),
  commands(`# on s1
heddle status --fabric  # after a moment
#> fabric dc1: all is well (seen from s1)
#> …
#> servers  ok  3 of 3: s1 …, s2 …, s3 …
#> …`),
];

const rotations = [
  from("operations/certificates.md", "Replace an ACL token"),
  commands(`HEDDLE_TOKEN=$OLD heddle kv get shop/color --http http://127.0.0.1:8500  # fails
#> … ACL not found …
#> … does not know the token of HEDDLE_TOKEN…
HEDDLE_TOKEN=$(cat /etc/heddle/admin.token) heddle kv get shop/color --http http://127.0.0.1:8500
#> blue`),
  from("guides/setup.md", "Add nodes"),
  from("operations/certificates.md", "Rotate the CA"),
];

/** As docs/guides/install.md#remove describes it. */
const purge = [
  "## Purge",
  commands(`# on s1
docker-compose -f shop/docker-compose.yml down`),
  commands(`# on s3, s2
heddle server leave  # after a moment`),
  commands(`# on w1, s3, s2, s1
apt purge -y heddle`),
];

export const secondDay = [
  ...application,
  from("guides/servers.md", "Replace a lost server"),
  from("guides/servers.md", "Retire a running server"),
  commands(`# on s1
heddle status --fabric  # after a moment
#> fabric dc1: all is well (seen from s1)
#> …
#> servers  ok  3 of 3: s1 …, s3 …, s4 …
#> …`),
  ...lostQuorum,
  from("operations/backups.md", "Restore keys or policies"),
  ...rotations,
  // No later release is at hand.
  from("operations/upgrade.md", "Upgrade Heddle", { "install -y": "install -y --reinstall" }),
  from("operations/upgrade.md", "Upgrade etcd"),
  commands(`# on s1
heddle server ls  # after a moment
#> NAME  ADDRESS  ROLE  SERVER  VERSION  ETCD
#> s1    … answering 3.…
#> s2    … answering 3.…
#> s3    … answering 3.…
#> The fabric survives the loss of 1 server.`),
  ...purge,
].join("\n");
