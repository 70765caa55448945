/** Heddle's side of a path: a server, two agents on one segment, and one container on each host, attached by CNI. */
import { waitFor } from "../../lab/command.ts";
import type { Host } from "../../lab/host.ts";
import { ipv4Of, Stage } from "../../lab/test-cluster.ts";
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
  const stage = await Stage.open({ hosts: { h1: 1, h2: 1 } });
  cleanup.defer(async () => {
    // BIRD outlives the agents.
    for (const host of stage.hosts)
      await host.runAsync(host.heddle("down", "--purge", "--data-dir", host.dataDir));
    await stage.dispose();
  });
  const [h1, h2] = [stage.host("h1"), stage.host("h2")];
  stage.fabric.ask(h1, "network", "create", "bench", "--pool", "10.60.0.0/16", ...side.network);
  for (const command of side.commands ?? []) stage.fabric.ask(h1, ...command);
  const [from, to] = [await attach(stage, h1), await attach(stage, h2)];
  const usesPath = (host: Host, address: string) =>
    side.route.test(host.run(["ip", "route", "get", address]));
  await waitFor(
    `routes that match ${side.route}`,
    () => usesPath(h1, to.address) && usesPath(h2, from.address),
  );
  return { sender: from.container, receiver: to.container, address: to.address };
}

async function attach(stage: Stage, host: Host) {
  const [plugin] = stage.cni(host).list.plugins;
  const container = stage.container(host);
  const runtime = stage.cniWith(host, { ...plugin, type: "heddle", network: "bench" });
  return { container, address: ipv4Of(await runtime.add(container.attachment)) };
}
