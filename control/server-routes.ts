/**
 * Chooses the address at which a client reaches a server that has several: a private one, a public one, and one of the other
 * address family. Agents, other servers and linked datacenters share this rule.
 *
 * Always holds: a client that knows the fabric only by public addresses sends nothing to a private address outside of its own
 * range. Its gateway would pass such packets on to the Internet, and providers take them for a scan.
 */
import { X509Certificate } from "node:crypto";
import * as z from "zod";
import {
  familyOf,
  type Ip,
  isIp,
  isPublicIp,
  joinHostPort,
  parseIp,
  sharesSite,
} from "../base/addr/index.ts";
import { FabricError } from "../base/errors/index.ts";
import type { ServerRecord } from "../registry/index.ts";
import { splitHostPort } from "./grpc/address.ts";
import { identityOf } from "./trust/peer-identity.ts";
import type { ServerTls } from "./trust/server-tls.ts";

export const advertisedAddressShape = z
  .string()
  .regex(/^(?:\[[0-9a-f:.]{2,45}\]|[a-z0-9.-]{1,253}):\d{1,5}$/)
  .refine((address) => Number(address.split(":").at(-1)) <= 65_535);

const otherAddressesMax = 8;

export const serverPlaceShape = z.object({
  /** `HOST:PORT` within the server's own network. */
  address: advertisedAddressShape,
  /** `IP:PORT` for other sites, if it differs. */
  publicAddress: advertisedAddressShape.exactOptional(),
  /** Further `IP:PORT` on which the server listens. */
  otherAddresses: z.array(advertisedAddressShape).max(otherAddressesMax).readonly().exactOptional(),
  /** The name in the server's certificate. It is set only if a server at another site has the same `address`. */
  name: z.string().max(255).exactOptional(),
});

export type ServerPlace = z.infer<typeof serverPlaceShape>;

export interface ClientPlace {
  /** The addresses of the client's host. */
  readonly own: readonly Ip[];
  /** The addresses of servers that the operator has given to the client. */
  readonly configured: readonly string[];
}

/** Returns the one address that stands for the server everywhere. */
export function keyOfServer({ address, publicAddress }: ServerPlace): string {
  return publicAddress ?? address;
}

export function addressesOfServer({ address, publicAddress, otherAddresses = [] }: ServerPlace): string[] {
  return [address, ...(publicAddress === undefined ? [] : [publicAddress]), ...otherAddresses];
}

/** An address of `--grpc-advertise` is the operator's choice for all clients, so it replaces all others. */
export function placeOfServer(server: ServerRecord): ServerPlace {
  const { address: ip, port, advertised, publicIp = ip, otherIps = [] } = server;
  if (advertised !== undefined) return { address: advertised };
  const others = otherIps.filter((each) => each !== ip && each !== publicIp);
  return {
    address: joinHostPort(ip, port),
    ...(publicIp !== ip && { publicAddress: joinHostPort(publicIp, port) }),
    ...(others.length > 0 && { otherAddresses: others.map((each) => joinHostPort(each, port)) }),
  };
}

/** Returns the place of one of the servers, with its name only if a client needs that to tell it from another. */
export function placeAmong(
  server: Required<Pick<ServerPlace, "name">> & ServerPlace,
  all: readonly ServerPlace[],
): ServerPlace {
  const { address, publicAddress, otherAddresses, name } = server;
  const isShared = all.some((other) => other.address === address && other.publicAddress !== publicAddress);
  return {
    address,
    ...(publicAddress && { publicAddress }),
    ...(otherAddresses && { otherAddresses }),
    ...(isShared && { name }),
  };
}

/** Returns the addresses that the client may try, the best first. There is none for a private server of another site. */
export function routesTo(
  { address, publicAddress, otherAddresses = [] }: ServerPlace,
  { own, configured }: ClientPlace,
): string[] {
  const given = configured.map(ipOf);
  const known = [...own, ...given.flatMap((each) => each ?? [])];
  const isOutside = given.length > 0 && given.every((each) => each && isPublicIp(each));
  const isLikely = (each: string) => each === publicAddress || !isForeignPrivate(each, known);
  const routes = addressesOfServer({ address, ...(publicAddress && { publicAddress }) })
    .concat(otherAddresses.filter((each) => sharesFamily(each, known)))
    .filter((each) => isLikely(each) || !isOutside);
  const rank = (each: string) => (sharesFamily(each, known) ? 0 : 2) + (isLikely(each) ? 0 : 1);
  return routes.sort((a, b) => rank(a) - rank(b));
}

/** Returns true if the address is private, and none of these addresses is in its range. */
export function isForeignPrivate(address: string, own: readonly Ip[]): boolean {
  const ip = ipOf(address);
  return ip !== undefined && !isPublicIp(ip) && !own.some((each) => sharesSite(each, ip));
}

/** Returns true if one of these addresses has the family of the address, or if that is a name. */
export function sharesFamily(address: string, own: readonly Ip[]): boolean {
  const ip = ipOf(address);
  return ip === undefined || own.some((each) => familyOf(each) === familyOf(ip));
}

/** Returns the first address at which `reach` succeeds. @throws the first error of an address that is not behind NAT */
export async function firstRoute(
  server: ServerPlace,
  routes: readonly string[],
  reach: (address: string) => Promise<unknown>,
): Promise<string> {
  let failure: unknown;
  for (const address of routes) {
    try {
      await reach(address);
      return address;
    } catch (error) {
      if (address !== server.address || server.publicAddress === undefined) failure ??= error;
    }
  }
  throw (
    failure ??
    new FabricError(
      "CONTROL_UNAVAILABLE",
      `reach server ${server.address}: it has no public address; start it with --public-address`,
    )
  );
}

/** Returns TLS options that accept only the server with this name, if there is one. */
export function onlyServer(tls: ServerTls, name: string | undefined): ServerTls {
  if (name === undefined) return tls;
  return {
    ...tls,
    checkServerIdentity: (host, peer) =>
      tls.checkServerIdentity(host, peer) ??
      (identityOf(new X509Certificate(peer.raw))?.name === name
        ? undefined
        : new FabricError(
            "CONTROL_IDENTITY_REFUSED",
            `connect to ${host}: another server has this address here`,
          )),
  };
}

/** Returns the host of `HOST:PORT`; undefined if it is a name. */
export function ipOf(address: string): Ip | undefined {
  const { host } = splitHostPort(address);
  return isIp(host) ? parseIp(host) : undefined;
}
