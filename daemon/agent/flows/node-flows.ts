/**
 * Connects the node's flow sweeper to its sources: endpoints, the reconciler, the balancer and other nodes.
 *
 * A flow with a container of another node is not translated here, or it belongs to a service address, which follows its
 * instances. So it matters only as a verdict of a network policy, and nodes publish ends only while there are policies.
 */

import type { ComponentStatus } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { ControlClient, ServiceViewItem, ViewHandle } from "../../../control/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { FlowSweeper, type RemoteRelease, readServiceRanges } from "../../../overlay/index.ts";
import type { Store } from "../../../store/index.ts";
import type { Log } from "../../process/log.ts";
import type { Teardown } from "../../process/teardown.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";
import type { NodePolicies } from "../policy/node-policies.ts";
import { journaledAddresses } from "./journaled-addresses.ts";
import { ReleaseLog, releasesService } from "./release-log.ts";
import { RemoteReleases } from "./remote-releases.ts";

export interface NodeFlowsOptions {
  readonly kernel: Kernel;
  readonly journal: Store;
  readonly clock: Clock;
  readonly log: Log;
}

interface FlowSources {
  readonly client: Pick<ControlClient, "subscribe">;
  readonly fabric: ViewHandle;
  readonly dataplane: Dataplane;
  readonly policies: Pick<NodePolicies, "all" | "applied">;
}

export class NodeFlows {
  readonly sweeper: FlowSweeper;
  readonly releases: ReleaseLog;
  readonly #remote: RemoteReleases;
  readonly #quarantined: readonly Ip[];
  #sources: FlowSources | undefined;

  /** Must run before the first reconciliation, which removes the routes of former service ranges. */
  static async open(node: string, options: NodeFlowsOptions, teardown: Teardown): Promise<NodeFlows> {
    const { kernel, journal, clock, log } = options;
    const onFailure = (error: unknown) => log.warn({ error }, "store released addresses");
    const releases = await ReleaseLog.open({ node, journal, clock, onFailure });
    const sweeper = new FlowSweeper({
      kernel,
      clock,
      isLeased: (ip) => flows.#sources?.dataplane.ipam.leaseAt(ip) !== undefined,
      formerRanges: await readServiceRanges(kernel),
    });
    const { quarantined } = await journaledAddresses(journal);
    const flows: NodeFlows = new NodeFlows(node, sweeper, releases, quarantined);
    teardown.add("released addresses", () => releases.close());
    teardown.add("flows", () => sweeper.stop());
    return flows;
  }

  private constructor(node: string, sweeper: FlowSweeper, releases: ReleaseLog, quarantined: readonly Ip[]) {
    this.sweeper = sweeper;
    this.releases = releases;
    this.#remote = new RemoteReleases(node);
    this.#quarantined = quarantined;
  }

  /** Must run before the agent connects, so that the views start with the content of the previous run. */
  follow(sources: FlowSources): void {
    const { client, fabric, dataplane } = sources;
    this.#sources = sources;
    dataplane.reconciler.onPass((desired, isReplaced) => this.sweeper.applied(desired, isReplaced));
    dataplane.endpoints.clearFlowsBy({
      end: (addresses) => this.#end(addresses),
      clear: (addresses) => {
        this.releases.taken(addresses);
        return this.sweeper.clear(addresses);
      },
    });
    const readPlan = () => this.#endRemote(this.#remote.claimed(dataplane.view.prefixes));
    readPlan();
    fabric.onChange(readPlan);
    const logs = client.subscribe(`service/${releasesService}`);
    const readLogs = (items: ReadonlyMap<string, unknown>) =>
      this.#endRemote(
        this.#remote.logged(items.values() as Iterable<ServiceViewItem>, dataplane.view.prefixes),
      );
    logs.onChange(({ puts }) => readLogs(puts));
    // Empty content is no change, but it is a starting point.
    logs.whenReady().then(
      () => readLogs(logs.items),
      () => undefined,
    );
  }

  /** The previous run may have been killed between the end of a container and its sweep. */
  start(): void {
    this.#end(this.#quarantined);
    this.sweeper.start();
  }

  /** Empty while sweeps work. */
  components(): readonly ComponentStatus[] {
    const { problem } = this.sweeper;
    if (!problem) return [];
    const summary = `flows of removed containers and ports stay: ${problem.message}; run \`modprobe nf_conntrack_netlink\``;
    return [{ name: "flows", state: "degraded", summary }];
  }

  #end(addresses: readonly Ip[]): void {
    this.sweeper.end(addresses);
    if (this.#sources?.policies.all.length) this.releases.released(addresses);
  }

  /** Waits until the addresses have left their peer groups; a packet before that would be admitted again. */
  #endRemote(releases: readonly RemoteRelease[]): void {
    const policies = this.#sources?.policies;
    if (releases.length === 0 || !policies?.all.length) return;
    void policies.applied().then(() => this.sweeper.endRemote(releases));
  }
}
