/** Removes the namespace of router.ts: when a gateway loses its last peer, and in a purge. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isFabricError } from "../../../base/errors/index.ts";
import { applyAll, deleteNetns, type Kernel, wireguardGoSocket } from "../../../kernel/index.ts";

/** The name of the WireGuard link begins with it. */
export const tunnelPrefix = "heddlepr";

export function routerPath(runDir: string): string {
  return join(runDir, "peers.netns");
}

/**
 * Returns the steps, one line per step; without `isDryRun` it also takes them. The links are deleted one by one, because a copy
 * of the mount in a container would keep the namespace alive.
 */
export async function removeRouter(kernel: Kernel, runDir: string, isDryRun: boolean): Promise<string[]> {
  const path = routerPath(runDir);
  if (!existsSync(path)) return [];
  const inside = await kernel.inside(path).catch((error: unknown) => {
    if (!isFabricError(error, "KERNEL_NO_NETNS")) throw error;
  });
  try {
    const steps: string[] = [];
    // The WireGuard link is on the host if a process was killed before it had moved it.
    for (const namespace of inside ? [inside, kernel] : [kernel])
      for (const { name, detail } of await namespace.links()) {
        const isTunnel = name.startsWith(tunnelPrefix);
        if (!isTunnel && (namespace === kernel || detail.kind !== "veth")) continue;
        steps.push(`${namespace === kernel ? "" : `nsenter --net=${path} `}ip link del ${name}`);
        if (isDryRun) continue;
        await applyAll(namespace, [{ op: "link.delete", link: name }]);
        if (isTunnel) rmSync(wireguardGoSocket(name), { force: true });
      }
    if (!isDryRun) deleteNetns(path);
    return [...steps, ...(inside ? [`umount ${path}`] : []), `rm ${path}`];
  } finally {
    inside?.close();
  }
}
