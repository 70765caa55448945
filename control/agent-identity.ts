/** The identity of a node, as its agent reports it, and how other nodes reach its containers. */

import type { Ip, Mac } from "../base/addr/index.ts";
import type { WireguardIdentity } from "../registry/index.ts";

export interface AgentIdentity {
  readonly name: string;
  /** UUID, kept for the life of the node. */
  readonly id: string;
  readonly version: string;
  readonly address: Ip;
  readonly zone: string;
  /** At most one per address family. */
  readonly underlay: readonly Ip[];
  readonly vtepMac: Mac;
  readonly vxlanPort: number;
  readonly wireguard?: WireguardIdentity | undefined;
  readonly meta: Readonly<Record<string, string>>;
  readonly taggedAddresses: Readonly<Record<string, string>>;
  /** Boot id and network namespace of the agent; absent if the agent cannot read them. */
  readonly kernel?: string;
}
