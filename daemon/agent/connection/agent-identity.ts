/** How this agent introduces itself to servers. Its addresses and its MAC can change while it runs. */

import type { ControlClientOptions } from "../../../control/index.ts";
import { systemBootClock } from "../../../ipam/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import type { NodeUnderlay } from "../../process/address/underlay.ts";
import { version } from "../../process/version.ts";
import { type NodeIdentity, taggedAddresses } from "../node/node-identity.ts";
import type { KeyIdentity } from "./hooks.ts";

export interface AgentIdentityFacts {
  readonly identity: NodeIdentity;
  readonly underlay: Pick<NodeUnderlay, "addresses">;
  readonly kernel: Pick<Kernel, "netnsId">;
  readonly zone: string;
  readonly vxlanPort: number;
  readonly wireguard: Pick<KeyIdentity, "identity"> | undefined;
  /** Metadata that the operator gave the node. */
  readonly meta: Readonly<Record<string, string>>;
}

export function agentIdentity(facts: AgentIdentityFacts): ControlClientOptions["node"] {
  const { identity, underlay, kernel, zone, vxlanPort, meta } = facts;
  const { name, id } = identity;
  return {
    name,
    id,
    version,
    zone,
    vxlanPort,
    meta,
    kernel: `${systemBootClock().now().bootId} ${kernel.netnsId}`,
    get vtepMac() {
      return identity.vtepMac;
    },
    get wireguard() {
      return facts.wireguard?.identity;
    },
    get address() {
      return underlay.addresses[0];
    },
    get underlay() {
      return underlay.addresses;
    },
    get taggedAddresses() {
      return taggedAddresses(underlay.addresses, facts.wireguard?.identity.publicAddress?.ip);
    },
  };
}
