/** Heddle's side of a path: a server, two agents on one segment, and one container on each host, attached by CNI. */
import { waitFor } from "../../lab/command.ts";
import type { Host } from "../../lab/host.ts";
import { ipv4Of, TestCluster } from "../../lab/test-cluster.ts";
import type { Ends } from "./bench-path.ts";

export interface HeddleSide {
  /** Options of `heddle network create`. */
  readonly network: readonly string[];
  /** Further commands of Heddle, each as its arguments. */
  readonly commands?: readonly (readonly string[])[];
  /** Matches `ip route get` on each host for the other's container, once the path is in use. */
  readonly route: RegExp;
}

export async function byHeddle(cleanup: AsyncDisposableStack, side: HeddleSide): Promise<Ends> {
  const cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 } });
  cleanup.defer(async () => {
    // BIRD outlives the agents.
    for (const host of cluster.hosts)
      await host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
    await cluster.dispose();
  });
  const h1 = cluster.host("h1");
  const h2 = cluster.host("h2");
  cluster.fabric.ask(h1, "network", "create", "bench", "--pool", "10.60.0.0/16", ...side.network);
  for (const command of side.commands ?? []) cluster.fabric.ask(h1, ...command);
  const from = await attach(cluster, h1);
  const to = await attach(cluster, h2);
  const usesPath = (host: Host, address: string) =>
    side.route.test(host.run(["ip", "route", "get", address]));
  await waitFor(
    `routes that match ${side.route}`,
    () => usesPath(h1, to.address) && usesPath(h2, from.address),
  );
  return { sender: from.container, receiver: to.container, address: to.address };
}

async function attach(cluster: TestCluster, host: Host) {
  const [plugin] = cluster.cni(host).list.plugins;
  const container = cluster.container(host);
  const runtime = cluster.cniWith(host, { ...plugin, type: "heddle", network: "bench" });
  return { container, address: ipv4Of(await runtime.add(container.attachment)) };
}
