/**
 * Applies the options `usable` and `resolve` to the instances of a service. Any team can register an instance that no load
 * balancer accepts, so such an instance is left out with a warning and does not stop the files of all services.
 */
import { isIP } from "node:net";
import type { ServiceOptions } from "../author.ts";
import type { InstanceItem } from "../fabric/view.ts";
import { renderLimits } from "../limits.ts";
import type { Reads } from "./reads.ts";

export function usableInstances(
  items: readonly InstanceItem[],
  { usable, resolve }: ServiceOptions,
  reads: Reads,
): readonly InstanceItem[] {
  return items.flatMap((item) => {
    const { id, name, node, address, port } = item;
    const leftOut = (why: string) => {
      reads.warnings.add(
        `instance ${JSON.stringify(id)} of service ${name} on node ${node} is left out: ${why}`,
      );
      return [];
    };
    const isAddress = isIP(address) > 0 && !address.includes("%");
    if (usable && port === 0) return leftOut("it has no port");
    if (isAddress || !(usable || resolve)) return [item];
    if (!/^\w[\w.-]*$/.test(address))
      return leftOut(`${JSON.stringify(address)} is not an address or host name`);
    if (!resolve) return [item];
    const { hostNamesMax } = renderLimits;
    if (!reads.hosts.has(address) && reads.hosts.size >= hostNamesMax)
      return leftOut(`more than ${hostNamesMax} host names are in use`);
    reads.hosts.add(address);
    const found = reads.view<string>({ kind: "host", name: address }, `the addresses of ${address}`) ?? [];
    if (found.length === 0) return leftOut(`${address} does not resolve`);
    return found.map((each) => ({ ...item, address: each }));
  });
}
