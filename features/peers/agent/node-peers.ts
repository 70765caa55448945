/** Connects the gateway to the node's views, endpoints and hooks, and publishes the node's own addresses for all gateways. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { Cidr, Ip } from "../../../base/addr/index.ts";
import { waitAtMost } from "../../../base/clock/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";
import type { Owners } from "../../../daemon/agent/index.ts";
import {
  type AgentContext,
  type AgentHooks,
  type Dataplane,
  type RangeWatch,
  readMessage,
} from "../../../daemon/agent/index.ts";
import { wireguardPeersLink } from "../../../overlay/index.ts";
import { isNodeGateway } from "../../../plugins/index.ts";
import type { ServiceRecord } from "../../../registry/index.ts";
import { peerLimits } from "../limits.ts";
import { changeQuestion, reserveQuestion } from "../messages.ts";
import { ClosedAddresses, poolAddresses } from "./closed-addresses.ts";
import { PeerGateway, type Served } from "./gateway.ts";
import { type FabricConnection, GatewayViews } from "./gateway-views.ts";
import { describeGateway, describePeer, failingPeers } from "./gateway-words.ts";
import { peerEndpoints } from "./peer-endpoints.ts";
import { PeerRouter } from "./router.ts";
import type { Reach } from "./router-filter.ts";

interface Sources extends AgentContext {
  readonly node: { readonly name: string; readonly id: string };
  readonly connection: FabricConnection & { recordsChanged(): void };
  readonly dataplane: Dataplane;
  readonly ranges: RangeWatch;
  readonly serviceRanges: () => readonly Cidr[];
  readonly hooks: readonly AgentHooks[];
}

export type NodePeers = Awaited<ReturnType<typeof openNodePeers>>;

/** Time that a starting gateway waits for the addresses of other nodes, before it closes their blocks. */
const hostAddressesWaitMs = 1000;

export async function openNodePeers(sources: Sources) {
  const { clock, node, connection, dataplane, ranges } = sources;
  const hosts = new ClosedAddresses();
  const views = new GatewayViews(connection, node.name, () => changed());
  let records: readonly ServiceRecord[] = [];
  let isStarted = false;
  const { gateway, router } = await openGateway(
    sources,
    () => (isStarted ? withoutLostTenants(views.served(), dataplane.view.tenancy) : undefined),
    () => reachOf(sources, hosts, views.hosts()),
  );
  const isActive = () => views.isGateway || gateway.link !== undefined;
  const changed = (): void => {
    const next = views.hasGateways ? poolAddresses.records(node.name, ownAddresses(dataplane)) : [];
    if (next.map(({ id }) => id).join() !== records.map(({ id }) => id).join()) {
      records = next;
      connection.recordsChanged();
    }
    if (isActive()) gateway.update();
  };
  const subscriptions = [
    connection.fabric.onChange(() => views.follow()),
    ...[dataplane.endpoints, dataplane.nodeAddress, ranges].map((each) => each.onChange(changed)),
  ];
  views.follow();

  return {
    changed,
    link: () => gateway.link,
    records: () => records,
    isGateway: () => views.isGateway,
    describe: (id: string) => describePeer(id, views.served(), gateway.state, clock.wallMs()),
    start: async () => {
      views.follow();
      if (views.isGateway) await waitAtMost(clock, hostAddressesWaitMs, views.whenHostsReady());
      isStarted = true;
      gateway.update();
    },
    answers: answersOf(sources, gateway),
    pending: () => (isActive() ? gateway.settled() : undefined),
    status(): readonly ComponentStatus[] {
      if (!views.isGateway) return [];
      const silent = hosts.silentSince(clock.monotonicMs() - peerLimits.silentNodeMs);
      const { summary, problems } = describeGateway(
        views.served(),
        gateway.state,
        silent,
        clock.wallMs(),
        gateway.fixOf,
      );
      return [statusRow("peers", problems, { ok: summary })];
    },
    tenantProblems: (owners: Owners) => failingPeers(owners, views.served(), gateway.state),
    async close() {
      for (const unsubscribe of subscriptions) unsubscribe();
      await gateway.close();
      router.close();
      views.close();
    },
  };
}

/** After a restore, such a peer may be that of an earlier tenant whose network had the same name. */
function withoutLostTenants(served: Served | undefined, tenancy: Tenancy): Served | undefined {
  if (!served || tenancy.lost.length === 0) return served;
  const peers = served.peers.filter(
    ({ spec }) => !tenancy.lost.includes(tenancy.ofNetwork(spec.network) ?? ""),
  );
  return { ...served, peers };
}

/** Creates the gateway and its router on this node's kernel and endpoints. */
async function openGateway(
  { options, kernel, clock, log, node, dataplane, hooks }: Sources,
  served: () => Served | undefined,
  reach: () => Reach,
) {
  const { peerPort: port, allowsWireguardGo } = options.wireguard;
  const { runDir } = options;
  const router = new PeerRouter({ kernel, clock, runDir, nodeId: node.id, port, allowsWireguardGo });
  const gateway = new PeerGateway(
    {
      clock,
      port,
      router,
      endpoints: peerEndpoints(dataplane.endpoints),
      served,
      reach,
      admit: (endpoint) => Promise.all(hooks.map(async ({ admit }) => admit?.(endpoint))),
      onLink: (hasMore) => dataplane.apply(hasMore),
      onFailure: (error) => log.warn({ error }, "serve the peers of this node; retrying"),
    },
    (await kernel.link(wireguardPeersLink)) !== undefined,
  );
  return { gateway, router };
}

/** Returns the ranges that peers may reach, and the addresses within them that are closed to peers. */
function reachOf(
  { clock, node, dataplane, ranges, serviceRanges }: Sources,
  hosts: ClosedAddresses,
  published: ReadonlyMap<string, readonly Ip[]>,
): Reach {
  const all = new Map(published).set(node.name, ownAddresses(dataplane));
  const ofHosts = hosts.closed(all, dataplane.view.prefixes, clock.monotonicMs());
  const closed = [...ofHosts, ...ranges.kept.map(({ cidr }) => cidr)];
  return { pools: dataplane.view.pools, serviceRanges: serviceRanges(), closed };
}

/** The gateway's answers to the questions of servers (messages.ts). */
function answersOf({ options, dataplane }: Sources, gateway: PeerGateway) {
  return {
    reserve: async (json: string) => ({
      port: options.wireguard.peerPort,
      addresses: await gateway.reserve(readMessage(reserveQuestion, json).peers),
    }),
    async change(json: string) {
      const { id, digest } = readMessage(changeQuestion, json);
      const problem = await gateway.applies(id, digest);
      if (digest !== undefined) await dataplane.reconciler.settled();
      return { problem };
    },
    state: () => gateway.check(),
  };
}

/** The node's source address for VXLAN, and the gateways on the bridges of other plugins. */
function ownAddresses({ nodeAddress, endpoints }: Dataplane) {
  const gateways = endpoints.list().filter(({ request }) => isNodeGateway(request));
  const ofBridges = gateways.flatMap((each) => (each.phase === "attached" ? each.addresses : []));
  return [...nodeAddress.addresses, ...ofBridges.map(({ ip }) => ip)];
}
