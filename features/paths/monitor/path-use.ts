/**
 * Keeps the set of nodes with which this node exchanges traffic. Where conntrack cannot tell, every node counts as busy.
 *
 * Cost: one reading of conntrack per `trafficIntervals`. A large table is read less often.
 */
import type { Traffic } from "../../../kernel/index.ts";
import type { RemoteNode } from "../../../overlay/index.ts";
import { busyNodes } from "./busy-nodes.ts";
import { monitorLimits } from "./limits.ts";

const { trafficIntervals, trafficConnectionsPerInterval, trafficConnectionsMax } = monitorLimits;

export class PathUse {
  #busy: ReadonlySet<string> = new Set();
  #waitIntervals = 0;
  #hasFailed = false;

  get isIdle(): boolean {
    return this.#busy.size === 0;
  }

  isBusy(node: string): boolean {
    return this.#busy.has(node);
  }

  /**
   * Call it once per interval. `onChange` gets each node that has begun or ceased to be busy.
   * @param fitsOneInterval true if all paths can be probed in one interval, so that a sample of the table need not choose among them
   * @throws KERNEL_REFUSED, once per series of failures
   */
  async read(
    traffic: Pick<Traffic, "connections">,
    remotes: readonly RemoteNode[],
    fitsOneInterval: boolean,
    onChange: (node: string) => void,
  ): Promise<void> {
    if (--this.#waitIntervals > 0) return;
    this.#waitIntervals = trafficIntervals;
    const reachable = remotes.filter(({ prefixes }) => prefixes.length > 0);
    const all = () => new Set(reachable.map(({ name }) => name));
    if (reachable.length === 0) return this.#replace(all(), onChange);
    try {
      const { names, read } = await busyNodes(traffic.connections(), reachable);
      this.#waitIntervals += Math.floor(read / trafficConnectionsPerInterval);
      this.#hasFailed = false;
      this.#replace(read >= trafficConnectionsMax && fitsOneInterval ? all() : names, onChange);
    } catch (error) {
      this.#replace(all(), onChange);
      const isNew = !this.#hasFailed;
      this.#hasFailed = true;
      if (isNew) throw error;
    }
  }

  #replace(busy: ReadonlySet<string>, onChange: (node: string) => void): void {
    const changed = [...this.#busy, ...busy].filter((node) => this.#busy.has(node) !== busy.has(node));
    this.#busy = busy;
    for (const node of changed) onChange(node);
  }
}
