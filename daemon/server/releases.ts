/** The server's checks of releases: refuses what some node or server cannot do, and reports those that fall behind. */
import type { ComponentStatus } from "../../api/index.ts";
import { type Clock, waitAtMost } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { parseJson, shellWord } from "../../base/text/index.ts";
import { type BgpPeer, bgpLimits, bgpPeersPrefix } from "../../bgp/index.ts";
import {
  assertOffered,
  capabilities,
  describeShortfall,
  ephemeralTokensPrefix,
  type FabricUse,
  type Federation,
  findShortfalls,
  membersOf,
  offers,
  type PoolService,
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

/**
 * Gives a node no address in a network whose backend, isolation, routes or denied ranges it lacks, nor in a tenant's if it lacks tenants.
 * Such a node may join after the network was created. It would send the packets of an encrypted network in clear, let them
 * into a denied range, or mix the names of tenants.
 */
export function guardedPools(
  pools: PoolAuthority,
  registry: RegistryReads,
  routesOf: (network: string) => readonly string[] = () => [],
): PoolService {
  const assertCarries = async (name: string, network: string) => {
    const node = registry.node(name);
    const release = node?.fabric?.release;
    if (!release || capabilities.every((capability) => offers(release, capability))) return;
    const record = (await pools.networks()).find((each) => each.name === network);
    const use = {
      networks: record ? [{ backend: record.backend, policy: record.policy, deny: record.deny ?? [] }] : [],
      hasTenants: !!tenantOfNetwork(record),
      routes: routesOf(network),
    };
    const [shortfall] = findShortfalls(use, membersOf([node]));
    if (!shortfall) return;
    // An earlier agent reports any other code as a lost connection.
    throw new FabricError(
      "IPAM_REQUEST_INVALID",
      `claim addresses of network "${network}": ${describeShortfall(shortfall)}; upgrade its agent`,
    );
  };
  /** The node of a tenant gets addresses only in that tenant's networks. */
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
      await assertCarries(node, request.network);
      return pools.claimBlock(node, epoch, request);
    },
    async claimStatic(node, epoch, request, tenant) {
      await assertOwns(node, tenant, request.network);
      await assertCarries(node, request.network);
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
