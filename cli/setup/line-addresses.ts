/** Chooses the addresses that a printed join line carries. */
import type { ApiClient, ProcessStatus } from "../../api/index.ts";
import { isLoopback, joinHostPort, parseIp } from "../../base/addr/index.ts";
import { ipOf, isForeignPrivate, keyOfServer, type ServerPlace, trustLimits } from "../../control/index.ts";
import { type AdvertisedServer, hostAddress, isWildcard } from "../../daemon/index.ts";
import type { Addresses } from "./join-word.ts";

/** The server of this host comes first, and missing servers come last. */
export type Servers = readonly [ServerPlace, ...ServerPlace[]];

export interface JoinLine {
  readonly addresses: Addresses;
  /** Sentences for machines that cannot use the line as it is. */
  readonly advice: readonly string[];
}

/**
 * Each server's main address comes first, so that a machine tries another server before another address. Nobody edits the
 * line of a template, so that has all addresses. A server joins in the address family of etcd.
 */
export function joinLine(servers: Servers, kind: "node" | "template" | "server"): JoinLine {
  const [self, ...others] = servers;
  const further = kind === "server" ? [] : servers.flatMap(({ otherAddresses = [] }) => otherAddresses);
  const behindNat = servers.flatMap(({ address, publicAddress }) => (publicAddress ? address : []));
  // Many routers of a LAN hand out private IPv6 addresses that nobody needs.
  const omitted =
    kind === "node" && others.length === 0 ? further.filter((each) => isForeignPrivate(each, [])) : [];
  const first = keyOfServer(self);
  const rest = new Set([...others.map(keyOfServer), ...further, ...(kind === "template" ? behindNat : [])]);
  for (const each of [first, ...omitted]) rest.delete(each);
  return {
    addresses: [first, ...[...rest].slice(0, trustLimits.lineAddressesMax - 1)],
    advice: [
      ...(self.publicAddress && kind !== "template"
        ? [
            `If a machine at this site does not reach ${ipOf(first)}, replace that address with ${ipOf(self.address)}.`,
          ]
        : []),
      ...omitted.map((each) => `On a machine with only IPv6, replace ${ipOf(first)} with ${ipOf(each)}.`),
    ],
  };
}

/**
 * Returns the servers of the fabric; undefined if other hosts cannot reach the one of this host. Never rejects, because the
 * caller must still print its token.
 */
export function reachableServers(client: ApiClient): Promise<Servers | undefined> {
  return client
    .status()
    .then(serversIn)
    .catch(() => undefined);
}

async function serversIn({ components }: ProcessStatus): Promise<Servers | undefined> {
  const detailsOf = (row: string) => components.find(({ name }) => name === row)?.details ?? {};
  const { address, port, advertised, publicAddress, servers = [] } = detailsOf("control");
  if (typeof address !== "string" || typeof port !== "number") return undefined;
  const listen = { ip: parseIp(address), port };
  const own = typeof advertised === "string" ? parseIp(advertised) : undefined;
  const ip = isWildcard(listen) ? (own ?? (await hostAddress())) : listen.ip;
  if (isLoopback(ip)) return undefined;
  const listed = servers as readonly Omit<AdvertisedServer, "isCrowded">[];
  const self = listed.find(({ isSelf }) => isSelf);
  // A server that is starting does not list itself yet.
  if (!self) return [placeAt(ip, port, publicAddress as string | undefined)];
  const others = listed
    .filter((server) => server !== self && !isOnLoopback(server))
    .sort((a, b) => Number(a.state === "missing") - Number(b.state === "missing"));
  return [self, ...others];
}

export function placeAt(ip: string, port: number, publicIp = ip): ServerPlace {
  return {
    address: joinHostPort(ip, port),
    ...(publicIp !== ip && { publicAddress: joinHostPort(publicIp, port) }),
  };
}

function isOnLoopback({ address }: ServerPlace): boolean {
  const ip = ipOf(address);
  return ip !== undefined && isLoopback(ip);
}
