/** Finds out whether the fast path suits this host. Changes nothing. */
import { isFabricError } from "../../base/errors/index.ts";
import { readRateLimits, systemHost } from "../../host/index.ts";
import { type Kernel, openKernel, refusedErrno } from "../../kernel/index.ts";

export interface FastPathObstacle {
  /** `old kernel` and `forbidden`: it cannot run. `firewall`: it would run, but may bypass rate limits. */
  readonly kind: "old kernel" | "forbidden" | "firewall";
  /** A clause for a sentence. */
  readonly cause: string;
}

const loopbackIndex = 1;
const oldKernel: FastPathObstacle = {
  kind: "old kernel",
  cause: "this kernel lacks BPF with tcx, which came with Linux 6.6",
};

/** Asks for the tcx programs of a link. A version would not tell, because distributions port features back or leave them out. */
export async function kernelObstacle(
  kernel: Pick<Kernel, "trafficControl">,
): Promise<FastPathObstacle | undefined> {
  try {
    const control = await kernel.trafficControl?.();
    if (!control) return oldKernel;
    control.attached(loopbackIndex, "ingress");
    return undefined;
  } catch (error) {
    if (!isFabricError(error)) throw error;
    const errno = refusedErrno(error);
    if (errno === "EINVAL" || errno === "ENOSYS") return oldKernel;
    return { kind: "forbidden", cause: `this host does not allow BPF (${errno ?? error.message})` };
  }
}

/** Needs root. */
export async function fastPathObstacle(): Promise<FastPathObstacle | undefined> {
  const kernel = openKernel();
  const ofKernel = await kernelObstacle(kernel).finally(() => kernel.close());
  if (ofKernel) return ofKernel;
  const { limits, unread } = await readRateLimits(systemHost());
  if (limits.length > 0)
    return { kind: "firewall", cause: `${limits[0]} limits the rate of forwarded packets or inspects them` };
  if (unread.length > 0)
    return { kind: "firewall", cause: `${unread[0]} could not be searched for rate limits` };
  return undefined;
}
