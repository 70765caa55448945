/** The server's checks of releases: refuses what some node or server cannot do, and reports those that fall behind. */
import type { BgpBackend, ComponentStatus } from "../../api/index.ts";
import { type Clock, waitAtMost } from "../../clock/index.ts";
import { assertOffered, type FabricUse, type Federation, membersOf } from "../../control/index.ts";
import type { PoolAuthority } from "../../ipam/index.ts";
import { policyOf } from "../../policy/index.ts";
import type { RegistryReads } from "../../registry/index.ts";
import { releaseComponent } from "../release-component.ts";

export interface FabricParts {
  readonly registry: RegistryReads;
  readonly pools: Pick<PoolAuthority, "networks">;
  readonly bgp: Pick<BgpBackend, "list">;
  readonly federation: Pick<Federation, "linked">;
  readonly clock: Clock;
}

/** Maximum time that the status waits for the store. */
const storeWaitMs = 1000;

/** @throws CONTROL_CAPABILITY_MISSING */
export function assertFabricOffers(registry: RegistryReads, action: string, use: FabricUse): void {
  assertOffered(action, use, membersOf(registry.nodes(), registry.servers()));
}

export function guardedBgp(peers: BgpBackend, registry: RegistryReads): BgpBackend {
  return {
    list: () => peers.list(),
    async add(spec) {
      assertFabricOffers(registry, `add BGP peer "${spec.name}"`, { hasBgpPeers: true });
      return peers.add(spec);
    },
    remove: (name) => peers.remove(name),
  };
}

/** Empty while the store does not respond, which the row `store` reports. */
export async function serverReleaseComponents(parts: FabricParts): Promise<readonly ComponentStatus[]> {
  const { registry, clock } = parts;
  const components: ComponentStatus[] = [];
  const reading = readUse(parts).then(
    (use) => components.push(releaseComponent(use, membersOf(registry.nodes(), registry.servers()))),
    () => undefined,
  );
  await waitAtMost(clock, storeWaitMs, reading);
  return [...components];
}

async function readUse({ registry, pools, bgp, federation }: FabricParts): Promise<FabricUse> {
  const [networks, peers] = await Promise.all([pools.networks(), bgp.list()]);
  return {
    networks,
    policies: registry.networkPolicies().map(policyOf),
    nodes: registry.nodes(),
    hasBgpPeers: peers.length > 0,
    hasServiceAddresses: registry.addressedServices().length > 0,
    hasLinks: federation.linked().length > 0,
  };
}
