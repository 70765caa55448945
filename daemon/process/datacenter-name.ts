/** The name of the datacenter is a label in DNS names, such as the targets of SRV records. Consul has the same rule. */
import type { Fault } from "../../base/errors/index.ts";

/** Returns undefined for a name that works. */
export function datacenterFault(name: string): Fault | undefined {
  if (/^[\w-]{1,63}$/.test(name)) return undefined;
  return {
    summary: `the datacenter ${JSON.stringify(name)} is no DNS label, so SRV records lead nowhere`,
    fix: "set `datacenter` to at most 63 letters, digits, hyphens and underscores",
  };
}
