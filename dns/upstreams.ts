/**
 * The servers to forward to: the configured ones or those of /etc/resolv.conf, which is read again periodically (DHCP,
 * a VPN).
 *
 * That file may name only this server, or resolvers that forward to it. The host's network services then have the
 * original servers in files of their own. A resolver that does not forward to us takes precedence over these, since it
 * knows which names belong to a VPN.
 */
import { existsSync, readFileSync } from "node:fs";
import type { Clock } from "../base/clock/index.ts";
import type { NameServer } from "./client/exchange.ts";
import { parseResolvConf } from "./forward/name-servers.ts";

export interface UpstreamSource {
  readonly servers: readonly NameServer[] | undefined;
  readonly resolvConf: string;
  /** Files of the same format; the first one that names another server is used. */
  readonly uplinkConfs: readonly string[];
  readonly refreshMs: number;
  readonly clock: Clock;
  /** Returns true for an address that this server listens on, to avoid forwarding to itself. */
  readonly isSelf: (server: NameServer) => boolean;
}

export function upstreamServers(
  source: UpstreamSource,
): (loops: (server: NameServer) => boolean) => readonly NameServer[] {
  const { clock, refreshMs } = source;
  let files: readonly (readonly NameServer[])[] = [];
  let readAtMs = Number.NEGATIVE_INFINITY;
  return (loops) => {
    const nowMs = clock.monotonicMs();
    if (nowMs - readAtMs >= refreshMs) [files, readAtMs] = [readAll(source), nowMs];
    const others = (servers: readonly NameServer[]) => servers.filter((server) => !source.isSelf(server));
    const [own = [], ...uplinks] = files.map(others);
    const isUsable = (server: NameServer) => !loops(server);
    const more = own.some(isUsable) ? [] : (uplinks.find((servers) => servers.some(isUsable)) ?? []);
    return [...own, ...more.filter(({ address }) => !own.some((each) => each.address === address))];
  };
}

function readAll({ servers, resolvConf, uplinkConfs }: UpstreamSource): readonly (readonly NameServer[])[] {
  return servers ? [servers] : [resolvConf, ...uplinkConfs].map(readServers);
}

/** Returns no servers if the file cannot be read: a machine without it has no upstream. */
function readServers(path: string): NameServer[] {
  try {
    // Most hosts lack some of these files, and an error costs more than the question.
    if (!existsSync(path)) return [];
    return parseResolvConf(readFileSync(path, "utf8"));
  } catch {
    return [];
  }
}
