/** The record that each running server keeps in the store, under `servers/<id>`. */
import * as z from "zod";
import type { Ip } from "../../base/addr/index.ts";
import { decode, nodeSchema } from "../codec.ts";
import type { Indexes } from "../model.ts";

/** Name and instance id under which the catalog lists the servers, as in Consul. */
export const serverService = "consul";
/** Consul's server port. It is shown where clients parse a port and Heddle has none. */
export const consulServerPort = 8300;

export interface ServerRecord {
  /** UUID; that of the node if the process also runs an agent. */
  readonly id: string;
  readonly name: string;
  readonly address: Ip;
  /** Port for agents. */
  readonly port: number;
  /** `HOST:PORT` at which agents reach the server, if the operator has set it. */
  readonly advertised?: string;
  /** The address at which other sites reach the machine, if the operator has set it. */
  readonly publicIp?: Ip;
  /** Further addresses of the machine on which the server listens. */
  readonly otherIps?: readonly Ip[];
  readonly datacenter: string;
  /** Heddle's release. */
  readonly version: string;
  /** Only the previous release reads them. */
  readonly capabilities?: readonly string[];
  readonly startedAtMs: number;
  /** Id of the process's pulse; absent on an embedded store. */
  readonly pulse?: string;
}

export type ServerEntry = ServerRecord & Indexes;

const serverSchema = nodeSchema.pick({ id: true, name: true, address: true, datacenter: true }).extend({
  port: z.int(),
  advertised: z.string().exactOptional(),
  publicIp: nodeSchema.shape.address.exactOptional(),
  otherIps: z.array(nodeSchema.shape.address).readonly().exactOptional(),
  version: z.string(),
  capabilities: z.array(z.string()).exactOptional(),
  startedAtMs: z.number(),
  pulse: z.string().exactOptional(),
});

export function decodeServer(bytes: Uint8Array): ServerRecord | undefined {
  return decode(serverSchema, bytes);
}
