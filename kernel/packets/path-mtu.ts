/** Lets the socket of a probe send packets of exactly the size that it chooses. */
import type { Family } from "../../base/addr/index.ts";
import { setSocketOption } from "../libc/libc.ts";

/**
 * IP_MTU_DISCOVER and IPV6_MTU_DISCOVER with IP_PMTUDISC_PROBE: never fragment, and ignore a smaller MTU that Linux
 * remembers for 10 minutes after a router reported it.
 */
const mtuDiscovery = { 4: [0, 10], 6: [41, 23] } as const;
const probe = Buffer.from([3, 0, 0, 0]);

export function ignorePathMtu(fd: number, family: Family): void {
  const [level, option] = mtuDiscovery[family];
  setSocketOption(fd, level, option, probe);
}
