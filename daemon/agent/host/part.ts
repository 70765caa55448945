/** The parts that watch the host: the address ranges that it uses, its problems, and the open files of the process. */
import type { Cidr } from "../../../base/addr/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { serviceAddressesView, serviceRangesItem } from "../../../control/index.ts";
import {
  type CheckReport,
  type HostUses,
  serviceRangesName,
  systemHost,
  undoHostFixes,
  yieldTo,
} from "../../../host/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { openDescriptorWatch } from "../../process/descriptor-watch.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { ownServerPart } from "../connection/rights-part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { journalPart, nodePart, underlayPart } from "../node/part.ts";
import { agentUses } from "./agent-uses.ts";
import { followFirewallChanges } from "./firewall-changes.ts";
import { RangeWatch } from "./range-watch.ts";
import { routingRow } from "./routing-row.ts";
import { HostWatch } from "./watch.ts";

/** The parts of pools and service ranges that the host uses itself take precedence over the fabric. */
export const rangesPart = agentPart({
  name: "address ranges",
  needs: {
    journal: journalPart,
    node: nodePart,
    underlay: underlayPart,
    connection: connectionPart,
    dataplane: dataplanePart,
  },
  async open({ kernel, clock, log, teardown }, needed) {
    const { journal, node, underlay, connection, dataplane } = needed;
    const { client, fabric } = connection;
    const services = client.subscribe(serviceAddressesView);
    const networks = () => {
      const offered = (services.items.get(serviceRangesItem) ?? []) as readonly Cidr[];
      const pools = offered.map((cidr) => ({ cidr }));
      return [...dataplane.view.networks.values(), { name: serviceRangesName, pools }];
    };
    const ranges = await RangeWatch.open({ kernel, journal, clock, log, networks });
    teardown.add("address ranges", () => ranges.close());
    ranges.onChange(() => dataplane.apply());
    return {
      value: ranges,
      async start() {
        await ranges.poll();
        ranges.follow(dataplane.reconciler.churn);
        for (const view of [fabric, services]) view.onChange(() => ranges.networksChanged());
      },
      desired: (state) => yieldTo(ranges.shared, state),
      status: routingRow({
        kernel,
        clock,
        log,
        dataplane,
        ranges,
        node: node.name,
        underlay: () => underlay.addresses,
      }),
    };
  },
});

export const hostWatchPart = agentPart({
  name: "host",
  needs: {
    node: nodePart,
    underlay: underlayPart,
    dataplane: dataplanePart,
    ranges: rangesPart,
    server: ownServerPart,
  },
  open({ options, kernel, clock, log, teardown, parts }, { node, underlay, dataplane, ranges, server }) {
    const shares = parts.earlier("hostUses");
    const [probes] = parts.earlier("hostProbes");
    const arriving = (): Partial<HostUses> => Object.assign({}, ...shares.map((share) => share()));
    const uses = () => ({
      ...arriving(),
      ...(server?.replication.member && { runsEtcd: true }),
      ...(probes && { probes: probes.findings }),
      ...agentUses({
        options,
        node: node.name,
        underlay: underlay.addresses,
        view: dataplane.view,
        sharedRanges: ranges.kept,
        grpc: server?.grpc,
      }),
    });
    const gateways = parts.earlier("exitsBlocked");
    const onChecked = (reports: readonly CheckReport[]) => {
      const problems = reports.flatMap((report) => report.problems);
      for (const notify of gateways) notify(problems.flatMap(({ blockedRanges = [] }) => blockedRanges));
    };
    const watch = new HostWatch({ host: systemHost(), uses, onChecked, clock, log });
    teardown.add("host watch", () => watch.stop());
    const marks = [
      () => `${countNftChanges(kernel)}`,
      () => `${dataplane.view.nodes.size > 1} ${JSON.stringify(arriving())}`,
    ];
    const changes = followFirewallChanges({ marks, check: () => watch.pollAgain(), clock });
    teardown.add("firewall changes", () => changes.cancel());
    ranges.onChange(() => detach("check the host", watch.poll()));
    probes?.onChange(() => detach("check the host", watch.pollAgain()));
    return { serve: () => watch.start(), status: async (reason) => [await watch.status(reason)] };
  },
  // Reverts the fixes of `heddle doctor`.
  purge: ({ dataDir }) => ({ undo: (isDryRun) => undoHostFixes(dataDir, isDryRun) }),
});

/** Returns undefined if Linux does not answer, for example without free file descriptors. */
function countNftChanges(kernel: Kernel): number | undefined {
  try {
    return kernel.countForeignNftChanges?.();
  } catch (error) {
    if (isFabricError(error)) return undefined;
    throw error;
  }
}

export const descriptorsPart = agentPart({
  name: "descriptors",
  // A server in the same process has this watch already.
  open: (context) => (context.startServer ? {} : openDescriptorWatch(context)),
});
