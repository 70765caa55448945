/** Finds out whether the fast path suits this host. Changes nothing. */
import { isFabricError } from "../../base/errors/index.ts";
import { type Kernel, openKernel, refusedErrno } from "../../kernel/index.ts";

const loopbackIndex = 1;

export const oldKernel = "this kernel lacks BPF with tcx, which came with Linux 6.6";

export function lacksTcx(errno: string | undefined): boolean {
  return errno === "EINVAL" || errno === "ENOSYS";
}

/** Returns the errno of a query for a link's tcx programs. A version would not tell, because distributions port features back or leave them out. */
export async function tcxRefusal(kernel: Pick<Kernel, "trafficControl">): Promise<string | undefined> {
  try {
    const control = await kernel.trafficControl?.();
    if (!control) return "ENOSYS";
    control.attached(loopbackIndex, "ingress");
    return undefined;
  } catch (error) {
    if (!isFabricError(error)) throw error;
    return refusedErrno(error) ?? error.message;
  }
}

/** Returns a clause that says why the fast path cannot work here. Needs root. */
export async function fastPathObstacle(): Promise<string | undefined> {
  const kernel = openKernel();
  const errno = await tcxRefusal(kernel).finally(() => kernel.close());
  return lacksTcx(errno) ? oldKernel : errno && `this host does not allow BPF (${errno})`;
}
