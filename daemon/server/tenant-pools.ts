/** The address plan as agents may use it: a tenant's machine gets addresses only in that tenant's networks. */
import { FabricError } from "../../base/errors/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { shellWord } from "../../base/text/index.ts";
import type { PoolService } from "../../control/index.ts";
import type { PoolAuthority } from "../../ipam/index.ts";

export function guardedPools(pools: PoolAuthority): PoolService {
  const assertOwns = async (name: string, tenant: string | undefined, network: string) => {
    if (tenant === undefined) return;
    if (tenantOfNetwork((await pools.networks()).find((each) => each.name === network)) === tenant) return;
    throw new FabricError(
      "IPAM_REQUEST_INVALID",
      `claim addresses of network "${network}": node ${name} belongs to tenant ${tenant}, and the network does not`,
      { fix: `use a network that \`heddle tenant show ${shellWord(tenant)}\` lists, or another node` },
    );
  };
  return {
    async claimBlock(node, epoch, request, tenant) {
      await assertOwns(node, tenant, request.network);
      return pools.claimBlock(node, epoch, request);
    },
    async claimStatic(node, epoch, request, tenant) {
      await assertOwns(node, tenant, request.network);
      return pools.claimStatic(node, epoch, request);
    },
    joinNode: pools.joinNode.bind(pools),
    unconfirmed: pools.unconfirmed.bind(pools),
    renewNode: pools.renewNode.bind(pools),
    confirmNodeLease: pools.confirmNodeLease.bind(pools),
    releaseBlock: pools.releaseBlock.bind(pools),
    releaseStatic: pools.releaseStatic.bind(pools),
    relinquish: pools.relinquish.bind(pools),
    restate: pools.restate.bind(pools),
  };
}
