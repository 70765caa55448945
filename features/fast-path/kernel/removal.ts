/** Removes the fast path of any earlier process: programs, table and settings. Connections continue on the normal path. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { cidrFirst } from "../../../base/addr/index.ts";
import { type Kernel, mainTable, refusedErrno } from "../../../kernel/index.ts";
import { isHostEnd, removeTables, routeProtocol } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { linkHooks } from "./attachments.ts";
import { applyChanges, changesTo, type Settings } from "./conntrack-settings.ts";

/** Returns the steps, one line per step; without `isDryRun` it also takes them. @throws KERNEL_REFUSED, KERNEL_NFT_REFUSED */
export async function removeFastPath(
  kernel: Kernel,
  former: Settings,
  isDryRun: boolean,
): Promise<readonly string[]> {
  return [
    ...(await detachPrograms(kernel, isDryRun)),
    ...(await removeTables(kernel, [declared.tables.offers], isDryRun)),
    ...(await restoreSettings(kernel, former, isDryRun)),
  ];
}

async function detachPrograms(kernel: Kernel, isDryRun: boolean): Promise<readonly string[]> {
  const control = await kernel.trafficControl?.();
  if (!control) return [];
  const steps: string[] = [];
  for (const link of await kernel.links()) {
    for (const hook of linkHooks) {
      try {
        const name = control.attached(link.index, hook);
        if (name === undefined) continue;
        if (!isDryRun) control.attach(link.index, hook, undefined);
        steps.push(`detach the BPF program ${name} from ${link.name}`);
        // Linux waits for an RCU grace period, about 14 ms.
        await nextTurn();
      } catch (error) {
        // The link has just ended, or the kernel lacks tcx or BPF.
        if (!["ENODEV", "EINVAL", "ENOSYS"].includes(refusedErrno(error) ?? "")) throw error;
      }
    }
  }
  return steps;
}

/** Returns the steps. The programs that needed the settings must be gone. @throws KERNEL_REFUSED */
async function restoreSettings(
  kernel: Kernel,
  former: Settings,
  isDryRun: boolean,
): Promise<readonly string[]> {
  const changes = await changesTo(kernel, former).catch((error: unknown) => {
    // After a reboot, conntrack may not be loaded yet.
    if (refusedErrno(error) === "ENOENT") return [];
    throw error;
  });
  if (!isDryRun && changes.length > 0) {
    await keepContainerFlows(kernel);
    await applyChanges(kernel, changes);
  }
  return changes.map(({ name, to }) => `sysctl -w net.netfilter.${name}=${to}`);
}

/** Any open connection of a container may have been cached. It keeps the relaxed tracking until it ends. */
async function keepContainerFlows(kernel: Kernel): Promise<void> {
  const hostEnds = new Set((await kernel.links()).filter(isHostEnd).map(({ index }) => index));
  const routes = await kernel.routes({ protocol: routeProtocol, table: mainTable });
  const addresses = new Set(
    routes.filter(({ linkIndex = 0 }) => hostEnds.has(linkIndex)).map(({ to }) => cidrFirst(to)),
  );
  if (addresses.size === 0) return;
  await kernel.makeFlowsLiberal?.(
    ({ original, reply }) => addresses.has(original.source) || addresses.has(reply.source),
  );
}
