/** Consul in the same shape: three servers and two agents, with mutual TLS, encrypted gossip, and ACLs that deny by default. */
import { randomBytes, randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ApiClient } from "../../../api/index.ts";
import { run, waitFor } from "../../lab/command.ts";
import type { Host } from "../../lab/host.ts";
import { type BenchFabric, type FabricHosts, grantRights, httpPort } from "./fabric.ts";

/** `program` is Consul 1.13 or later. `prefix` runs the servers. */
export async function startConsul(
  program: string,
  hosts: FabricHosts,
  prefix: readonly string[] = [],
): Promise<BenchFabric> {
  const [first] = hosts.servers;
  const certificates = first.confDir;
  for (const words of ["ca create", "cert create -server", "cert create -client"])
    run(["env", "--chdir", certificates, program, "tls", ...words.split(" ")]);
  const secret = randomUUID();
  const encrypt = randomBytes(32).toString("base64");
  const socketOf = (host: Host) => join(host.runDir, "http.sock");

  const start = (host: Host, role: "server" | "client") => {
    const own = join(certificates, `dc1-${role}-consul-0`);
    const files = {
      ca_file: join(certificates, "consul-agent-ca.pem"),
      cert_file: `${own}.pem`,
      key_file: `${own}-key.pem`,
    };
    const config = {
      node_name: host.name,
      bind_addr: host.address,
      advertise_addr: host.publicAddress ?? host.address,
      retry_join: hosts.servers.map(({ address }) => address),
      retry_interval: "1s",
      data_dir: host.dataDir,
      ...(role === "server" && { server: true, bootstrap_expect: hosts.servers.length }),
      addresses: { http: `127.0.0.1 unix://${socketOf(host)}` },
      ports: { http: httpPort },
      // The default of 200 would refuse the blocking queries.
      limits: { http_max_conns_per_client: 10_000 },
      encrypt,
      tls: {
        defaults: { ...files, verify_incoming: true, verify_outgoing: true },
        internal_rpc: { verify_server_hostname: true },
      },
      acl: { enabled: true, default_policy: "deny", tokens: { initial_management: secret, agent: secret } },
      disable_update_check: true,
      log_level: "ERROR",
    };
    const file = join(host.confDir, "consul.json");
    writeFileSync(file, JSON.stringify(config));
    return host.start([...(role === "server" ? prefix : []), program, "agent", "-config-file", file]).pid;
  };

  const servers = hosts.servers.map((host) => start(host, "server"));
  const agents = hosts.agents.map((host) => start(host, "client"));
  const admin = (host: Host) => new ApiClient({ kind: "unix", path: socketOf(host) }, { token: secret });
  for (const host of hosts.agents)
    await waitFor(
      `Consul on ${host.name}`,
      () =>
        admin(host)
          .json("GET", `/v1/catalog/node/${host.name}`)
          .then((node) => node ?? undefined),
      60_000,
    );
  return {
    ...hosts,
    name: "consul",
    token: await grantRights(admin(first)),
    serverPort: 8300,
    sockets: [socketOf(hosts.agents[0]), socketOf(hosts.agents[1])],
    pids: { agents, servers, etcd: [] },
  };
}
