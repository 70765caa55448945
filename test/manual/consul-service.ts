/**
 * A Consul site with ACLs on the Debian machines, set up as HashiCorp's package does it: `consul.service` runs as the user
 * `consul`, with its settings in /etc/consul.d. The file `consul.token` in root's home folder has the management token.
 */
import { randomUUID } from "node:crypto";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../lab/command.ts";
import { consulProgram } from "../lab/consul-site.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";

const managementToken = randomUUID();
const defaultToken = randomUUID();

/** This file has the machine's nftables rules of the moment before Consul's last start. */
export const rulesAtConsulStart = "/run/rules-at-consul-start";

const unit = `[Unit]
Description=Consul
Requires=network-online.target
After=network-online.target
ConditionFileNotEmpty=/etc/consul.d/consul.hcl

[Service]
Type=notify
User=consul
Group=consul
ExecStartPre=+/bin/sh -c 'nft list ruleset >${rulesAtConsulStart} || true'
ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d/
ExecReload=/bin/kill --signal HUP $MAINPID
KillMode=process
Restart=on-failure

[Install]
WantedBy=multi-user.target
`;

const install = `
useradd --system --home /etc/consul.d --shell /bin/false consul
mkdir -p /opt/consul
chown -R consul:consul /opt/consul /etc/consul.d
chmod 640 /etc/consul.d/*
systemctl enable --now consul`;

/** Resolves when each machine has the service `web` of a definition file in Consul's catalog. */
export async function startConsulService(
  servers: readonly [PackagedHost, ...PackagedHost[]],
  clients: readonly PackagedHost[] = [],
): Promise<void> {
  const machines = [...servers, ...clients];
  for (const machine of machines) {
    const isServer = servers.includes(machine);
    const settings = `datacenter = "east"
data_dir = "/opt/consul"
bind_addr = "${machine.host.address}"
retry_join = ${JSON.stringify(servers.map(({ host }) => host.address))}
retry_interval = "1s"
disable_update_check = true
${isServer ? `server = true\nbootstrap_expect = ${servers.length}` : ""}
acl {
  enabled = true
  default_policy = "deny"
  tokens {
    ${isServer ? `master = "${managementToken}"` : ""}
    agent = "${managementToken}"
    default = "${defaultToken}"
  }
}
`;
    copyFileSync(consulProgram(), join(machine.root, "usr/bin/consul"));
    machine.write("etc/consul.d/consul.hcl", settings);
    machine.write("usr/lib/systemd/system/consul.service", unit);
    machine.write("root/consul.token", `${managementToken}\n`);
    machine.sh(install);
  }
  const [first] = servers;
  const Rules = 'node_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }';
  await waitFor("Consul's ACLs", () => askConsulPort(first, "PUT /v1/acl/policy", { Name: "names", Rules }));
  askConsulPort(first, "PUT /v1/acl/token", { SecretID: defaultToken, Policies: [{ Name: "names" }] });
  for (const machine of machines) {
    machine.write(
      "etc/consul.d/web.hcl",
      `service {\n  name = "web"\n  port = 80\n  token = "${managementToken}"\n}\n`,
    );
    await waitFor("Consul to reload", () => consul(machine, "reload"));
  }
  for (const machine of machines)
    await waitFor("the service in DNS", () => addressesOfWeb(machine).length === machines.length);
}

/** The ways in which a unit can depend on Consul's. The last two stand in its section `[Install]`. */
export const dependencies = "Requires Requisite BindsTo PartOf Upholds Wants After WantedBy RequiredBy".split(
  " ",
);

/** Starts a unit for each of the `dependencies`, under that name. `/run/NAME.saw` has the listener of port 8500 at its start. */
export function startDependants(machine: PackagedHost): void {
  for (const name of dependencies) {
    const line = `${name}=consul.service`;
    const [own, install] = name.endsWith("By") ? ["", line] : [line, "WantedBy=multi-user.target"];
    machine.write(
      `etc/systemd/system/${name}.service`,
      `[Unit]\nAfter=consul.service\n${own}\n[Service]\nExecStartPre=/bin/sh -c 'ss -Hltnp sport = 8500 >/run/%N.saw'\nExecStart=/bin/sleep infinity\n[Install]\n${install}\n`,
    );
  }
  machine.sh(`systemctl enable --now ${dependencies.join(" ")}`);
}

/** Runs Consul's own command with the management token. @throws if it fails */
export function consul(machine: PackagedHost, line: string): string {
  return machine.sh(`CONSUL_HTTP_TOKEN=${managementToken} consul ${line}`);
}

/** Sends a request such as `GET /v1/agent/self` to port 8500, and returns the body. @throws unless it succeeds */
export function askConsulPort({ host }: PackagedHost, line: string, body?: object): string {
  const [method = "", path = ""] = line.split(" ");
  const curl = ["curl", "-sS", "--fail-with-body", "-m", "30", "-H", `X-Consul-Token: ${managementToken}`];
  const data = body ? ["--data-binary", JSON.stringify(body)] : [];
  return host.run([...curl, "-X", method, ...data, `http://127.0.0.1:8500${path}`]);
}

/** Returns the sorted answers of port 8600. @throws if nothing answers */
export function addressesOfWeb({ host }: PackagedHost): string[] {
  const answers = host.run(["dig", "+short", "+tries=1", "@127.0.0.1", "-p", "8600", "web.service.consul"]);
  return answers.split("\n").filter(Boolean).toSorted();
}
