/** A tenant's machine moves a LAN to WireGuard. Neither its own trouble nor its departure may cut a path, or end that guard. */
import { expect, onTestFinished, test } from "vitest";
import { deadlineMs } from "../deadline.ts";
import { waitFor } from "../lab/command.ts";
import { GuardedFabric } from "../lab/guarded-fabric.ts";
import type { Host } from "../lab/host.ts";
import { startAgent } from "../lab/start.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";

const patiently = { timeout: deadlineMs };

test("a machine without WireGuard keeps its paths, and the guard outlasts the machine", async () => {
  const spec = { hosts: { h1: 1, h2: 1 }, agent: () => ["--no-docker", "--wireguard-go"] };
  const cluster = await TestCluster.openWith(spec, (first) => new GuardedFabric(first));
  onTestFinished(() => cluster.dispose());
  const [h1, h2] = cluster.hosts as [Host, Host];
  const ask = (...args: readonly string[]) => cluster.fabric.ask(h1, ...args);
  ask("tenant", "add", "physics", "--pool", "10.100.0.0/16");
  const machine = cluster.lab.addHost("machine", 1);
  machine.token = h1.token;
  machine.run([
    "nft",
    "table inet fw { chain in { type filter hook input priority 0; udp dport 51872-51873 drop; }; }",
  ]);
  const { token } = ask("token", "create", "--tenant", "physics") as { token: string };
  await startAgent(machine, { servers: [h1], token, options: spec.agent() });
  await cluster.connected([machine]);
  machine.run(machine.heddle("cni", "install", "--bin-dir", machine.binDir, "--conf-dir", machine.confDir));
  const attach = async (host: Host) => {
    const container = cluster.container(host);
    const runtime = cluster.cniWith(host, { type: "heddle", network: "physics" });
    const [address = ""] = addressesOf(await waitFor("an address", () => runtime.add(container.attachment)));
    return { container, address };
  };
  const own = await attach(h1);
  const other = await attach(h2);
  const job = await attach(machine);
  const isGuarded = (host: Host) => !host.run(["nft", "list set inet heddle direct4"]).includes("elements");
  const reaches = ({ container }: typeof own, { address }: typeof own) =>
    container.tryRun(["ping", "-c1", "-W1", address]).status === 0;
  await expect.poll(() => [h1, h2].every(isGuarded), patiently).toBe(true);
  await expect.poll(() => reaches(job, own), patiently).toBe(true);
  expect(machine.run(["ip", "route", "get", own.address])).toContain("heddle0");

  await cluster.fabric.agent(h2).stop();
  machine.run(machine.heddle("node", "leave", "--force"));
  ask("encryption", "on");
  ask("wait");
  expect([isGuarded(h1), reaches(own, other)]).toEqual([true, true]);
  ask("encryption", "off", "--yes");
  ask("encryption", "on");
  ask("wait");
  await expect.poll(() => isGuarded(h1), patiently).toBe(false);
}, 300_000);
