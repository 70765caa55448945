/**
 * A DNS loop: systemd-resolved has only Heddle as server, and Heddle forwards other names to the host's resolver, which
 * asks Heddle again. This happens with a drop-in that sets Heddle's port while no link has its own server.
 */
import { type Ip, isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import type { Check } from "../check.ts";
import { uplinkOf } from "../uplink.ts";

/** Lists the servers of systemd-resolved, without those on loopback if it has others. */
export const resolvedServersFile = "/run/systemd/resolve/resolv.conf";
const stub = "127.0.0.53";

export interface ResolverFacts {
  readonly local: readonly Ip[];
  readonly upstream: readonly Ip[];
  /** Undefined without a default route, as after the loss of a DHCP lease. */
  readonly uplink: string | undefined;
}

export const nameLoop: Check<ResolverFacts> = {
  name: "resolver",
  read: (host) => {
    const upstream = host.read(resolvedServersFile);
    if (upstream === undefined) return undefined;
    const local = serversIn(host.read("/etc/resolv.conf") ?? "");
    return { local, upstream: serversIn(upstream), uplink: uplinkOf(host) };
  },
  judge: ({ local, upstream, uplink }) => {
    const asksItself = local.length > 0 && local.every((ip) => ip === stub);
    if (!asksItself || upstream.some((ip) => !isLoopback(ip))) return [];
    return [{ code: "host-resolver", facts: { uplink } }];
  },
};

export function serversIn(text: string): readonly Ip[] {
  return [...text.matchAll(/^nameserver\s+(\S+)/gm)]
    .map(([, address = ""]) => address.replace(/%.*$/, ""))
    .filter(isIp)
    .map(parseIp);
}
