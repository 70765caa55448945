/** A tenant's peers are those in its networks. The problems that gateways report are free text, so a fixed one replaces them. */
import { FabricError } from "../../../base/errors/index.ts";
import {
  assertQuota,
  nameInTenant,
  type TenantRecord,
  type TenantView,
} from "../../../base/tenancy/index.ts";
import type { RegistryWrites } from "../../../registry/index.ts";
import { invalidPeer, type PeerSpec } from "../peer.ts";
import type { PeerDirectory } from "./directory.ts";
import { peerNotFound } from "./peer-records.ts";

export const gatewayReason = "the gateway has a problem or does not answer; if that lasts, ask the operator";

export type PeerChanges = Pick<PeerDirectory, "list" | "add" | "update" | "remove">;

/** @throws PEER_INVALID, PEER_EXISTS */
export function assertPeerOfTenant(
  { name, network, publicKey }: Omit<PeerSpec, "via">,
  networks: TenantView,
  existing: readonly PeerSpec[],
): void {
  const { tenant } = networks;
  if (!name.startsWith(`${tenant}-`))
    throw invalidPeer(
      name,
      `tenant ${tenant} uses names that begin with "${tenant}-", such as ${JSON.stringify(nameInTenant(tenant, name.slice(0, 63)))}`,
    );
  if (!networks.owns(network))
    throw invalidPeer(
      name,
      `tenant ${tenant} has no network ${JSON.stringify(network.slice(0, 80))}; see \`heddle network ls\``,
    );
  // The usual refusal would name the other peer.
  if (existing.some((peer) => peer.publicKey === publicKey && !networks.owns(peer.network)))
    throw new FabricError("PEER_EXISTS", `add peer "${name}": its public key is in use; create another key`);
}

export function tenantPeers(
  directory: PeerDirectory,
  networks: TenantView,
  tenant: TenantRecord,
  writer: Pick<RegistryWrites, "withinQuotas">,
): PeerChanges {
  const isOwn = ({ network }: PeerSpec) => networks.owns(network);
  const assertOwn = async (verb: string, name: string) => {
    if (!(await directory.specs()).some((peer) => peer.name === name && isOwn(peer)))
      throw peerNotFound(verb, name);
  };
  const shown = <Peer extends { readonly problem?: string; readonly unconfirmed?: string }>(peer: Peer) => ({
    ...peer,
    ...(peer.problem !== undefined && { problem: gatewayReason }),
    ...(peer.unconfirmed !== undefined && { unconfirmed: gatewayReason }),
  });
  return {
    list: async () => (await directory.list(isOwn)).map(shown),
    add: (given) =>
      writer.withinQuotas({ tenant: tenant.name, peers: 1 }, async () => {
        const existing = await directory.specs();
        assertPeerOfTenant(given, networks, existing);
        const action = `add peer ${JSON.stringify(given.name.slice(0, 80))}`;
        assertQuota(action, tenant, "peers", existing.filter(isOwn).length + 1);
        return shown(await directory.add(given));
      }),
    async update(name, change) {
      await assertOwn("update", name);
      return shown(await directory.update(name, change));
    },
    async remove(name) {
      await assertOwn("remove", name);
      return shown(await directory.remove(name));
    },
  };
}
