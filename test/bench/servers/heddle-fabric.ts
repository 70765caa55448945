/** Heddle as `heddle init` and `heddle join` leave it: three machines with `heddle up` and its etcd, and two agents. */
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ServerList } from "../../../api/index.ts";
import { ready, waitFor } from "../../lab/command.ts";
import type { GrownFabric } from "../../lab/grown-fabric.ts";
import type { Host } from "../../lab/host.ts";
import { type BenchFabric, type FabricHosts, grantRights } from "./fabric.ts";

const serverPort = 8502;

export async function startHeddle(grown: GrownFabric, hosts: FabricHosts): Promise<BenchFabric> {
  const { servers } = hosts;
  const [first] = servers;
  const secret = randomUUID();
  const secretFile = join(first.confDir, "admin.token");
  writeFileSync(secretFile, secret, { mode: 0o600 });
  await grown.grow(servers, "--acl", "deny", "--acl-initial-token-file", secretFile);
  const admin = grown.api(first, secret);
  const list = () => admin.json<ServerList>("GET", "/v1/heddle/servers");
  await waitFor("three voters", async () => (await list()).lossesSurvived === 1 || undefined, 60_000);
  const token = await grantRights(admin);
  const invitation = await admin.createToken({ uses: hosts.agents.length });
  const agents = hosts.agents.map((host) => {
    const own = ["--node", host.name, "--data-dir", host.dataDir];
    const joining = ["--server", `${first.address}:${serverPort}`, "--join-token", invitation.token];
    return host.start(host.heddle("agent", ...own, ...joining, "--no-docker", "--json"));
  });
  for (const agent of agents) await ready(agent);
  const pids = {
    agents: agents.map(({ pid }) => pid),
    servers: servers.map((host) => grown.process(host).pid),
    etcd: servers.flatMap((host) => grown.etcdPid(host) ?? []),
  };
  const socketOf = ({ runDir }: Host) => join(runDir, "api.sock");
  const sockets = [socketOf(hosts.agents[0]), socketOf(hosts.agents[1])] as const;
  return { ...hosts, name: "heddle", token, serverPort, sockets, pids };
}
