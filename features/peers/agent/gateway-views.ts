/** The views that only a gateway needs: its own peers, and the addresses that all hosts publish. */

import type { Ip } from "../../../base/addr/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { type ControlClient, type ViewHandle, wireguardPeersView } from "../../../control/index.ts";
import { wireguardPeerKeys } from "../../../registry/index.ts";
import { poolAddresses } from "./closed-addresses.ts";
import { readServed, type Served } from "./gateway.ts";

export interface FabricConnection {
  readonly client: ControlClient;
  readonly fabric: ViewHandle;
}

export class GatewayViews {
  readonly #connection: FabricConnection;
  readonly #node: string;
  readonly #onChange: () => void;
  #views: { readonly own: ViewHandle; readonly hosts: ViewHandle } | undefined;
  #hasGateways = false;

  constructor(connection: FabricConnection, node: string, onChange: () => void) {
    this.#connection = connection;
    this.#node = node;
    this.#onChange = onChange;
  }

  /** Whether any node of the fabric is a gateway. */
  get hasGateways(): boolean {
    return this.#hasGateways;
  }

  get isGateway(): boolean {
    return this.#views !== undefined;
  }

  /** Subscribes if the view of the fabric names this node as a gateway, and otherwise forgets both views. */
  follow(): void {
    const { items } = this.#connection.fabric;
    this.#hasGateways = items.keys().some((key) => key.startsWith(wireguardPeerKeys.gateways));
    if (items.has(wireguardPeerKeys.gateway(this.#node)))
      this.#views ??= {
        own: this.#subscribe(wireguardPeersView(this.#node)),
        hosts: this.#subscribe(poolAddresses.view),
      };
    else {
      for (const view of Object.values(this.#views ?? {})) view.forget();
      this.#views = undefined;
    }
    this.#onChange();
  }

  /** Returns the key and the peers of this node; undefined until the views are ready. */
  served(): Served | undefined {
    const own = this.#views?.own;
    return this.#connection.fabric.ready && own?.ready !== false ? readServed(own?.items) : undefined;
  }

  /** Returns the addresses that the nodes have published. */
  hosts(): ReadonlyMap<string, readonly Ip[]> {
    return poolAddresses.read(this.#views?.hosts.items.values() ?? []);
  }

  /** Resolves when `hosts` is complete, or its view has ended. */
  async whenHostsReady(): Promise<void> {
    await this.#views?.hosts.whenReady().catch(() => undefined);
  }

  close(): void {
    for (const view of Object.values(this.#views ?? {})) view.close();
  }

  #subscribe(name: string): ViewHandle {
    const view = this.#connection.client.subscribe(name);
    view.onChange(this.#onChange);
    detach(
      "follow the views of a gateway",
      view.whenReady().then(this.#onChange, () => undefined),
    );
    return view;
  }
}
