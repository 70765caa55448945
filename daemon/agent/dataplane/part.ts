/** The part with the node's addresses, endpoints and kernel state. It also keeps the node lease. */
import { counter, gauge, type Metric } from "../../../api/index.ts";
import { parseVni } from "../../../base/addr/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { controlBlockSource, isSocket, relinquishNodeLease } from "../../../control/index.ts";
import type { NodeIpam } from "../../../ipam/index.ts";
import { type HostStateJournal, Reconciler } from "../../../overlay/index.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { hostStateJournal } from "../node/agent-journal.ts";
import { journalPart, nodePart, underlayPart } from "../node/part.ts";
import { registrationsPart } from "../registrations/part.ts";
import { Dataplane } from "./dataplane.ts";
import { mustChangeMac } from "./fabric-view.ts";

export interface MeasuredDataplane {
  readonly ipam: Pick<NodeIpam, "status">;
  readonly reconciler: Pick<Reconciler, "status">;
}

/** VNI of the fabric's VXLAN device. */
const vni = parseVni(7272);
const noHostState: HostStateJournal = { load: async () => undefined, save: async () => undefined };

export const dataplanePart = agentPart({
  name: "overlay",
  needs: {
    node: nodePart,
    underlay: underlayPart,
    journal: journalPart,
    registrations: registrationsPart,
    connection: connectionPart,
  },
  async open(context, { node, underlay, journal, registrations, connection }) {
    const { options, kernel, clock, log, teardown, parts } = context;
    const { vxlanPort, zone } = options;
    const { client, fabric, failover } = connection;
    const blocks = controlBlockSource(client, fabric);
    const across = <T>({ joiningEpoch }: { readonly joiningEpoch?: number }, claim: () => Promise<T>) =>
      joiningEpoch === undefined ? failover.across(claim) : claim();
    const [mesh] = parts.earlier("mesh");
    const { addresses } = underlay;
    const dataplane = await Dataplane.open(
      {
        limits: context.options.limits?.endpoints,
        kernel,
        journal,
        clock,
        self: { name: node.name, underlay: addresses, vtepMac: node.vtepMac, vni, vxlanPort, zone },
        // A container waits for its claim, and a repeated claim has the same result. A later tick repeats a release.
        // A claim of a join fails with its connection, because the next join waits for it.
        source: {
          ...blocks,
          claimBlock: (request) => across(request, () => blocks.claimBlock(request)),
          claimStatic: (request) => across(request, () => blocks.claimStatic(request)),
        },
        fabric,
        ...(mesh && { mesh }),
        relinquish: (epoch) => relinquishNodeLease(client, epoch),
        renew: () => {
          if (client.state.connected) client.rejoin("the node lease has expired");
        },
        hasOnlyOwnServer: () => connection.fabricServers().every(isSocket),
        registrations: registrations.state,
        hooks: parts.hooks,
        log,
      },
      teardown,
    );
    // The session ends first, so that no welcome reaches a stopped allocator.
    teardown.add("control", () => client.close());
    const move = () => {
      dataplane.move({ underlay: underlay.addresses });
      client.rejoin();
    };
    teardown.add("changes of the address", underlay.onChange(move));
    // The server of the same process may have followed a change while the data plane opened.
    if (underlay.addresses.join() !== addresses.join()) move();
    underlay.follow(dataplane.reconciler.churn);
    fabric.onChange(() => {
      if (!mustChangeMac(dataplane.view, node)) return;
      node.renewMac();
      log.warn(
        { mac: node.vtepMac },
        "another node uses the same VXLAN MAC address; this node has a new one",
      );
      dataplane.move({ vtepMac: node.vtepMac });
      client.rejoin();
    });
    return {
      value: dataplane,
      start: () => dataplane.start(teardown),
      serve: () => dataplane.settle(),
      async pending() {
        await dataplane.nodeAddress.settled();
        const problem = await dataplane.reconciler.settled();
        return problem && `its routes and packet filter: ${problem.message}`;
      },
      status: () => dataplane.components(),
      metrics: () => dataplaneMetrics(dataplane),
      lease: {
        knownNodeLease: () => dataplane.nodeLease.stated,
        onSharedStore: (storeId) => dataplane.nodeLease.noteSharedStore(storeId),
        heldClaims: () => dataplane.ipam.heldClaims(),
        worksAlone: () => dataplane.worksAlone,
        inventory: () => dataplane.inventory(),
        onConcession: (concession) => dataplane.concede(concession),
        hasContainers: () =>
          dataplane.endpoints.list().some((each) => !dataplane.endpoints.isOfEarlierBoot(each)),
        nodeCount: () => dataplane.view.nodes.size,
        onJoined: (welcome) => dataplane.joined(welcome),
        onRenewed: (lease) =>
          detach(
            "renew the node lease",
            dataplane.renewed(lease).catch((error: unknown) => log.error({ error }, "renew the node lease")),
          ),
        onEmptyBlocksWanted: (request) =>
          detach(
            "release empty blocks",
            dataplane
              .surrender(request)
              .catch((error: unknown) => log.warn({ error, ...request }, "release empty blocks")),
          ),
      },
    };
  },
  purge: ({ kernel, journal, kernelSteps, report }) => ({
    async undo(isDryRun) {
      if (kernelSteps) return kernelSteps;
      const reconciler = new Reconciler({
        kernel,
        journal: journal ? hostStateJournal(journal) : noHostState,
      });
      if (isDryRun) return (await reconciler.dryPurge()).words;
      const { words, problems } = await reconciler.purge();
      report(problems);
      return words;
    },
  }),
});

/** Metrics of a node's addresses and of its kernel state. */
export function dataplaneMetrics({ ipam, reconciler }: MeasuredDataplane): readonly Metric[] {
  const { passes, operations, repairs, problemCount } = reconciler.status;
  const pools = ipam.status();
  const byPool = (read: (pool: (typeof pools)[number]) => number) =>
    pools.map((each) => ({ value: read(each), labels: { network: each.network, pool: each.pool } }));
  return [
    gauge(
      "heddle.node.addresses.used",
      "Addresses of this node in use",
      byPool(({ used }) => used),
    ),
    gauge(
      "heddle.node.addresses.free",
      "Free addresses in the blocks of this node",
      byPool(({ free }) => free),
    ),
    counter("heddle.kernel.passes.total", "Comparisons of the kernel with the desired state", passes),
    counter("heddle.kernel.operations.total", "Changes of the kernel", operations),
    counter(
      "heddle.kernel.repairs.total",
      "Changes of the kernel that undid those of other programs",
      repairs,
    ),
    gauge("heddle.kernel.problems", "Changes that the kernel refuses", problemCount),
  ];
}
