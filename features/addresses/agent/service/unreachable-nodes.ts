/**
 * The nodes whose underlay addresses this node cannot reach, because they are private to another network. The tunnel
 * carries only fabric addresses, and the same private address may belong to another host here. So service addresses and
 * DNS leave out the instances at such an address.
 *
 * The mesh's probes decide: VXLAN does not pass, and WireGuard does not reach the node at its underlay address either.
 */

import type { ComponentStatus } from "../../../../api/index.ts";
import type { Ip } from "../../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../../base/clock/index.ts";
import { Listeners } from "../../../../base/listeners/index.ts";
import { someOf } from "../../../../base/text/index.ts";
import type { FabricView } from "../../../../daemon/agent/index.ts";
import { printEndpoint } from "../../../../kernel/index.ts";
import { type RemoteNode, wireguardLimits } from "../../../../overlay/index.ts";
import type { NodeWireguard } from "../../../wireguard/node-wireguard.ts";

export interface UnreachableNodesOptions {
  readonly wireguard: Pick<NodeWireguard, "spansNetworks" | "paths">;
  readonly view: () => Pick<FabricView, "nodes">;
  /** True if a route leads containers of this node to the address. */
  readonly isRouted?: (ip: Ip) => boolean | undefined;
  readonly clock: Clock;
}

export class UnreachableNodes {
  readonly #options: UnreachableNodesOptions;
  readonly #listeners = new Listeners();
  #remotes: readonly RemoteNode[] = [];
  #addresses: ReadonlyMap<string, readonly Ip[]> = new Map();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: UnreachableNodesOptions) {
    this.#options = options;
  }

  /** Empty while all nodes are reachable. Nodes in other networks are no fault. */
  components(): readonly ComponentStatus[] {
    const nodes = [...this.#addresses.keys()];
    if (nodes.length === 0) return [];
    const summary = `not reachable from here: ${someOf(nodes)}; DNS and service addresses leave out instances at these nodes' own addresses`;
    return [{ name: "private addresses", state: "ok", summary }];
  }

  /** Returns the addresses of the node that do not work from here. */
  addressesOf(node: string): readonly Ip[] {
    return this.#addresses.get(node) ?? [];
  }

  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Sets the other nodes with their tunnels. */
  follow(remotes: readonly RemoteNode[]): void {
    this.#remotes = remotes;
    this.#poll();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #poll(): void {
    const { wireguard, clock } = this.#options;
    const far = wireguard.spansNetworks ? this.#remotes.filter(({ tunnel }) => tunnel?.avoidsVxlan) : [];
    this.#timer?.cancel();
    // An endpoint changes without a change of the tunnels.
    if (far.length > 0 && !this.#isClosed)
      this.#timer = clock.setTimer(wireguardLimits.intervalMs, () => this.#poll());
    const addresses = far.length > 0 ? this.#unreachable(far) : new Map();
    if (JSON.stringify([...addresses]) === JSON.stringify([...this.#addresses])) return;
    this.#addresses = addresses;
    this.#listeners.notify();
  }

  #unreachable(far: readonly RemoteNode[]): ReadonlyMap<string, readonly Ip[]> {
    const { wireguard, view, isRouted } = this.#options;
    const endpoints = new Map(wireguard.paths.map((path) => [path.node, path.wireguard.endpoint]));
    const unreachable = far.filter(({ name, underlay }) => {
      const { port = 0, publicAddress } = view().nodes.get(name)?.fabric?.wireguard ?? {};
      return !underlay.some(
        (ip) =>
          ip === publicAddress?.ip || isRouted?.(ip) || printEndpoint({ ip, port }) === endpoints.get(name),
      );
    });
    return new Map(unreachable.map(({ name, underlay }) => [name, underlay]));
  }
}
