/**
 * Observes the fast path of a host in the kernel, without asking its agent.
 *
 * Agents inherit HEDDLE_FAST_PATH, which the suite sets where the kernel allows it, and fabric.ts then requires the programs on
 * each node. Any test file can show whether the fast path changes a verdict: `HEDDLE_FAST_PATH=false npm test -- test/e2e/trace`.
 */
import { release } from "node:os";
import { join } from "node:path";
import { waitFor } from "./command.ts";
import type { Host } from "./host.ts";

export const kernelHasTcx = release().localeCompare("6.6", "en", { numeric: true }) >= 0;
export const tcpFlows = [process.execPath, join(import.meta.dirname, "tcp-flows.ts")];

export interface TrackedConnection {
  readonly state: string;
  readonly timeoutSeconds: number;
  readonly clientPort: number;
}

/** Resolves when both programs are on the host's uplink. */
export async function fastPathAttached(host: Host): Promise<void> {
  // Most suites never get here, and need not load it.
  const { openKernel } = await import("../../kernel/index.ts");
  const own = openKernel();
  const kernel = await own.inside(host.netns);
  try {
    const control = await kernel.trafficControl?.();
    await waitFor(`the fast path's programs on ${host.name}`, async () =>
      (await kernel.links()).some(
        ({ name, index }) =>
          name === "eth0" && control?.attached(index, "ingress") && control.attached(index, "egress"),
      ),
    );
  } finally {
    kernel.close();
    own.close();
  }
}

/** Starts to count the packets from or to a port that the hosts forward on the normal path. Returns the counter. */
export function countUncached(hosts: readonly Host[], port: number): () => number {
  const table = `inet uncached${port}`;
  const rules = ["sport", "dport"].map((end) => `meta l4proto { tcp, udp } th ${end} ${port} counter;`);
  for (const host of hosts)
    host.run([
      "nft",
      `table ${table} { chain passing { type filter hook forward priority 0; ${rules.join("")} }; }`,
    ]);
  return () =>
    hosts
      .flatMap((host) => host.run(["nft", `list table ${table}`]).match(/(?<=packets )\d+/g) ?? [])
      .reduce((sum, packets) => sum + Number(packets), 0);
}

/** Returns conntrack's entries of the TCP connections to a port. */
export function trackedConnections(host: Host, port: number): TrackedConnection[] {
  const listed = host.run(["conntrack", "-L", "-p", "tcp", "--dport", `${port}`]);
  return [...listed.matchAll(/^tcp +6 (\d+) (\w+) .*? sport=(\d+)/gm)].map(
    ([, seconds, state = "", clientPort]) => ({
      state,
      timeoutSeconds: Number(seconds),
      clientPort: Number(clientPort),
    }),
  );
}
