/** Name, id and address under which a server without an agent appears in the service `consul`. */

import { hostname } from "node:os";
import type { SelfInfo } from "../../api/index.ts";
import type { Ip } from "../../base/addr/index.ts";
import { derivedNodeId, type ServerRecord } from "../../registry/index.ts";
import type { ServerOptions } from "../process/options.ts";
import { version } from "../process/version.ts";

export type ServerIdentity = Pick<ServerRecord, "name" | "id" | "address">;

export function serverName(): string {
  return hostname().split(".")[0] || "server";
}

/** The id is the same after a restart, and differs between two servers of one host. */
export function serverIdentity(
  { grpc, http }: Pick<ServerOptions, "grpc" | "http">,
  address: Ip,
): ServerIdentity {
  const name = serverName();
  return { name, id: derivedNodeId(`${name} ${address} ${(grpc ?? http).port}`), address };
}

export function selfOf({ datacenter }: ServerOptions, { name, id, address }: ServerIdentity): SelfInfo {
  return { node: name, id, address, datacenter, version, server: true, meta: {} };
}
