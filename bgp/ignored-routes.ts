/** Learned routes that are not installed, read from BIRD's answer to `show route`. Pure. */
import type { Peering } from "./peering.ts";

export interface IgnoredRoute {
  readonly to: string;
  readonly peer: string;
  /** `unresolved`: no route leads to its next hop. `host`: it would override a route of the host (precedence.ts). */
  readonly reason: "unresolved" | "host";
}

/** `10.1.9.0/24  unreachable [peer.rr 12:00:00 from 10.1.5.2] * (100)`; further routes to a prefix leave it out. */
const routeLine = /^(\S+\/\d+)? *(unicast|unreachable|blackhole|prohibit\w*) +\[(\S+) /;

export function readIgnoredRoutes(lines: readonly string[], peerings: readonly Peering[]): IgnoredRoute[] {
  const names = new Map(peerings.map(({ id, name }) => [id, name]));
  const routes: IgnoredRoute[] = [];
  let to = "";
  for (const line of lines) {
    const [, prefix = to, type, id] = routeLine.exec(line) ?? [];
    to = prefix;
    if (id !== undefined)
      routes.push({ to, peer: names.get(id) ?? id, reason: type === "unicast" ? "host" : "unresolved" });
  }
  return routes;
}
