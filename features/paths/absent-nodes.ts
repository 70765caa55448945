/**
 * Tells whether a node is expected not to answer probes. The view `nodes` is subscribed only while some path is silent,
 * so a healthy fabric costs the servers nothing.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import type { ControlClient, NodeListItem, ViewHandle } from "../../control/index.ts";
import type { MonitoredPath } from "../../overlay/index.ts";

/** Time after the last question for which the view stays open. */
const lingerMs = 5 * 60_000;

export const nodeIsDown = "the node is down";

export class AbsentNodes {
  readonly #client: Pick<ControlClient, "subscribe">;
  readonly #clock: Clock;
  #view: ViewHandle | undefined;
  #linger: Timer | undefined;

  constructor(client: Pick<ControlClient, "subscribe">, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Returns undefined if the node should answer, or if no server has said otherwise. */
  excuse({ remote, backend }: MonitoredPath): string | undefined {
    this.#view ??= this.#client.subscribe("nodes");
    this.#linger?.cancel();
    this.#linger = this.#clock.setTimer(lingerMs, () => this.close());
    if (!this.#view.confirmed) return undefined;
    const node = this.#view.items.get(remote.name) as NodeListItem | undefined;
    if (!node?.up) return nodeIsDown;
    return backend === "bgp" && node.inMaintenance
      ? "the node is in maintenance and withdraws its blocks"
      : undefined;
  }

  close(): void {
    this.#linger?.cancel();
    this.#view?.forget();
    this.#view = undefined;
  }
}
