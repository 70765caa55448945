/** Turns the node's fast path on or off. Neither can fail the agent's start: packets then take the normal path. */
import type { ComponentStatus, Metric } from "../../api/index.ts";
import type { Ip } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { AgentContext } from "../../daemon/agent/index.ts";
import { type HostUses, readUnknownRules, systemHost } from "../../host/index.ts";
import { formerSettings } from "./former-settings.ts";
import { loadFastPath } from "./kernel/index.ts";
import { lacksTcx, oldKernel, tcxRefusal } from "./obstacles.ts";
import {
  asideOf,
  fastPathComponent,
  fastPathMetrics,
  idleComponent,
  leftoverComponent,
  refusedComponent,
} from "./report.ts";
import { turnOffFastPath } from "./turn-off.ts";

export interface NodeFastPath {
  /** Absent unless the cache runs. */
  hostUses?(): Partial<HostUses>;
  status(): readonly ComponentStatus[];
  metrics(): readonly Metric[];
}

export async function startNodeFastPath(
  context: AgentContext,
  underlay: () => readonly Ip[],
): Promise<NodeFastPath> {
  if (!context.options.fastPath) {
    const rows = await turnOff(context);
    return { status: () => rows, metrics: () => [] };
  }
  try {
    return await turnOn(context, underlay);
  } catch (error) {
    if (!isFabricError(error)) throw error;
    const isOld = lacksTcx(await tcxRefusal(context.kernel));
    const row = isOld ? idleComponent(oldKernel) : refusedComponent(error.message);
    context.log[row.state === "ok" ? "info" : "warn"]({}, `fast path: ${row.summary}`);
    // The programs of an earlier agent would not follow this one's changes.
    await turnOff(context);
    return { status: () => [row], metrics: () => fastPathMetrics(undefined) };
  }
}

async function turnOn(context: AgentContext, underlay: () => readonly Ip[]): Promise<NodeFastPath> {
  const { options, kernel, clock, log, teardown } = context;
  const { FastPath } = await loadFastPath();
  const fastPath = await FastPath.start({
    kernel,
    clock,
    underlay,
    former: formerSettings(options.dataDir, kernel),
    readFirewall: async () =>
      readUnknownRules(systemHost(), {
        ownTables: context.tables,
        tunnelPort: options.vxlanPort,
        harmless: options.fastPathHarmless ?? [],
        emptyLegacyTables: (await kernel.trafficControl?.())?.emptyLegacyTables() ?? [],
      }),
    onChanged(settings) {
      const changes = settings.map(({ name, from, to }) => `net.netfilter.${name} from ${from} to ${to}`);
      log.info({}, `the fast path changes ${changes.join(", ")}; a start with --no-fast-path restores it`);
    },
  });
  teardown.add("fast path", () => fastPath.stop());
  const { state, summary } = fastPathComponent(fastPath.status);
  if (state !== "ok") log.warn({}, `fast path: ${summary}`);
  return {
    hostUses: () => ({ fastPath: "on", fastPathAside: asideOf(fastPath.status) }),
    status: () => [fastPathComponent(fastPath.status)],
    metrics: () => fastPathMetrics(fastPath.status),
  };
}

/** Returns a row of the status if something is left. */
async function turnOff({ options, kernel, log }: AgentContext): Promise<readonly ComponentStatus[]> {
  try {
    const steps = await turnOffFastPath(kernel, options.dataDir, false);
    if (steps.length > 0) log.info({}, "removed the fast path, and restored the host's conntrack settings");
    return [];
  } catch (error) {
    if (!isFabricError(error)) throw error;
    log.warn({ error }, "remove the fast path");
    return [leftoverComponent(error.message)];
  }
}
