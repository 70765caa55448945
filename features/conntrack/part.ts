/**
 * The part that deletes stale tracked flows. Its sweeper learns of changes from the endpoints, the reconciler, the
 * balancer and other nodes.
 *
 * A flow with a container of another node is not translated here, or it belongs to a service address, which follows its
 * instances. So it matters only as a verdict of a network policy, and nodes publish ends only while there are policies.
 */
import { problemRows } from "../../api/index.ts";
import type { Ip } from "../../base/addr/index.ts";
import { detach } from "../../base/defects/index.ts";
import type { ControlClient, ViewHandle } from "../../control/index.ts";
import {
  agentPart,
  connectionPart,
  type Dataplane,
  dataplanePart,
  journalPart,
  leasesPrefix,
  nodePart,
} from "../../daemon/agent/index.ts";
import { storeLeaseJournal } from "../../ipam/index.ts";
import { readServiceRanges } from "../../overlay/index.ts";
import type { Store } from "../../store/index.ts";
import { policyPart } from "../policy/agent/part.ts";
import { FlowSweeper, purgeFlows, type RemoteRelease } from "./kernel/index.ts";
import { ReleaseLog, releasedAddresses } from "./release-log.ts";
import { RemoteReleases } from "./remote-releases.ts";

export const flowsPart = agentPart({
  name: "flows",
  needs: {
    node: nodePart,
    journal: journalPart,
    connection: connectionPart,
    dataplane: dataplanePart,
    policies: policyPart,
  },
  async open({ kernel, clock, log, teardown }, { node, journal, connection, dataplane, policies }) {
    const releases = await ReleaseLog.open({
      node: node.name,
      journal,
      clock,
      onChange: connection.recordsChanged,
      onFailure: (error) => log.warn({ error }, "store released addresses"),
    });
    teardown.add("released addresses", () => releases.close());
    const sweeper = new FlowSweeper({
      kernel,
      clock,
      isLeased: (ip) => dataplane.ipam.leaseAt(ip) !== undefined,
      // The first pass of the reconciler removes the routes of former ranges.
      formerRanges: await readServiceRanges(kernel),
    });
    teardown.add("flows", () => sweeper.stop());
    const { quarantined } = await journaledAddresses(journal);
    const end = (addresses: readonly Ip[]) => {
      sweeper.end(addresses);
      if (policies.all.length > 0) releases.released(addresses);
    };
    followOtherNodes(node.name, connection, dataplane, (ended) => {
      if (ended.length === 0 || policies.all.length === 0) return;
      // Until the addresses have left their peer groups, a packet would be admitted again.
      detach(
        "end the flows of removed containers",
        policies.applied().then(() => sweeper.endRemote(ended)),
      );
    });
    return {
      value: sweeper,
      start: () => {
        // The previous run may have been killed between the end of a container and its sweep.
        end(quarantined);
        sweeper.start();
      },
      applied: (state, isRulesetReplaced) => sweeper.applied(state, isRulesetReplaced),
      flows: {
        end,
        clear: (addresses) => {
          releases.taken(addresses);
          return sweeper.clear(addresses);
        },
      },
      // A failure has its own row in the status, and affects no new flow.
      pending: () => sweeper.flush().then(() => undefined),
      records: () => releases.records(),
      status: () => {
        if (!sweeper.problem) return [];
        const facts = { kind: "removed", error: sweeper.problem.message } as const;
        return problemRows("flows", [{ code: "flows-not-ended", facts }]);
      },
    };
  },
  async purge({ kernel, journal, report }) {
    const { leased = [], quarantined = [] } = journal ? await journaledAddresses(journal) : {};
    const serviceRanges = await readServiceRanges(kernel);
    return {
      sweep: async () => report(await purgeFlows(kernel, [...leased, ...quarantined], serviceRanges)),
    };
  },
});

/** Must run before the agent connects, so that the views start with the content of the previous run. */
function followOtherNodes(
  node: string,
  { client, fabric }: { readonly client: Pick<ControlClient, "subscribe">; readonly fabric: ViewHandle },
  dataplane: Pick<Dataplane, "view">,
  onEnded: (ended: readonly RemoteRelease[]) => void,
): void {
  const remote = new RemoteReleases(node);
  const readPlan = () => onEnded(remote.claimed(dataplane.view.prefixes));
  readPlan();
  fabric.onChange(readPlan);
  const logs = client.subscribe(releasedAddresses.view);
  const readLogs = (items: ReadonlyMap<string, unknown>) =>
    onEnded(remote.logged(items.values(), dataplane.view.prefixes));
  logs.onChange(({ puts }) => readLogs(puts));
  // Empty content is no change, but it is a starting point.
  detach(
    "end the flows of removed containers",
    logs.whenReady().then(
      () => readLogs(logs.items),
      () => undefined,
    ),
  );
}

/** The node's addresses in the journal of its allocator, for work on flows that runs without the allocator. */
async function journaledAddresses(
  journal: Store,
): Promise<{ readonly leased: readonly Ip[]; readonly quarantined: readonly Ip[] }> {
  const records = await storeLeaseJournal(journal, leasesPrefix).load();
  return {
    leased: records.flatMap((record) => (record.kind === "lease" ? record.lease.ip : [])),
    quarantined: records.flatMap((record) => (record.kind === "rest" ? record.ip : [])),
  };
}
