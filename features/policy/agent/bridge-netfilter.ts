/**
 * Policies of layer-2 networks need br_netfilter. Its settings affect every bridge of the host, so Heddle does not change
 * them. Without them, restricted containers are closed within their segment (features/policy/kernel/segment-parts.ts).
 */
import { isFabricError } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { Kernel } from "../../../kernel/index.ts";

const settings = ["bridge-nf-call-iptables", "bridge-nf-call-ip6tables"];

export const bridgeNetfilterOff: Problem = { code: "bridge-filter-off", facts: { settings } };

export async function hasBridgeNetfilter(kernel: Pick<Kernel, "sysctl">): Promise<boolean> {
  try {
    const values = await Promise.all(settings.map((name) => kernel.sysctl(["bridge", name])));
    return values.every((value) => value === "1");
  } catch (error) {
    if (isFabricError(error, "KERNEL_REFUSED")) return false;
    throw error;
  }
}
