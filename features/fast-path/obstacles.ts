/** Finds out whether the fast path suits this host. Changes nothing. */
import { isFabricError } from "../../base/errors/index.ts";
import { type Kernel, openKernel, refusedErrno } from "../../kernel/index.ts";

export interface FastPathObstacle {
  readonly kind: "old kernel" | "forbidden";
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
export function fastPathObstacle(): Promise<FastPathObstacle | undefined> {
  const kernel = openKernel();
  return kernelObstacle(kernel).finally(() => kernel.close());
}
