/**
 * Removes the node from the kernel: links, routes, neighbours, FDB entries, nftables, flows and settings are restored to the
 * state before Heddle. Then it removes sockets, the WireGuard key and the journal.
 * No process of this node may run meanwhile.
 */

import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Ip } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { plannedUndo, undoFixes } from "../../../host/index.ts";
import { type Kernel, openKernel } from "../../../kernel/index.ts";
import {
  type HostStateJournal,
  type NodePlan,
  purgeFlows,
  Reconciler,
  readServiceRanges,
} from "../../../overlay/index.ts";
import { apiSockets, cniSocket, controlSocket, dockerSocket, netavarkSocket } from "../../process/options.ts";
import { startWhole } from "../../process/teardown.ts";
import { purgeBgp } from "../bgp/purge-bgp.ts";
import { rememberedSockets } from "../docker/plugin-socket.ts";
import { journaledAddresses } from "../flows/journaled-addresses.ts";
import { wireguardFiles } from "../wireguard/purge-wireguard.ts";
import { hostStateJournal, journalPath, openAgentJournal } from "./agent-journal.ts";

export interface PurgeOptions {
  readonly dataDir: string;
  readonly runDir: string;
}

/** Returns the steps of `purge`, one line per step. `kernelSteps` are the steps reported by a running agent. */
export async function planPurge(
  options: PurgeOptions,
  kernelSteps?: readonly string[],
): Promise<readonly string[]> {
  const undone = [...plannedUndo(options.dataDir), ...(await purgeBgp(options.runDir, true))];
  const ofWireguard = wireguardFiles(options.dataDir);
  if (kernelSteps)
    return [...undone, ...kernelSteps, ...files(options, ofWireguard).map((path) => `rm ${path}`)];
  const { plan, sockets } = await withReconciler(options, (reconciler) => reconciler.dryPurge());
  return [
    ...undone,
    ...plan.words,
    ...files(options, [...sockets, ...ofWireguard]).map((path) => `rm ${path}`),
  ];
}

/** @throws DAEMON_PURGE_INCOMPLETE with the steps that Linux refused; all others were done */
export async function purge(options: PurgeOptions): Promise<readonly string[]> {
  const undone = [...undoFixes(options.dataDir), ...(await purgeBgp(options.runDir, false))];
  const ofWireguard = wireguardFiles(options.dataDir);
  const { plan, sockets } = await withReconciler(options, purgeKernel);
  const { words, problems } = plan;
  const [problem] = problems;
  if (problem) {
    throw new FabricError(
      "DAEMON_PURGE_INCOMPLETE",
      `purge: ${problem.message}; ${problems.length} steps failed, all others are done; run the purge again`,
      { details: { problems } },
    );
  }
  const removed = files(options, [...sockets, ...ofWireguard]);
  for (const path of removed) rmSync(path, { force: true });
  return [...undone, ...words, ...removed.map((path) => `rm ${path}`)];
}

async function purgeKernel(
  reconciler: Reconciler,
  kernel: Kernel,
  addresses: readonly Ip[],
): Promise<NodePlan> {
  const serviceRanges = await readServiceRanges(kernel);
  const plan = await reconciler.purge();
  return { ...plan, problems: [...plan.problems, ...(await purgeFlows(kernel, addresses, serviceRanges))] };
}

function withReconciler(
  options: PurgeOptions,
  act: (reconciler: Reconciler, kernel: Kernel, addresses: readonly Ip[]) => Promise<NodePlan>,
): Promise<{ readonly plan: NodePlan; readonly sockets: readonly string[] }> {
  return startWhole(async (teardown) => {
    const kernel = openKernel();
    teardown.add("kernel", () => kernel.close());
    let sockets: readonly string[] = [];
    let addresses: readonly Ip[] = [];
    let journal: HostStateJournal = { load: async () => undefined, save: async () => undefined };
    if (existsSync(journalPath(options.dataDir))) {
      const store = await openAgentJournal(options.dataDir, systemClock);
      teardown.add("journal", () => store.close());
      journal = hostStateJournal(store);
      sockets = await rememberedSockets(store);
      const { leased, quarantined } = await journaledAddresses(store);
      addresses = [...leased, ...quarantined];
    }
    const plan = await act(new Reconciler({ kernel, journal }), kernel, addresses);
    await teardown.run();
    return { plan, sockets };
  });
}

/** Returns the sockets, and the journal with sqlite's additional files. */
function files({ dataDir, runDir }: PurgeOptions, others: readonly string[]): readonly string[] {
  const sockets = [...Object.values(apiSockets), cniSocket, controlSocket, dockerSocket, netavarkSocket].map(
    (name) => join(runDir, name),
  );
  const journal = existsSync(dataDir) ? readdirSync(dataDir).map((name) => join(dataDir, name)) : [];
  const ofJournal = journal.filter((path) => path.startsWith(journalPath(dataDir)));
  return [...sockets, ...others, ...ofJournal].filter((path) => existsSync(path));
}
