/**
 * Tells whether a node is expected not to answer probes. The view `nodes` is subscribed only while some path is silent,
 * so a healthy fabric costs the servers nothing.
 */
import { type Clock, every, type Timer } from "../../base/clock/index.ts";
import type { ControlClient, NodeListItem, ViewHandle } from "../../control/index.ts";
import type { MonitoredPath } from "./monitor/index.ts";

/** Minimum time after the last question for which the view stays open. */
const lingerMs = 5 * 60_000;

export const nodeIsDown = "the node is down";

export class AbsentNodes {
  readonly #client: Pick<ControlClient, "subscribe">;
  readonly #clock: Clock;
  #view: ViewHandle | undefined;
  #linger: Timer | undefined;
  #wasAsked = false;

  constructor(client: Pick<ControlClient, "subscribe">, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Returns false if no server has said so. */
  isDown(name: string): boolean {
    const view = this.#open();
    return view.confirmed && !(view.items.get(name) as NodeListItem | undefined)?.up;
  }

  /** Returns undefined if the node should answer, or if no server has said otherwise. */
  suppression({ remote, backend }: MonitoredPath): string | undefined {
    const view = this.#open();
    if (!view.confirmed) return undefined;
    const node = view.items.get(remote.name) as NodeListItem | undefined;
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

  #open(): ViewHandle {
    this.#wasAsked = true;
    if (this.#view) return this.#view;
    this.#linger = every(lingerMs, this.#clock, () => {
      if (!this.#wasAsked) this.close();
      this.#wasAsked = false;
    });
    this.#view = this.#client.subscribe("nodes");
    return this.#view;
  }
}
