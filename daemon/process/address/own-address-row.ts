/** The row `own address` of `heddle status`.  */
import type { ComponentStatus } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";

/** Returns no row while the setting is right. A difference is no problem, because the paths work with it. */
export function ownAddressRows(declared: Ip, current: Ip, observed = current): ComponentStatus[] {
  if (current === declared && observed === declared) return [];
  const summary =
    current === declared
      ? `${declared}, but connections come from ${observed}; correct --public-address unless it is a forwarded port`
      : `${current}, which has replaced ${declared} of --public-address`;
  return [{ name: "own address", state: "ok", summary, details: { declared, current, observed } }];
}
