/** Connects the gateway to the node's views, endpoints and hooks, and publishes the node's own addresses for all gateways. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { Cidr } from "../../../base/addr/index.ts";
import { waitAtMost } from "../../../base/clock/index.ts";
import { problemOfError } from "../../../base/problems/index.ts";
import {
  type ControlClient,
  hostAddressesView,
  peersView,
  type ServiceViewItem,
  type ViewHandle,
} from "../../../control/index.ts";
import {
  type AgentContext,
  type AgentHooks,
  type Dataplane,
  type RangeWatch,
  readMessage,
} from "../../../daemon/agent/index.ts";
import { peersLink } from "../../../overlay/index.ts";
import { isNodeGateway } from "../../../plugins/index.ts";
import { peerKeys, type ServiceRecord } from "../../../registry/index.ts";
import { peerLimits } from "../limits.ts";
import { changeQuestion, reserveQuestion } from "../messages.ts";
import { PeerGateway, readServed } from "./gateway.ts";
import { describeGateway, describePeer } from "./gateway-words.ts";
import { HostAddresses, hostAddressRecords } from "./host-addresses.ts";
import { peerEndpoints } from "./peer-endpoints.ts";
import { PeerRouter } from "./router.ts";

interface Sources extends AgentContext {
  readonly node: { readonly name: string; readonly id: string };
  readonly connection: {
    readonly client: ControlClient;
    readonly fabric: ViewHandle;
    recordsChanged(): void;
  };
  readonly dataplane: Dataplane;
  readonly ranges: RangeWatch;
  readonly serviceRanges: () => readonly Cidr[];
  readonly hooks: readonly AgentHooks[];
}

export type NodePeers = Awaited<ReturnType<typeof openNodePeers>>;

/** Time that a starting gateway waits for the addresses of other nodes, before it closes their blocks. */
const hostAddressesWaitMs = 1000;

export async function openNodePeers(sources: Sources) {
  const { options, kernel, clock, log, node, connection, dataplane, ranges, serviceRanges, hooks } = sources;
  const { client, fabric } = connection;
  const { peerPort: port, allowsWireguardGo } = options.wireguard;
  const router = new PeerRouter({
    kernel,
    clock,
    runDir: options.runDir,
    nodeId: node.id,
    port,
    allowsWireguardGo,
  });
  const hosts = new HostAddresses();
  let views: { readonly own: ViewHandle; readonly hosts: ViewHandle } | undefined;
  let records: readonly ServiceRecord[] = [];
  let hasGateways = false;
  let isStarted = false;

  const served = () =>
    fabric.ready && views?.own.ready !== false ? readServed(views?.own.items) : undefined;
  const reach = () => {
    const published = [...(views?.hosts.items.values() ?? [])] as ServiceViewItem[];
    const others = published.flatMap(({ service }) => (service && service.node !== node.name ? service : []));
    const own = hostAddressRecords(node.name, ownAddresses(dataplane));
    const ofHosts = hosts.closed([...others, ...own], dataplane.view.prefixes, clock.monotonicMs());
    const closed = [...ofHosts, ...ranges.kept.map(({ cidr }) => cidr)];
    return { pools: dataplane.view.pools, serviceRanges: serviceRanges(), closed };
  };
  const gateway = new PeerGateway(
    {
      clock,
      port,
      router,
      endpoints: peerEndpoints(dataplane.endpoints),
      served: () => (isStarted ? served() : undefined),
      reach,
      admit: (endpoint) => Promise.all(hooks.map(async ({ admit }) => admit?.(endpoint))),
      onLink: (hasMore) => dataplane.apply(hasMore),
      onFailure: (error) => log.warn({ error }, "serve the peers of this node; retrying"),
    },
    (await kernel.link(peersLink)) !== undefined,
  );
  const changed = () => {
    const next = hasGateways ? hostAddressRecords(node.name, ownAddresses(dataplane)) : [];
    if (next.map(({ id }) => id).join() !== records.map(({ id }) => id).join()) {
      records = next;
      connection.recordsChanged();
    }
    if (views || gateway.link) gateway.update();
  };
  const subscribe = (name: string) => {
    const view = client.subscribe(name);
    view.onChange(changed);
    view.whenReady().then(changed, () => undefined);
    return view;
  };
  const follow = () => {
    hasGateways = fabric.items.keys().some((key) => key.startsWith(peerKeys.gateways));
    if (fabric.items.has(peerKeys.gateway(node.name)))
      views ??= {
        own: subscribe(peersView(node.name)),
        hosts: subscribe(hostAddressesView),
      };
    else {
      for (const view of Object.values(views ?? {})) view.forget();
      views = undefined;
    }
    changed();
  };
  const subscriptions = [
    fabric.onChange(follow),
    ...[dataplane.endpoints, dataplane.nodeAddress, ranges].map((each) => each.onChange(changed)),
  ];
  follow();

  return {
    changed,
    link: () => gateway.link,
    records: () => records,
    isGateway: () => views !== undefined,
    describe: (id: string) => describePeer(id, served(), gateway.state, clock.wallMs()),
    start: async () => {
      follow();
      if (views)
        await waitAtMost(
          clock,
          hostAddressesWaitMs,
          views.hosts.whenReady().catch(() => undefined),
        );
      isStarted = true;
      gateway.update();
    },
    answers: {
      reserve: async (json: string) => ({
        port,
        addresses: await gateway.reserve(readMessage(reserveQuestion, json).peers),
      }),
      async change(json: string) {
        const { id, digest } = readMessage(changeQuestion, json);
        const problem = await gateway.applies(id, digest);
        if (digest !== undefined) await dataplane.reconciler.settled();
        return { problem };
      },
      state: () => gateway.check(),
    },
    pending: () => (views || gateway.link ? gateway.settled() : undefined),
    status(): readonly ComponentStatus[] {
      if (!views) return [];
      const silent = hosts.silentSince(clock.monotonicMs() - peerLimits.silentNodeMs);
      const { summary, problems } = describeGateway(served(), gateway.state, silent, clock.wallMs());
      return [
        statusRow(
          "peers",
          problems.map((text) => problemOfError("peers-failing", text)),
          { ok: summary },
        ),
      ];
    },
    async close() {
      for (const unsubscribe of subscriptions) unsubscribe();
      await gateway.close();
      router.close();
      for (const view of Object.values(views ?? {})) view.close();
    },
  };
}

/** The node's source address for VXLAN, and the gateways on the bridges of other plugins. */
function ownAddresses({ nodeAddress, endpoints }: Dataplane) {
  const gateways = endpoints.list().filter(({ request }) => isNodeGateway(request));
  const ofBridges = gateways.flatMap((each) => (each.phase === "attached" ? each.addresses : []));
  return [...nodeAddress.addresses, ...ofBridges.map(({ ip }) => ip)];
}
