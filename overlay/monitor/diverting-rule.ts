/** Finds the routing rule by which another program, typically a VPN, takes a packet away from the main table. */
import { type Cidr, cidrContains, cidrPrefix, familyOf } from "../../base/addr/index.ts";
import { type Kernel, localTable, mainTable } from "../../kernel/index.ts";
import { routeProtocol } from "../entry/ownership.ts";
import type { LostProbe } from "./container-probes.ts";

export interface DivertingRule {
  readonly priority: number;
  readonly table: number;
  readonly route: Cidr;
}

/**
 * Follows the rules as Linux does. It knows only their selectors by address and mark, so it names a rule only if the
 * rule's route explains what happened to the probe. @throws KERNEL_REFUSED
 */
export async function divertingRule(
  kernel: Pick<Kernel, "rules" | "routes">,
  { source, destination, cause }: LostProbe,
): Promise<DivertingRule | undefined> {
  const family = familyOf(destination);
  const rules = (await kernel.rules(family)).toSorted((a, b) => a.priority - b.priority);
  for (const { priority, table, from, to, fwmark, protocol, suppressPrefix = -1 } of rules) {
    const isSelected = (!from || cidrContains(from, source)) && (!to || cidrContains(to, destination));
    if (table === localTable || fwmark || !isSelected) continue;
    const [route] = (await kernel.routes({ table, family }))
      .filter((each) => cidrContains(each.to, destination))
      .sort((a, b) => cidrPrefix(b.to) - cidrPrefix(a.to));
    if (route === undefined || cidrPrefix(route.to) <= suppressPrefix) continue;
    const explains = cause === (route.type === "unicast" ? "diverted" : "dropped");
    return explains && table !== mainTable && protocol !== routeProtocol
      ? { priority, table, route: route.to }
      : undefined;
  }
  return undefined;
}
