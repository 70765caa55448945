/** The server's checks of releases: refuses what some node or server cannot do, and reports those that fall behind. */
import type { ComponentStatus } from "../../api/index.ts";
import { type Clock, waitAtMost } from "../../base/clock/index.ts";
import { parseJson } from "../../base/text/index.ts";
import { type BgpPeer, bgpLimits, bgpPeersPrefix } from "../../bgp/index.ts";
import {
  assertOffered,
  ephemeralTokensPrefix,
  type FabricUse,
  type Federation,
  membersOf,
} from "../../control/index.ts";
import type { PoolAuthority } from "../../ipam/index.ts";
import { policyOf } from "../../policy/index.ts";
import {
  encryptionKey,
  encryptionOf,
  hasPublicAddress,
  isValidToken,
  narrowedLogins,
  narrowedTokens,
  type RegistryReads,
  type RegistryWriter,
  routedRanges,
  routesKey,
  wireguardPeerKeys,
} from "../../registry/index.ts";
import type { Store } from "../../store/index.ts";
import { releaseComponent } from "../process/release-component.ts";

export interface FabricParts {
  readonly registry: RegistryReads;
  readonly writer: Pick<RegistryWriter, "relayList">;
  readonly pools: Pick<PoolAuthority, "networks">;
  readonly federation: Pick<Federation, "linked">;
  readonly store: Store;
  readonly clock: Clock;
}

/** Maximum time that the status waits for the store. */
const storeWaitMs = 1000;
/** Further round trips of a distant store. The sum stays below `partWaitMs`. */
const storeRoundTrips = 6;

/** Returns the time for which a row of the status may wait for the store. */
export function rowWaitMs(registry: Pick<RegistryReads, "contact">): number {
  return storeWaitMs + storeRoundTrips * (registry.contact().roundTripMs ?? 0);
}

/** @throws CONTROL_CAPABILITY_MISSING */
export function assertFabricOffers(registry: RegistryReads, action: string, use: FabricUse): void {
  assertOffered(action, use, membersOf(registry.nodes(), registry.servers()));
}

/** Empty while the store does not respond, which the row `store` reports. */
export async function serverReleaseComponents(parts: FabricParts): Promise<readonly ComponentStatus[]> {
  const { registry, clock } = parts;
  const components: ComponentStatus[] = [];
  const reading = readUse(parts).then(
    (use) => components.push(releaseComponent(use, membersOf(registry.nodes(), registry.servers()))),
    () => undefined,
  );
  await waitAtMost(clock, rowWaitMs(registry), reading);
  return [...components];
}

async function readUse({
  registry,
  writer,
  pools,
  federation,
  store,
  clock,
}: FabricParts): Promise<FabricUse> {
  const [networks, peers, relays, gateways, encryption, ephemeralTokens, routes] = await Promise.all([
    pools.networks(),
    store.range(bgpPeersPrefix, { limit: bgpLimits.peersMax }),
    writer.relayList(),
    store.range(wireguardPeerKeys.gateways, { limit: 1, keysOnly: true }),
    store.range(encryptionKey, { limit: 1 }),
    store.range(ephemeralTokensPrefix, { limit: 1, keysOnly: true }),
    store.range(routesKey, { limit: 1 }),
  ]);
  const [setting] = encryption.items;
  return {
    networks,
    policies: registry.networkPolicies().map(policyOf),
    nodes: registry.nodes(),
    bgpPeers: peers.items.map(({ value }) => parseJson(value) as BgpPeer),
    hasServiceAddresses: registry.addressedServices().length > 0,
    hasPublicAddresses: registry.publicAddresses.records.values().some((each) => !each.releasedAtMs),
    hasRelayList: relays !== undefined,
    hasEphemeralTokens: ephemeralTokens.items.length > 0,
    routes: routedRanges(routes.items[0]?.value),
    hasPeers: gateways.items.length > 0,
    encryptsPublicPaths:
      encryptionOf(setting && (parseJson(setting.value) ?? null)) === "on" &&
      registry.nodes().some(({ fabric }) => hasPublicAddress(fabric)),
    hasTenants: registry.acl.tenants.size > 0,
    tenants: [...registry.acl.tenants.keys()],
    hasTeamTokens: registry.acl.tokens
      .list()
      .some((each) => each.team && isValidToken(each, registry.acl, clock)),
    narrowedTokens: [...narrowedTokens(registry.acl)],
    narrowedLogins: narrowedLogins(registry.acl),
    hasLinks: federation.linked().length > 0,
  };
}
