/**
 * Chooses the address at which a client reaches a server that has a private and a public one. Agents, other servers and
 * linked datacenters share this rule (docs/internals/decisions/control.md#learned-servers).
 *
 * Always holds: a client that knows the fabric only by public addresses sends nothing to a private address outside of its own
 * range. Its gateway would pass such packets on to the Internet, and providers take them for a scan.
 */
import { X509Certificate } from "node:crypto";
import * as z from "zod";
import { type Ip, isIp, isPublicIp, joinHostPort, parseIp, sharesSite } from "../base/addr/index.ts";
import { FabricError } from "../base/errors/index.ts";
import type { ServerRecord } from "../registry/index.ts";
import { splitHostPort } from "./grpc/address.ts";
import { identityOf } from "./trust/peer-identity.ts";
import type { ServerTls } from "./trust/server-tls.ts";

export const advertisedAddressShape = z
  .string()
  .regex(/^(?:\[[0-9a-f:.]{2,45}\]|[a-z0-9.-]{1,253}):\d{1,5}$/)
  .refine((address) => Number(address.split(":").at(-1)) <= 65_535);

export const serverPlaceShape = z.object({
  /** `HOST:PORT` within the server's own network. Releases before 0.8.0 know only this one. */
  address: advertisedAddressShape,
  /** `IP:PORT` for other sites, if it differs. */
  publicAddress: advertisedAddressShape.exactOptional(),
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

/** An address of `--grpc-advertise` is the operator's choice for all clients, so it replaces both others. */
export function placeOfServer({ address: ip, port, advertised, publicIp }: ServerRecord): ServerPlace {
  const address = advertised ?? joinHostPort(ip, port);
  const isTranslated = advertised === undefined && publicIp !== undefined && publicIp !== ip;
  return { address, ...(isTranslated && { publicAddress: joinHostPort(publicIp, port) }) };
}

/** Returns the place of one of the servers, with its name only if a client needs that to tell it from another. */
export function placeAmong(
  server: Required<Pick<ServerPlace, "name">> & ServerPlace,
  all: readonly ServerPlace[],
): ServerPlace {
  const { address, publicAddress, name } = server;
  const isShared = all.some((other) => other.address === address && other.publicAddress !== publicAddress);
  return { address, ...(publicAddress && { publicAddress }), ...(isShared && { name }) };
}

/** Returns the addresses that the client may try, the best first. There is none for a private server of another site. */
export function routesTo(
  { address, publicAddress }: ServerPlace,
  { own, configured }: ClientPlace,
): string[] {
  const outer = publicAddress === undefined ? [] : [publicAddress];
  const ip = ipOf(address);
  if (ip === undefined || isPublicIp(ip)) return [address, ...outer];
  const given = configured.map(ipOf);
  const isNear = [...own, ...given].some((each) => each && sharesSite(each, ip));
  if (isNear) return [address, ...outer];
  const isOutside = given.length > 0 && given.every((each) => each && isPublicIp(each));
  return isOutside ? outer : [...outer, address];
}

/** Returns the first address at which `reach` succeeds. @throws the error of the public address if it was tried */
export async function firstRoute(
  server: ServerPlace,
  routes: readonly string[],
  reach: (address: string) => Promise<unknown>,
): Promise<string> {
  let failure: unknown = new FabricError(
    "CONTROL_UNAVAILABLE",
    `reach server ${server.address}: it has no public address; start it with --public-address`,
  );
  for (const address of routes) {
    try {
      await reach(address);
      return address;
    } catch (error) {
      if (address === keyOfServer(server)) failure = error;
    }
  }
  throw failure;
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

function ipOf(address: string): Ip | undefined {
  const { host } = splitHostPort(address);
  return isIp(host) ? parseIp(host) : undefined;
}
