/** The ports that this node publishes, beside the sockets of its host. Loaded with the first such port. */
import type { Dataplane } from "../../daemon/agent/index.ts";
import { loadHoldPort } from "../../kernel/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";
import { isPodmanRequest, type PortClaimant, type ReservedPorts } from "../../plugins/index.ts";
import { HeldPorts } from "./held-ports.ts";
import { HostListeners } from "./host-listeners.ts";
import { type MachineFacts, ownListeners, withoutOwn } from "./own-listeners.ts";

export class NodePorts {
  readonly listeners: HostListeners;
  readonly #dataplane: Dataplane;
  readonly #facts: () => MachineFacts;
  readonly #held: HeldPorts;

  static async open(dataplane: Dataplane, facts: () => MachineFacts): Promise<NodePorts> {
    return new NodePorts(dataplane, facts, new HeldPorts((await loadHoldPort()).holdPort));
  }

  private constructor(dataplane: Dataplane, facts: () => MachineFacts, held: HeldPorts) {
    this.#dataplane = dataplane;
    this.#facts = facts;
    this.#held = held;
    this.listeners = new HostListeners((listener) => held.inodeAt(listener));
  }

  async reserved(
    { network, podman, labels = {} }: PortClaimant,
    ports: readonly PublishedPort[],
  ): Promise<ReservedPorts> {
    const doubtful = ports.filter((port) => !this.#held.isFree(port));
    const sockets = await new HostListeners((listener) => this.#held.inodeAt(listener)).at(doubtful);
    return ownListeners(this.#facts(), sockets, {
      isOfTenant: this.#dataplane.view.tenancy.ofNetwork(network) !== undefined,
      isReservedByRuntime: podman !== undefined || "NERDCTL_CNI_DHCP_HOSTNAME" in labels,
    });
  }

  /** podman binds its containers' ports after the plugin has answered, and would fail if the agent held them. */
  hold(ofDocker: readonly PublishedPort[]): void {
    const { endpoints } = this.#dataplane;
    const ofPodman = new Set(
      endpoints
        .list()
        .filter(({ request }) => isPodmanRequest(request))
        .flatMap((each) => (each.phase === "attached" ? each.addresses.map(({ ip }) => ip) : [])),
    );
    const ofCni = endpoints.published().filter(({ ip }) => !ofPodman.has(ip));
    this.#held.set(withoutOwn(this.#facts(), [...ofCni, ...ofDocker]));
  }

  close(): void {
    this.#held.set([]);
  }
}
