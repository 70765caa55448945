/** The receiver's checks of untrusted-nodes.test.ts for the backend `bgp`, and for tunnels over IPv6. */
import { expect, onTestFinished, test } from "vitest";
import { addressesOf as addressesOfHost } from "../closed/machines.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { GuardedFabric } from "../lab/guarded-fabric.ts";
import type { Host } from "../lab/host.ts";
import { startAgent } from "../lab/start.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";

interface Target {
  readonly container: Container;
  readonly addresses: readonly string[];
}

/** Returns per address family whether a ping arrives, whether or not a reply finds its way. */
async function arrives(from: Host, to: Target, sources: readonly string[] = []): Promise<boolean[]> {
  const counting = "icmp type echo-request counter; icmpv6 type echo-request counter";
  to.container.run([
    "nft",
    `table inet seen { chain in { type filter hook input priority 0; ${counting}; }; }`,
  ]);
  const sent = to.addresses.map((ip, family) =>
    from.runAsync(["ping", "-c2", "-i0.2", "-W1", ...(sources[family] ? ["-I", sources[family]] : []), ip]),
  );
  await Promise.all(sent);
  const counts = to.container.run(["nft", "list table inet seen"]).match(/(?<=packets )\d+/g) ?? [];
  to.container.run(["nft", "delete table inet seen"]);
  return counts.map((packets) => packets !== "0");
}

test.each([
  ["bgp", "both families"],
  ["vxlan", "IPv6"],
])(
  "with the backend %s on an underlay of %s, a tenant's machine and a revoked node stay out",
  async (backend, underlay) => {
    const agent = (host: Host) => [
      "--no-docker",
      ...(underlay === "IPv6" ? ["--advertise", addressesOfHost(host)[1]] : []),
    ];
    const spec = { hosts: { h1: 1, lost: 1 }, agent };
    const cluster = await TestCluster.openWith(spec, (first) => new GuardedFabric(first));
    onTestFinished(() => cluster.dispose());
    const [h1, lost] = cluster.hosts as [Host, Host];
    const ask = (...args: readonly string[]) => cluster.fabric.ask(h1, ...args);
    const pools = (number: number) => ["--pool", `10.${100 + number}.0.0/16`, `fd10:${number}::/64`];
    ask("encryption", "off", "--yes");
    ask("tenant", "add", "physics", ...pools(0));
    ask("network", "create", "common", "--policy", "shared", "--backend", backend, ...pools(1));
    ask("network", "create", "shop", "--backend", backend, ...pools(2));
    const machine = cluster.lab.addHost("machine", 1);
    machine.token = h1.token;
    const { token } = ask("token", "create", "--tenant", "physics") as { token: string };
    await startAgent(machine, { servers: [h1], token, options: agent(machine) });
    await cluster.connected([machine]);

    const attach = async (network: string): Promise<Target> => {
      const container = cluster.container(h1);
      const runtime = cluster.cniWith(h1, { ...cluster.cni(h1).list.plugins[0], type: "heddle", network });
      const addresses = addressesOf(await waitFor("an address", () => runtime.add(container.attachment)));
      // The routes that a router would give them.
      for (const host of backend === "bgp" ? [machine, lost] : [])
        for (const [family, ip] of addresses.entries())
          host.run(["ip", "route", "add", ip, "via", addressesOfHost(h1)[family] ?? ""]);
      return { container, addresses };
    };
    const common = await attach("common");
    const shop = await attach("shop");
    const slowly = { timeout: 60_000 };
    await expect.poll(() => arrives(machine, common), slowly).toEqual([true, true]);
    await expect.poll(() => arrives(lost, shop), slowly).toEqual([true, true]);
    expect(await arrives(machine, shop)).toEqual([false, false]);
    if (backend === "vxlan") {
      expect(h1.run(["ip", "-d", "link", "show", "heddle0"])).toContain("local fd77:");
      const forged = ["10.102.200.9", "fd10:2::ffff:9"];
      for (const ip of forged) machine.run(["ip", "address", "add", ip, "dev", "lo"]);
      expect(await arrives(machine, common, forged)).toEqual([false, false]);
    }

    await cluster.fabric.agent(lost).killHard();
    ask("node", "revoke", "lost");
    await waitFor("the rules", () => h1.run(["nft", "list table inet heddle"]).includes("revoked_machines4"));
    for (const to of [common, shop]) expect(await arrives(lost, to)).toEqual([false, false]);
    expect(await arrives(machine, common)).toEqual([true, true]);
  },
  300_000,
);
