/** The part that serves WireGuard peers. It loads its code only when the fabric has a gateway, or this node becomes one. */
import type { Cidr } from "../../../base/addr/index.ts";
import { detach } from "../../../base/defects/index.ts";
import {
  agentPart,
  connectionPart,
  dataplanePart,
  nodePart,
  rangesPart,
} from "../../../daemon/agent/index.ts";
import { wireguardPeersLink } from "../../../overlay/index.ts";
import { wireguardPeerKeys } from "../../../registry/index.ts";
import { declared } from "../declared.ts";
import type { NodePeers } from "./node-peers.ts";

export const peersPart = agentPart({
  name: "peers",
  declared,
  needs: {
    node: nodePart,
    connection: connectionPart,
    dataplane: dataplanePart,
    ranges: rangesPart,
  },
  async open(context, needs) {
    const { fabric } = needs.connection;
    let peers: NodePeers | undefined;
    let opening: Promise<NodePeers> | undefined;
    /** Without its route on the host, a range would lead out of the fabric. */
    let routedServices: readonly Cidr[] = [];
    const started = Promise.withResolvers<void>();
    const load = () =>
      (opening ??= import("./node-peers.ts").then(async ({ openNodePeers }) => {
        peers = await openNodePeers({
          ...context,
          ...needs,
          hooks: context.parts.hooks,
          serviceRanges: () => routedServices,
        });
        needs.connection.recordsChanged();
        detach("start the gateway of peers", started.promise.then(peers.start));
        return peers;
      }));
    const isNamed = (keys: MapIterator<string>) =>
      keys.some((key) => key.startsWith(wireguardPeerKeys.gateways));
    const stop = fabric.onChange(({ puts }) => {
      if (isNamed(puts.keys())) load().catch((error: unknown) => context.log.error({ error }, "serve peers"));
    });
    context.teardown.add("peers", async () => {
      stop();
      await (await opening)?.close();
    });
    const hasRemains =
      needs.dataplane.endpoints.list().some(({ request }) => request.origin.plugin === "peer") ||
      (await context.kernel.link(wireguardPeersLink));
    if (hasRemains || isNamed(fabric.items.keys())) await load();
    const answer = (kind: keyof NodePeers["answers"]) => async (json: string) =>
      JSON.stringify(await (await load()).answers[kind](json));
    return {
      value: { describe: (id: string) => peers?.describe(id) },
      start: () => (isNamed(fabric.items.keys()) ? load() : undefined),
      serve: () => started.resolve(),
      desired(state) {
        const link = peers?.link();
        return link ? { ...state, endpoints: [...state.endpoints, link] } : state;
      },
      applied({ serviceRanges = [] }) {
        if (serviceRanges.join() === routedServices.join()) return;
        routedServices = serviceRanges;
        peers?.changed();
      },
      records: () => peers?.records() ?? [],
      answers: {
        "peer-reserve": answer("reserve"),
        "peer-change": answer("change"),
        "peer-state": answer("state"),
      },
      hostUses: () => (peers?.isGateway() ? { peerPort: context.options.wireguard.peerPort } : {}),
      pending: async () => (await (await opening)?.pending())?.replace(/^/, "its peers: "),
      tenantProblems: (owners) => peers?.tenantProblems(owners) ?? [],
      status: () => peers?.status() ?? [],
    };
  },
  purge: ({ kernel, runDir }) => ({
    undo: async (isDryRun) => (await import("./remove-router.ts")).removeRouter(kernel, runDir, isDryRun),
  }),
});
