/** The flows that a purge removes. Without this, conntrack would go on translating packets to containers that are gone. */
import { type Cidr, type Ip, isWithin } from "../../../base/addr/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { type KernelFailure, problemOf } from "../../../overlay/index.ts";
import { hasAddress } from "./stale-flow.ts";

/** Deletes all flows of the node's fabric addresses and of service addresses. The rules must be gone already. */
export async function purgeFlows(
  kernel: Pick<Kernel, "deleteFlows">,
  addresses: readonly Ip[],
  serviceRanges: readonly Cidr[],
): Promise<readonly KernelFailure[]> {
  const own = new Set(addresses);
  try {
    await kernel.deleteFlows(
      (flow) => hasAddress(flow, own) || isWithin(serviceRanges, flow.original.destination),
    );
    return [];
  } catch (error) {
    return [problemOf("tracked flows", error)];
  }
}
