/** Reads the range from which the kernel chooses a container's ports. Each network namespace has its own, for both families. */
import type { LabelledContainer } from "../../../api/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import type { Endpoint } from "../../../plugins/index.ts";

export type PortRange = LabelledContainer["portRange"];

/** Returns undefined if the namespace is gone, or is not visible to the agent. */
export async function readPortRange(
  kernel: Pick<Kernel, "inside">,
  endpoint: Endpoint | undefined,
): Promise<PortRange> {
  const form = endpoint?.request.form;
  if (!form || form.kind === "addresses") return undefined;
  let container: Kernel | undefined;
  try {
    container = await kernel.inside(form.netns);
    const [first, last] = (await container.sysctl(["ipv4", "ip_local_port_range"])).split(/\s+/).map(Number);
    return first && last ? { first, last } : undefined;
  } catch (error) {
    if (!isFabricError(error)) throw error;
    return undefined;
  } finally {
    container?.close();
  }
}
