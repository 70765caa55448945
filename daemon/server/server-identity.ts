/** Name, id and address under which a server without an agent appears in the service `consul`. */

import { existsSync, readFileSync } from "node:fs";
import { hostname, networkInterfaces } from "node:os";
import type { SelfInfo } from "../../api/index.ts";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import { compareText } from "../../base/text/index.ts";
import { uplinkOf } from "../../host/index.ts";
import { derivedNodeId, type ServerRecord } from "../../registry/index.ts";
import type { ServerOptions } from "../process/options.ts";
import { version } from "../process/version.ts";

export type ServerIdentity = Pick<ServerRecord, "name" | "id" | "address">;

/** The id is the same after a restart, and differs between two servers of one host. */
export function serverIdentity({ grpc, http }: Pick<ServerOptions, "grpc" | "http">): ServerIdentity {
  const name = hostname().split(".")[0] || "server";
  const { ip, port } = grpc ?? http;
  const address = ip === "0.0.0.0" || ip === "::" ? hostAddress(ip === "::") : ip;
  return { name, id: derivedNodeId(`${name} ${address} ${port}`), address };
}

/** Prefers the link of the default route, then IPv4. */
function hostAddress(allowsIpv6: boolean): Ip {
  const links = networkInterfaces();
  const uplink = uplinkOf({ read: (path) => (existsSync(path) ? readFileSync(path, "utf8") : undefined) });
  const found = [links[uplink ?? ""], ...Object.values(links)]
    .flatMap((addresses = []) => addresses.toSorted((a, b) => compareText(a.family, b.family)))
    .find(({ internal, family, scopeid }) => !internal && (family === "IPv4" || (allowsIpv6 && !scopeid)));
  return parseIp(found?.address ?? "127.0.0.1");
}

export function selfOf({ datacenter }: ServerOptions, { name, id, address }: ServerIdentity): SelfInfo {
  return { node: name, id, address, datacenter, version, server: true, meta: {} };
}
